using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>Words the findings and the events of links. Pure.</summary>
internal static class LinkTexts
{
    private const int NamesMax = 3, IpAndIcmpHeader = 28;

    /// <summary>The name of a link in the API and in metrics.</summary>
    public static string NameOf(IPNetwork link) => link == LinkEnd.Advertised ? NodeLink.Advertised : link.ToString();

    public static IEnumerable<Finding> Findings(LinkStatus status, Func<NodeId, string> nameOf)
    {
        if (status.Refusal is { } refusal)
        {
            yield return FindingKinds.LinkNotRouted.For(refusal, Remedy.Run($"ip route show table {LinkRoutes.Table}"));
        }

        foreach (IGrouping<IPNetwork, LinkSight> link in status.Sights.Where(IsDeadOrBack).GroupBy(sight => sight.Path.Link))
        {
            LinkSight worst = link.OrderBy(sight => sight.State != LinkState.Dead).First();
            string nodes = Nodes(link.Where(sight => sight.State == worst.State), nameOf);
            string text = worst.State == LinkState.Dead
                ? $"{Subject(worst.Path)} does not reach {nodes}: {CauseOf(worst, status.Host, nameOf)}"
                : $"{Subject(worst.Path)} reaches {nodes} again, and is on probation: for 10 s, or for 10 minutes after a second failure";
            Remedy next = NextOf(worst.Path, status.Host);
            yield return worst.Path.IsAdvertised
                ? FindingKinds.AdvertisedDead.For(text, next)
                : FindingKinds.LinkDead.For($"{link.Key}", text, next);
        }

        foreach (IGrouping<IPNetwork, LinkSight> link in status.Sights.Where(HasLoss).GroupBy(sight => sight.Path.Link))
        {
            yield return LossFinding([.. link], nameOf);
        }
    }

    /// <summary>Returns one sentence for all peers whose traffic has changed between the same two links.</summary>
    public static IEnumerable<string> Changes(IEnumerable<LinkChange> changes, Func<NodeId, string> nameOf) =>
        from change in changes
        group change by (From: Subject(change.Left.Path), To: Subject(change.To), HasFailed: IsFaulty(change.Left)) into same
        let cause = same.Key.HasFailed ? CauseOf(same.First().Left, same.First().Host, nameOf) : "this link is preferred, and works"
        select $"traffic to {Nodes(same.Select(c => c.Left).DistinctBy(s => s.Peer), nameOf)} has changed "
            + $"from {same.Key.From} to {same.Key.To}: {cause}";

    private static bool IsFaulty(LinkSight sight) => sight.State is LinkState.Dead or LinkState.Recovering or LinkState.Lossy;

    private static bool HasLoss(LinkSight sight) => sight is { State: LinkState.Lossy or LinkState.Recovering, LossPercent: > 0 };

    private static bool IsDeadOrBack(LinkSight sight) => IsFaulty(sight) && !HasLoss(sight);

    /// <param name="sights">Those of one link.</param>
    private static Finding LossFinding(LinkSight[] sights, Func<NodeId, string> nameOf)
    {
        LinkSight worst = sights.OrderBy(sight => sight.State != LinkState.Lossy).ThenByDescending(sight => sight.LossPercent).First();
        string subject = $"{Subject(worst.Path)} to {Nodes(sights.Where(sight => sight.State == worst.State), nameOf)}";
        string use = worst.IsInUse ? "is still in use, because no other link works" : "is not used";
        string text = worst.State == LinkState.Lossy
            ? $"{subject} loses packets, and {use}: {LossOf(worst)}"
            : $"{subject} loses no more packets, and is on probation: for 10 s, or for 10 minutes after a second failure";
        return FindingKinds.LinkLossy.For(
            $"{worst.Path.Link}", text, Remedy.Run($"ip -s -s link show dev {ShellWord.Of(worst.Path.Own.Device)}"))
            .WithAdvice(worst.State == LinkState.Lossy ? "check the cables and the NICs" : null)
            .WithNodes(sights.Select(sight => nameOf(sight.Peer)));
    }

    private static string LossOf(LinkSight sight) =>
        $"{sight.LossPercent} % of the probes through {sight.Path.Own.Device} get no answer, far more than on the advertised network";

    private static string Subject(LinkPath path) => path.IsAdvertised ? "the advertised network" : $"link {path.Link}";

    private static string CauseOf(LinkSight sight, LinkHost host, Func<NodeId, string> nameOf) => sight.Path switch
    {
        _ when HasLoss(sight) => LossOf(sight),
        { Own.Problem: { } problem } => problem,
        var path when host.DeviceOf(path) is not { HasCarrier: true } => $"{path.Own.Device} is switched off or has no carrier",
        var path when host.Blocks(path) => $"the host's firewall drops traffic of the cluster on {path.Own.Device}",
        { Far.Problem: { } problem } => $"on node {nameOf(sight.Peer)}, {problem}",
        { IsAdvertised: true } path => $"probes through {path.Own.Device} get no answer; check the cables and the switch",
        var path => $"probes of {path.Mtu} bytes through {path.Own.Device} get no answer; check cables, MTUs and firewalls",
    };

    private static Remedy NextOf(LinkPath path, LinkHost host) => host.Blocks(path) ? Remedy.RunChecks : Remedy.Run(
        path is { IsAdvertised: false, IsUsable: true } && host.DeviceOf(path) is { HasCarrier: true }
            ? $"ping -c 3 -M do -s {path.Mtu - IpAndIcmpHeader} {path.Far.Address}"
            : "ip address");

    private static string Nodes(IEnumerable<LinkSight> sights, Func<NodeId, string> nameOf) =>
        sights.Select(sight => nameOf(sight.Peer)).Order(StringComparer.Ordinal).ToArray() switch
        {
            [var only] => $"node {only}",
            { Length: <= NamesMax } all => $"nodes {string.Join(", ", all)}",
            var all => $"node {all[0]} and {all.Length - 1} more",
        };
}
