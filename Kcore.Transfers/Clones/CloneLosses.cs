using Kcore.Contracts;
using Kcore.Transfers.Disks;

namespace Kcore.Transfers.Clones;

/// <summary>Names the settings of a VM that its copy does not get. Pure.</summary>
internal static class CloneLosses
{
    public static IEnumerable<string> Of(CreateVmRequest original, CreateVmRequest clone)
    {
        foreach (VmDeviceRequest device in original.Devices ?? [])
        {
            yield return $"the clone '{clone.Name}' lacks the device {device.Id} of its original, and any data on it";
        }

        foreach (string? disk in RemoteDisk.Further(original).Select(d => d.Name).Except(RemoteDisk.Further(clone).Select(d => d.Name)))
        {
            yield return $"the clone '{clone.Name}' lacks disk '{disk}' of its original, because the snapshot does not have it";
        }

        if (original.Isos is [_, ..] && clone.Isos is null)
        {
            yield return $"the CD drives of the clone '{clone.Name}' are empty";
        }

        if (original.Boot == "iso" && clone.Boot is null)
        {
            yield return $"the clone '{clone.Name}' boots from its disk first";
        }

        if (original.Protect == true && clone is { Protect: null, CopyOn: null })
        {
            yield return $"the clone '{clone.Name}' has no high availability; to turn it on: kctl set vm {clone.Name} --protect";
        }
    }

    /// <summary>Returns a note if the request of the original names addresses, and that of the copy does not. Otherwise null.</summary>
    public static string? NoteOfAddresses(CreateVmRequest original, CreateVmRequest copy)
    {
        bool HasNamed(CreateVmRequest vm) => (vm.Nics ?? []).Any(nic => nic is not { Ip: null, MacAddress: null });
        return HasNamed(original) && !HasNamed(copy) ? $"VM '{copy.Name}' gets MAC and IP addresses of its own" : null;
    }

    /// <summary>Warns of each schedule that has named a VM, and that omits the VM with its disks.</summary>
    /// <param name="was">The schedules as they were when <paramref name="original"/> had the disks.</param>
    /// <remarks>No text names the other VMs of a schedule, which an operator may not see.</remarks>
    public static IEnumerable<string> OfSchedules(
        IEnumerable<CreateBackupRequest> was, string original, IEnumerable<CreateBackupRequest> present, string vm) =>
        from former in was
        join schedule in present on former.Name equals schedule.Name
        where former.Vms?.Contains(original) == true && schedule.Vms?.Contains(vm) == false
        select $"schedule '{schedule.Name}' does not back up VM '{vm}'; kctl set schedule --vm replaces its list of VMs";
}
