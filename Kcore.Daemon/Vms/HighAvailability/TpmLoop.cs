using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Sends a change of a TPM to the replica, also if no write to a disk follows. It polls, because swtpm writes through a memory mapping, of
/// which inotify(7) reports nothing. QEMU reports the changes of UEFI variables itself.
/// </summary>
internal sealed class TpmLoop(
    VmTable table, LocalVms locals, ProtectedVms vms, ReplicaSource source, VmDirectories directories, TimeProvider time, ILogger logger)
    : Reconciler<UInt128>("the TPMs of protected VMs", time, logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    protected override int AtOnce => int.MaxValue;

    protected override IEnumerable<UInt128> Plan(Watch read) =>
        from vm in read.Read(table.Current).Records.Values
        where IsProtected(vm)
        let status = read.Read(locals.Of(vm).Status, s => (s.Process, s.State))
        where status.Process is not null && directories.Of(vm).Firmware.HasTpm
        select vm.Id;

    protected override async Task<StepFailure?> DoAsync(UInt128 step, CancellationToken token)
    {
        await Task.Delay(PollInterval, Time, token);
        while (table.Current.Current.Find(step) is { } vm && IsProtected(vm) && locals.Of(vm).Status.Current.Process is { } process)
        {
            try
            {
                await (vms.Of(vm).MirrorOf(process) == MirrorState.InSync ? source.SendFirmwareAsync(vm, token) : Task.CompletedTask);
            }
            catch (Exception e) when (e is IOException or RefusedException)
            {
                // The check of the replica sends the same, and reports the cause.
            }

            await Task.Delay(PollInterval, Time, token);
        }

        return null;
    }

    private static bool IsProtected(VmRecord vm) => vm is { Phase: VmPhase.Ready, Protection.IsDegraded: false };
}
