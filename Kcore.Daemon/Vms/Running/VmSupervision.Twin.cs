using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

// Keeps a VM off that already runs elsewhere in its LAN.
internal sealed partial class VmSupervision
{
    /// <returns>Maximum time to wait before the next turn. Null if the turn may go on.</returns>
    private async Task<TimeSpan?> AvoidTwinAsync(VmRecord vm, VmRun run, CancellationToken token)
    {
        LanTwins twins = protection.Twins;
        if (run.Process is not null)
        {
            twins.Settle(vm, null);
            return null;
        }

        if (vm.IsRestarting || run.End is VmEnd.Pending)
        {
            return null;
        }

        if (LanTwins.ReasonOf(vm) is { } reason)
        {
            return await KeepOffAsync(vm, VmState.Failed, reason, token);
        }

        if (protection.IsWaiting(vm) || !twins.IsDue(vm))
        {
            return null;
        }

        if (protection.NewOwnerOf(vm) is not null)
        {
            // The new owner would answer, and this node is about to give up the VM.
            twins.Settle(vm, null);
            return null;
        }

        if (!twins.CanAsk(vm))
        {
            local.Report(s => s with { State = VmState.Starting, Reason = NetworksPending });
            return Soon;
        }

        local.Report(s => s with { State = VmState.Starting, Reason = "it checks that it does not run elsewhere in its LAN" });
        LanTwin? twin = await twins.FindAsync(vm, token);

        // If a unit has started the guest meanwhile, the answer may be its own.
        twin = (await LookAsync(vm, token)).Process is null ? twin : null;
        twins.Settle(vm, twin);
        if (twin is not null)
        {
            local.Event(EventTypes.VmFailed, $": {LanTwins.ReasonOf(vm with { Twin = twin })}");
        }

        return TimeSpan.Zero;
    }
}
