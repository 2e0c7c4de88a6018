using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Disks;

/// <summary>Changes the storages in the request that describes the original of a clone or of a restored VM. Pure.</summary>
internal static class Storages
{
    /// <summary>The data disks in the storage of the VM follow it.</summary>
    /// <param name="storage">Null changes nothing.</param>
    public static CreateVmRequest InStorage(this CreateVmRequest request, string? storage) => storage is null ? request : request with
    {
        StorageName = storage,
        Disks = request.Disks?.Select(d => d.StorageName == request.StorageName ? d with { StorageName = null } : d).ToImmutableArray(),
    };

    /// <summary>Returns each disk with its storage, the boot disk first. Null is the usual directory.</summary>
    public static IEnumerable<(string Disk, string? Storage)> StoragesOfDisks(this CreateVmRequest request) =>
        RemoteDisk.Further(request).Select(d => (d.Name!, d.StorageName ?? request.StorageName))
            .Prepend((NbdClient.BootDisk, request.StorageName));

    public static IEnumerable<string> NamedStorages(this CreateVmRequest request) =>
        request.StoragesOfDisks().Select(d => d.Storage).OfType<string>().Distinct(StringComparer.Ordinal);

    /// <summary>Returns the request with another storage in place of some. All other disks keep theirs.</summary>
    public static CreateVmRequest Replacing(this CreateVmRequest request, string[] storages, string substitute) => request with
    {
        StorageName = storages.Contains(request.StorageName) ? substitute : request.StorageName,
        Disks = request.Disks?.Select(d => storages.Contains(d.StorageName) ? d with { StorageName = substitute } : d).ToImmutableArray(),
    };

    /// <summary>Returns a request that a node accepts even if it lacks the storages of the original.</summary>
    public static CreateVmRequest WithoutStorages(this CreateVmRequest request) => request with
    {
        StorageName = null,
        Disks = request.Disks?.Select(disk => disk with { StorageName = null }).ToImmutableArray(),
    };
}
