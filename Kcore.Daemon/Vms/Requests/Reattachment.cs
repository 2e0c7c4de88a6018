using Kcore.Contracts;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Gives a detached disk its former settings when a VM gets it. Pure.</summary>
internal static class Reattachment
{
    /// <summary>Returns the request with the former settings in place of missing ones.</summary>
    /// <param name="former">Null for a new disk, and if the settings are not known.</param>
    public static AttachDiskRequest Completed(AttachDiskRequest request, FormerSettings? former, VmRecord vm)
    {
        if (former is null)
        {
            return request;
        }

        bool getsName = string.IsNullOrWhiteSpace(request.Name) && vm.AllDisks.All(disk => disk.Name != former.Name);
        return request with { Name = getsName ? former.Name : request.Name, Backup = request.Backup ?? !former.IsOmitted };
    }

    /// <summary>Names the settings that change without a request of the user.</summary>
    /// <param name="name">The name that the disk gets.</param>
    public static IEnumerable<string> Warnings(AttachDiskRequest request, FormerSettings? former, string name)
    {
        if (former is not null && string.IsNullOrWhiteSpace(request.Name) && name != former.Name)
        {
            yield return $"the disk is called '{name}' now, because the VM has another disk '{former.Name}'";
        }

        if (former is { IsReadOnly: true } && request.ReadOnly is null)
        {
            yield return $"disk '{name}' was read-only, and the guest can write to it now";
        }
    }
}
