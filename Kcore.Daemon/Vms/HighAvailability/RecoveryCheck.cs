using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>What the owner of a VM has found out since a recovery of the Raft log. Never stored.</summary>
/// <param name="SettledEpoch">The last epoch of the log in which this node is known to have the newest disk.</param>
/// <param name="AskedSince">When the node of the replica was asked first (<see cref="Host.Uptime"/>).</param>
/// <param name="NewerDisk">Not null if the last answer of that node has named a newer disk.</param>
internal sealed record RecoveryDoubt(ulong SettledEpoch = 1, TimeSpan? AskedSince = null, HaCause? NewerDisk = null);

/// <summary>
/// Keeps a VM from running with its older disk if a recovered Raft log lacks its failover. The owner that this log names asks the node of
/// the replica first. If that node has a newer disk, the VM waits until a user chooses.
/// </summary>
internal sealed class RecoveryCheck(ICatalog catalog, LocalVms locals, ProtectedVms vms, VmOwnership ownership, TimeProvider time)
{
    /// <summary>A silent node is probably one of the lost ones, so the VM waits only this long for it.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>Returns why the guest must wait. Null if it need not, also because a user deletes the VM or ends its HA.</summary>
    public static HaCause? WhyWait(VmRecord vm, ProtectedVm known, CatalogSnapshot now) =>
        now.Gossip.Log.Epoch > known.Recovery.SettledEpoch && IsInDoubt(vm, now.View.Protections.GetValueOrDefault(vm.Id))
        && vm.Phase == VmPhase.Ready && !known.IsUnprotecting
            ? known.Recovery.NewerDisk ?? HaCause.LogRecovered
            : null;

    /// <summary>A recovery leaves this state: the replica counts for the owner, but not for the log.</summary>
    public static bool IsInDoubt(VmRecord vm, ProtectionFact? row) => vm.Protection is { IsDegraded: false } && row is { IsComplete: false };

    /// <summary>Returns the VM that would go on with its older disk if a detached disk of this node disappeared, or null.</summary>
    public static HostedVm? WaitingFor(KeptNote? note, NodeId self, CatalogSnapshot now) =>
        WaitingFor(self, now).FirstOrDefault(vm => note?.Label?.IsOf(vm.Fact.Id) == true);

    /// <summary>Returns the VMs of other nodes that wait because of what a node has, or may have.</summary>
    public static IEnumerable<HostedVm> WaitingFor(NodeId node, CatalogSnapshot now) => now.Gossip.Log.Epoch <= 1 ? [] :
        from vm in now.View.Vms
        where vm.Fact.HaState is HaState.Paused or HaState.AtRisk
        where now.View.Protections.GetValueOrDefault(vm.Fact.Id) is { IsComplete: false, Ending: ReplicationEnd.None } row && row.Copy == node
        select vm;

    /// <summary>Notes that a VM needs no check in this epoch of the log.</summary>
    public void Settle(VmRecord vm, CatalogSnapshot now)
    {
        vms.Of(vm).Recovery = new RecoveryDoubt(now.Gossip.Log.Epoch);
        locals.Of(vm).RecoveryWait = null;
    }

    public async Task AskAsync(VmRecord vm, ProtectionFact row, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        CatalogSnapshot now = catalog.Current.Current;
        LocalVm local = locals.Of(vm);
        RecoveryDoubt before = known.Recovery with { AskedSince = known.Recovery.AskedSince ?? Host.Uptime };
        local.RecoveryWait = (before.NewerDisk ?? HaCause.LogRecovered).Text;
        VmHolding? there =
            now.View.Removals.ContainsKey(row.Copy) ? VmHolding.Nothing : await ownership.AskAsync(row.Copy, vm.Id, token);
        bool hasNewer = ownership.HoldingOf(vm.Id).History is { } own && there?.Histories.Any(other => other.Continues(own)) == true;
        bool awaitsAnswer = there is null && (before.NewerDisk is not null || Host.Uptime - before.AskedSince < Timeout);
        if (!hasNewer && !awaitsAnswer)
        {
            Settle(vm, now);
            return;
        }

        known.Recovery = hasNewer ? before with { NewerDisk = HaCause.NewerDisk(now.NameOf(row.Copy)) } : before;
        local.RecoveryWait = (known.Recovery.NewerDisk ?? HaCause.LogRecovered).Text;
        if (known.Recovery.NewerDisk != before.NewerDisk)
        {
            local.Wake();
        }

        await Task.Delay(Interval, time, token);
    }
}
