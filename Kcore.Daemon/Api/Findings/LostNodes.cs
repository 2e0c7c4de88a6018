using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Findings;

/// <summary>Makes one finding of a node that does not answer, its VMs, and all that follows from its loss. Pure.</summary>
internal static class LostNodes
{
    private const int LinesMax = 20;

    /// <param name="hostAnswers">Whether the host of a node answers pings, so that only its daemon is gone.</param>
    public static ImmutableArray<FindingInfo> Combine(ImmutableArray<FindingInfo> all, CatalogSnapshot now, Func<NodeId, bool> hostAnswers)
    {
        List<FindingInfo> causes = [.. all];
        var fates = new Lazy<VmFates>(() => new VmFates(now, all));
        foreach (Member node in now.Members.Where(m => m.Status is MemberStatus.Suspect or MemberStatus.Dead))
        {
            if (causes.Find(f => FindingInfos.KeyOf(f).Key == ClusterFindings.KeyOf(node)) is not { } loss)
            {
                continue;
            }

            AffectedVm[] own = node.Status == MemberStatus.Dead ? [.. fates.Value.Of(node.Id, hostAnswers(node.Id))] : [];
            HashSet<string> related = [.. own.Select(vm => vm.Name), .. now.View.Protections.Values.Where(row => row.Copy == node.Id).Select(row => row.Name)];
            FindingInfo[] following = [.. causes.Where(f => Follows(f, node.Name, related))];
            causes.RemoveAll(following.Contains);
            causes[causes.IndexOf(loss)] = Combined(loss, own, following);
        }

        return [.. causes];
    }

    /// <summary>The loss of the quorum, a VM that fails on its new node and a schedule without a node are news of their own.</summary>
    private static bool Follows(FindingInfo finding, string node, HashSet<string> vms) => finding switch
    {
        { Kind: "dead" or "suspect" } => false,
        { Kind: "unprotected" or "stranded", Vms: [var vm] } => vms.Contains(vm.Name),
        { Kind: "failed-over" } => finding.Object == FindingKey.ObjectOfNode(node),
        { Check: "members" or "catalog" or "paths" } or { Check: "upkeep" } or { Kind: null, Severity: FindingInfos.Warning } =>
            FindingText.Words(finding.Text).Contains(node, StringComparer.Ordinal),
        _ => false,
    };

    private static FindingInfo Combined(FindingInfo loss, AffectedVm[] own, FindingInfo[] following)
    {
        ImmutableArray<AffectedVm> vms =
        [
            .. own.Concat(following.Where(f => f.Kind == "unprotected").SelectMany(f => f.Vms?.Select(vm => vm with { Text = f.Text }) ?? []))
                .DistinctBy(vm => vm.Name),
        ];
        string[] consequences = [.. following.Where(f => f.Kind != "failed-over").Select(f => f.Text)];
        string[] lines = [.. VmFates.Lines(own), .. consequences.Select(text => $"Also: {text}")];
        return loss with
        {
            Vms = vms.IsEmpty ? null : vms,
            Consequences = consequences.Length == 0 ? null : [.. consequences.Take(LinesMax)],
            Details = lines.Length == 0 ? null : lines.Length <= LinesMax ? [.. lines] : [.. lines[..LinesMax], $"and {lines.Length - LinesMax} more"],
        };
    }
}
