using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>
/// Measures how long the nodes have been grouped into the same sites, while this node leads. The nodes of an office learn a new public
/// address one after the other, and seem to be at two sites meanwhile.
/// </summary>
internal sealed class SiteClock
{
    private (MemberId Member, string Site)[] _sites = [];
    private TimeSpan _since;

    /// <param name="mayBeStale">As <see cref="Catalog.Sites.MayBeStale"/>.</param>
    public TimeSpan Observe(IEnumerable<VoterNode> nodes, bool mayBeStale, TimeSpan now)
    {
        (MemberId Member, string Site)[] sites = [.. nodes.Select(n => (n.Member, n.Site))];
        if (mayBeStale || !sites.SequenceEqual(_sites))
        {
            _sites = sites;
            _since = now;
        }

        return now - _since;
    }

    /// <summary>Discards the measurement. Called when this node may have lost leadership in between.</summary>
    public void Reset() => _sites = [];
}
