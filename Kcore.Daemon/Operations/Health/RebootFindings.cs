using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Health;

/// <summary>Replaces the loss of a rebooting node with a note, and turns the consequences of the reboot into notes. Pure.</summary>
internal static class RebootFindings
{
    public static IEnumerable<Finding> Fold(IEnumerable<Finding> findings, PlannedReboot[] reboots, CatalogSnapshot now)
    {
        PlannedReboot[] down = [.. reboots.Where(reboot => reboot.Phase == RebootPhase.Down)];

        // Three voters keep their quorum without one of them.
        bool explainsQuorum = down is [var only] && now.View.Voters.Length < 3 && now.View.Voters.Contains(only.Node.Id)
            && now.Members.Count(m => m.Status is MemberStatus.Suspect or MemberStatus.Dead) == 1;
        foreach (Finding finding in findings.Where(f => !down.Any(reboot => IsLossOf(reboot.Node, f))))
        {
            FindingInfo info = FindingInfos.Of(finding, node: null);
            PlannedReboot? cause = explainsQuorum && info.Is(FindingKinds.QuorumLost)
                ? down[0]
                : Array.Find(reboots, reboot => Explains(reboot, info, now));
            yield return cause is null || finding.Nature == FindingNature.Event
                ? finding
                : finding with { Severity = Severity.Warning, Nature = FindingNature.Note, Next = RemedyOf(cause) };
        }

        foreach (PlannedReboot reboot in reboots.Where(reboot => reboot.Phase != RebootPhase.Returned))
        {
            string name = reboot.Node.Name, until = reboot.Until.UtcDateTime.ToString("HH:mm 'UTC'", CultureInfo.InvariantCulture);
            Finding note = FindingKinds.NodeRebooting.For(name, $"node {name} is expected back by {until}", RemedyOf(reboot));
            yield return note with { IsClusterWide = true };
        }
    }

    private static Remedy RemedyOf(PlannedReboot reboot) => Remedy.ShowNode(reboot.Node.Name).Anywhere();

    private static bool IsLossOf(Member node, Finding finding) =>
        finding.Key == FindingKinds.NodeDead.KeyOf(node.Name) || finding.Key == FindingKinds.NodeSuspect.KeyOf(node.Name);

    private static bool Explains(PlannedReboot reboot, FindingInfo finding, CatalogSnapshot now)
    {
        Member node = reboot.Node;
        if (finding.Is(FindingKinds.VmUnprotected) && finding.Vms is [var vm])
        {
            ProtectionFact? row = now.View.Protections.Values.FirstOrDefault(r => r.Name == vm.Name && !r.IsDeleted);

            // A node in maintenance mode takes no new replica, and it may be the only other server.
            bool hasNoPlace = row is null || now.MemberOf(row.Copy) is null;
            bool isDrained = now.View.Nodes.GetValueOrDefault(node.Id) is { Drained: true };
            return hasNoPlace ? isDrained : row!.Owner == node.Id || row.Copy == node.Id;
        }

        if (reboot.Phase != RebootPhase.Down)
        {
            return false;
        }

        HashSet<string> vms = [.. now.View.Origins[node.Id].Vms.Select(own => own.Fact.Name)];
        return new LostNode(node, FindingInfos.Of(ClusterFindings.Of(node), node: null), vms).Explains(finding);
    }
}
