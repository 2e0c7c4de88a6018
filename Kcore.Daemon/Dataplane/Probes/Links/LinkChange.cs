namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>The traffic to one peer has changed its link.</summary>
/// <param name="Left">The former link, as it was at that time.</param>
internal sealed record LinkChange(LinkSight Left, LinkPath To, LinkHost Host)
{
    public static IEnumerable<LinkChange> Between(ValueList<LinkSight> before, ValueList<LinkSight> now, LinkHost host) =>
        from old in before.Where(sight => sight.IsInUse)
        join used in now.Where(sight => sight.IsInUse) on old.Peer equals used.Peer
        where used.Path.Link != old.Path.Link && used.State != LinkState.Unknown
        join left in now on (old.Peer, old.Path.Link) equals (left.Peer, left.Path.Link)
        select new LinkChange(left, used.Path, host);
}
