using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Tells users what happens to a VM whose node does not answer.</summary>
internal static class FailoverText
{
    /// <param name="restore">The command that restores a backup of the VM. Null if none is known.</param>
    public static string Of(HostedVm vm, CatalogSnapshot now, string? restore = null)
    {
        string silent = $"node {now.NameOf(vm.Node)} does not answer";
        if (now.View.Protections.GetValueOrDefault(vm.Fact.Id) is not { Ending: ReplicationEnd.None } row
            || UnusableReplica.IsReported(row, now.View))
        {
            return restore is null ? silent : $"{silent}; another node can restore its backup: {restore}";
        }

        string copy = now.NameOf(row.Copy), verb = vm.Fact.State == VmState.Stopped ? "moves to" : "starts on";
        string outlook = row switch
        {
            _ when row.Owner != vm.Node => $"the VM has failed over to node {now.NameOf(row.Owner)}",
            { IsComplete: false } => $"the replica on node {copy} is out of date, so only kctl failover vm {vm.Fact.Name} can start the VM there",
            _ when !Answers(row.Copy) => $"node {copy}, which has the replica, does not answer either",
            _ when now.View.Voters.Count(Answers) * 2 <= now.View.Voters.Length => $"the VM {verb} node {copy} when most voters are up",
            { IsClaimed: true } => $"the VM {verb} node {copy} in a few seconds",
            _ when vm.Fact.State == VmState.Stopped => $"kctl failover vm {vm.Fact.Name} moves the VM to node {copy}",
            _ => $"the VM starts on node {copy} if the replica there is usable",
        };
        return $"{silent}; {outlook}";

        bool Answers(NodeId node) => now.Gossip.Members.Find(node) is { Status: MemberStatus.Alive or MemberStatus.Suspect };
    }

    /// <summary>Returns what has happened to a VM whose row is a tombstone, as the text after its name.</summary>
    /// <param name="wasHere">Whether this node had the VM itself. The row does not distinguish a restore from a deletion after a failover.</param>
    public static string EndOf(ProtectionFact row, CatalogSnapshot now, bool wasHere) => wasHere && row.Ending == ReplicationEnd.DeletedKeepingDisks
        ? "was restored elsewhere or deleted while its node did not answer"
        : $"was deleted on node {now.NameOf(row.Owner)}";

    /// <summary>Names the settings that a VM does not have on the node of its replica.</summary>
    public static IEnumerable<string> LossesOf(VmRecord vm, string node)
    {
        if (!vm.Isos.IsEmpty)
        {
            yield return $"the CD drives of VM '{vm.Name}' are empty now, because a replica has no ISO files";
        }

        if (vm.Protection is { IsChosen: true })
        {
            yield return $"the choice --replica-on {node} has ended, because VM '{vm.Name}' is on that node now";
        }

        if (vm.Protection?.Next is not null)
        {
            yield return $"the replica of VM '{vm.Name}' does not move to the node that --replica-on has named";
        }
    }
}
