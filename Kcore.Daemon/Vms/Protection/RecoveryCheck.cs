using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Protection;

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
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>Returns why the guest must wait. Null if it need not, also because a user has given a command for this disk.</summary>
    public static HaCause? WhyWait(VmRecord vm, ProtectedVm known, CatalogSnapshot now) =>
        now.Gossip.Log.Epoch > known.Recovery.SettledEpoch && IsInDoubt(vm, now.View.Protections.GetValueOrDefault(vm.Id))
        && vm.Phase == VmPhase.Ready && !known.IsUnprotecting
            ? known.Recovery.NewerDisk ?? HaCause.LogRecovered
            : null;

    /// <summary>A recovery leaves this state: the replica counts for the owner, but not for the log.</summary>
    public static bool IsInDoubt(VmRecord vm, ProtectionFact? row) => vm.Protection is { IsAlone: false } && row is { IsComplete: false };

    public async Task AskAsync(VmRecord vm, ProtectionFact row, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        CatalogSnapshot now = catalog.Current.Current;
        RecoveryDoubt before = known.Recovery with { AskedSince = known.Recovery.AskedSince ?? Host.Uptime };
        VmHolding? there =
            now.View.Removals.ContainsKey(row.Copy) ? VmHolding.Nothing : await ownership.AskAsync(row.Copy, vm.Id, token);
        bool hasNewer = ownership.HoldingOf(vm.Id).History is { } own && there?.Histories.Any(other => other.Continues(own)) == true;
        known.Recovery = there switch
        {
            _ when hasNewer => before with { NewerDisk = HaCause.NewerDisk(now.NameOf(row.Copy)) },
            null when before.NewerDisk is not null || Host.Uptime - before.AskedSince < Patience => before,
            _ => new RecoveryDoubt(now.Gossip.Log.Epoch),
        };
        if (known.Recovery.NewerDisk != before.NewerDisk)
        {
            locals.Of(vm).Wake();
        }

        if (known.Recovery.AskedSince is not null)
        {
            await Task.Delay(Interval, time, token);
        }
    }
}
