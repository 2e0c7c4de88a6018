using System.Collections.Immutable;
using Kcore.Contracts;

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

    /// <summary>Returns a request that a node accepts even if it lacks the storages of the original.</summary>
    public static CreateVmRequest WithoutStorages(this CreateVmRequest request) => request with
    {
        StorageName = null,
        Disks = request.Disks?.Select(disk => disk with { StorageName = null }).ToImmutableArray(),
    };
}
