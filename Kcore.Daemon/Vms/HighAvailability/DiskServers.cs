using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Finds the NAS on which the disks of a VM or of a replica are.</summary>
internal sealed class DiskServers(VmDirectories directories)
{
    /// <summary>Linux gives the number of an unmounted file system to the next one.</summary>
    private static readonly TimeSpan Freshness = TimeSpan.FromMinutes(1);

    private readonly DiskStore _store = new(directories);

    /// <summary>A cache by file system, because every confirmation asks, and the list of mounts can be long.</summary>
    private readonly ConcurrentDictionary<ulong, Reading> _readings = [];

    /// <summary>Returns why the failure of one NAS could destroy both a VM and its replica. Null if it could not. Pure.</summary>
    /// <param name="ofDisks">As from <see cref="Of"/>.</param>
    /// <param name="ofReplica">The same from the node of the replica. Null if that node is too old to tell.</param>
    public static string? Doubt(string[] ofDisks, string[]? ofReplica, string peer)
    {
        if (ofDisks.Length == 0)
        {
            return null;
        }

        if (ofReplica is null)
        {
            return $"it has a disk on the NAS {ofDisks[0]}, and node {peer} needs an upgrade to tell whether its replica is there too";
        }

        string? common = ofDisks.Intersect(ofReplica, StringComparer.OrdinalIgnoreCase).FirstOrDefault();
        return common is null ? null : $"its disk and its replica on node {peer} are both on the NAS {common}; one needs another drive";
    }

    /// <summary>Returns the names and addresses of the servers. Empty if all disks are on local drives.</summary>
    public string[] Of(VmRecord vm) =>
        [.. _store.StoragesOf(vm.Replicated()).SelectMany(storage => ServerOf(_store.RootOf(storage))).Distinct(StringComparer.Ordinal)];

    private ImmutableArray<string> ServerOf(string root)
    {
        ulong fileSystem = Host.Files.FileSystemOf(root);
        Reading? reading = _readings.GetValueOrDefault(fileSystem);
        if (reading is null || Host.Uptime - reading.At >= Freshness)
        {
            reading = new Reading(Host.Current.Drives.ServerOf(fileSystem), Host.Uptime);
            _readings[fileSystem] = reading;
        }

        return reading.Server;
    }

    private sealed record Reading(ImmutableArray<string> Server, TimeSpan At);
}
