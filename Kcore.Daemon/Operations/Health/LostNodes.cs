using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>A node that does not answer.</summary>
/// <param name="Vms">The VMs whose disk or replica it has.</param>
internal sealed record LostNode(Member Member, FindingInfo Finding, HashSet<string> Vms)
{
    /// <summary>The loss of the quorum, a VM that fails on its new node and a schedule without a node are news of their own.</summary>
    public bool Explains(FindingInfo other) => other switch
    {
        _ when LostNodes.IsLoss(other) => false,

        // RebootFindings has given the consequences of a reboot its command.
        _ when Finding.Is(FindingKinds.NodeRebooting) => other.Nature == FindingInfos.Note && other.Next == Finding.Next,
        { Vms: [var vm] } when other.Is(FindingKinds.VmUnprotected, FindingKinds.VmStranded, FindingKinds.ReplicaUnusable) =>
            Vms.Contains(vm.Name),
        _ when other.Is(FindingKinds.FailedOver) => other.Object == Finding.Object,
        { Check: "members" or "catalog" or "paths" or "upkeep" } => other.Concerns(Member.Name),
        _ => false,
    };
}

/// <summary>Makes one finding of a node that does not answer, its VMs, and all that follows from its loss. Pure.</summary>
internal static class LostNodes
{
    private const int LinesMax = 20;

    public static bool IsLoss(FindingInfo finding) =>
        finding.Is(FindingKinds.NodeDead, FindingKinds.NodeSuspect, FindingKinds.NodeRebooting);

    public static IEnumerable<LostNode> Of(ImmutableArray<FindingInfo> all, CatalogSnapshot now) =>
        from node in now.Members
        join loss in all.Where(IsLoss) on node.Name equals FindingTitles.PeerOf(loss)
        where loss.Is(FindingKinds.NodeRebooting)
            || (node.Status is MemberStatus.Suspect or MemberStatus.Dead && ClusterFindings.KeyOf(node) == FindingInfos.KeyOf(loss).Key)
        let own = node.Status == MemberStatus.Dead ? now.View.Origins.GetValueOrDefault(node.Id)?.Vms ?? [] : []
        let replicas = now.View.Protections.Values.Where(row => row.Copy == node.Id)
        select new LostNode(node, loss, [.. own.Select(vm => vm.Fact.Name), .. replicas.Select(row => row.Name)]);

    /// <param name="hostAnswers">Whether the host of a node answers pings, so that only its daemon is gone.</param>
    public static ImmutableArray<FindingInfo> Combine(ImmutableArray<FindingInfo> all, CatalogSnapshot now, Func<NodeId, bool> hostAnswers)
    {
        List<FindingInfo> causes = [.. all];
        var fates = new Lazy<VmFates>(() => new VmFates(now, all));
        foreach (LostNode lost in Of(all, now))
        {
            Member node = lost.Member;
            AffectedVm[] own = lost.Finding.Is(FindingKinds.NodeDead) ? [.. fates.Value.Of(node.Id, hostAnswers(node.Id))] : [];
            FindingInfo[] following = [.. causes.Where(lost.Explains)];
            causes.RemoveAll(following.Contains);
            causes[causes.FindIndex(f => FindingInfos.AreSame(f, lost.Finding))] = Combined(lost.Finding, own, following);
        }

        return [.. causes];
    }

    private static FindingInfo Combined(FindingInfo loss, AffectedVm[] own, FindingInfo[] following)
    {
        IEnumerable<AffectedVm> unprotected =
            following.Where(f => f.Is(FindingKinds.VmUnprotected)).SelectMany(f => f.Vms?.Select(vm => vm with { Text = f.Text }) ?? []);
        ImmutableArray<AffectedVm> vms = [.. own.Concat(unprotected).DistinctBy(vm => vm.Name)];
        string[] consequences = [.. following.Where(f => !f.Is(FindingKinds.FailedOver)).Select(f => f.Text)];
        string[] lines = [.. VmFates.Lines(own), .. consequences.Select(text => $"Also: {text}")];
        return loss with
        {
            Vms = vms.IsEmpty ? null : vms,
            Consequences = consequences.Length == 0 ? null : [.. consequences.Take(LinesMax)],
            Details = lines.Length == 0 ? null : lines.Length <= LinesMax ? [.. lines] : [.. lines[..LinesMax], $"and {lines.Length - LinesMax} more"],
        };
    }
}
