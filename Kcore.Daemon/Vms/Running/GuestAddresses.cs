using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Gives the NICs of a VM the addresses that its record names. While a guest runs, they are only reserved. If a step fails, the NIC keeps
/// its present address, so the VM can always start. Each turn compares the record with the NICs, also after a crash or on another node.
/// </summary>
internal sealed class GuestAddresses(
    LocalVm local, VmTable table, VmDirectories directories, NicAddresses addresses, VmJobs jobs, VmRunner runner, TimeProvider time)
{
    /// <summary>Each attempt adds an entry to the log. A change of the record, such as a start, ends the pause.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(30);

    private VmRecord? _failed;
    private long _failedAt;

    /// <param name="isOff">No hypervisor runs, and only the daemon can start one.</param>
    public async Task TurnAsync(VmRecord vm, bool isOff, CancellationToken token)
    {
        if (ReferenceEquals(vm, _failed) && time.GetElapsedTime(_failedAt) < RetryPause)
        {
            return;
        }

        if (!vm.Nics.Any(nic => IsDue(vm, nic, isOff)))
        {
            if (local.Status.Current.AddressProblem is not null)
            {
                local.Report(s => s with { AddressProblem = null });
            }

            return;
        }

        // A command reserves an address before it changes the record.
        using RunningJob? job = jobs.TryBegin(vm.Name, Job.Readdress, token);
        if (job is null || !ReferenceEquals(table.Current.Current.Find(vm.Name), vm))
        {
            return;
        }

        foreach (VmNic nic in vm.Nics.Where(nic => IsDue(vm, nic, isOff)))
        {
            try
            {
                await StepAsync(vm, nic, isOff, token);
            }
            catch (RefusedException e)
            {
                (_failed, _failedAt) = (vm, time.GetTimestamp());
                local.Report(s => s with { AddressProblem = e.Message });
            }
        }
    }

    private AttachmentRecord? Find(VmRecord vm, VmNic nic) =>
        nic.Stage == VmNicStage.Attached ? addresses.Find(nic.Network, nic.NameIn(vm.Name)) : null;

    private bool IsDue(VmRecord vm, VmNic nic, bool isOff)
    {
        if (Find(vm, nic) is not { } attached)
        {
            return false;
        }

        IPAddress? next = nic.NextAddress(attached.Address);
        return attached.IsLeaseStale || !Equals(next, attached.NextAddress) || (isOff && next is not null);
    }

    private async Task StepAsync(VmRecord vm, VmNic nic, bool isOff, CancellationToken token)
    {
        if (Find(vm, nic) is not { } attached)
        {
            return;
        }

        IPAddress? next = nic.NextAddress(attached.Address);
        await addresses.ReserveAsync(attached, next, token);
        local.Report(s => s with { AddressProblem = null });
        if (next is null || !isOff)
        {
            return;
        }

        // The seed has the former address, so a booting host must not start the VM until it is written again.
        local.Report(s => s with { Prepared = null });
        VmFiles files = directories.Of(vm);
        if (VmRunner.IsStartable(files))
        {
            await runner.HoldAsync(vm, files, "its address is being changed", token);
        }

        if (addresses.Switch(attached) is { } switched)
        {
            local.Event(EventTypes.VmChanged, $" has the address {next} on network {nic.Network} now");
            await addresses.ReserveAsync(switched, next: null, token);
        }
    }
}
