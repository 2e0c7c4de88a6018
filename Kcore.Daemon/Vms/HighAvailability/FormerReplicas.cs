using System.Collections.Concurrent;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Saves the blocks in which the files of this node differ from the replica that has replaced them, before they are deleted. That replica
/// is a copy of the disks. If these are damaged, the files of this node have the only right data.
/// </summary>
internal sealed class FormerReplicas(
    ICatalog catalog, VmTable table, VmDirectories directories, VmOwnership ownership, IReplicaHost replicas, CopyLimit limit,
    TimeProvider time)
{
    /// <summary>The move of a replica ends with a comparison, which need not be repeated within this time.</summary>
    private static readonly TimeSpan Recent = TimeSpan.FromMinutes(10);

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);

    /// <summary>When the files of each VM were last compared, and their state at that time.</summary>
    private readonly ConcurrentDictionary<UInt128, (TimeSpan At, long? Epoch)> _compared = [];

    /// <summary>Whether files that the VM does not need must be compared before they are deleted.</summary>
    public bool IsDue(VmRecord vm, ProtectionFact row)
    {
        DiskLabel? label = _labels.Of(vm);
        bool isCompared = _compared.TryGetValue(vm.Id, out var last) && Host.Uptime - last.At < Recent && last.Epoch == EpochOf(vm);
        return row is { IsComplete: true, Ending: ReplicationEnd.None } && label is { HasEarlierState: true } && !isCompared;
    }

    public void NoteCompared(VmRecord vm) => _compared[vm.Id] = (Host.Uptime, EpochOf(vm));

    public void Forget(VmRecord vm) => _compared.TryRemove(vm.Id, out _);

    /// <summary>Compares all disks. Ends early if the VM or its replica moves.</summary>
    /// <exception cref="RefusedException">The node of the replica does not answer. The files must stay.</exception>
    /// <exception cref="IOException">The same, for a connection that has ended.</exception>
    public async Task CompareAsync(VmRecord vm, ProtectionFact row, CancellationToken token)
    {
        VmHolding there = await ownership.AskAsync(row.Copy, vm.Id, token)
            ?? throw new IOException($"node {catalog.Current.Current.NameOf(row.Copy)} does not answer, so the former replica stays");

        IEnumerable<Disk> common = _store.Of(vm).Where(disk => disk.Exists && there.Replica?.Disks.Contains(disk.Name) == true);
        foreach (Disk disk in common)
        {
            VmRecord successor = vm with { Protection = new VmProtection(row.Copy, there.Replica!.Copy) };
            if (!await TrySaveAsync(successor, row, disk, token))
            {
                return;
            }
        }

        NoteCompared(vm);
    }

    /// <returns>False if the VM or its replica has moved meanwhile.</returns>
    private async Task<bool> TrySaveAsync(VmRecord vm, ProtectionFact row, Disk disk, CancellationToken token)
    {
        await using PeerConnection connection = await replicas.ConnectAsync(row.Copy, vm, disk.Name, isComparison: true, token);
        await using HostFile file = Host.Files.Open(disk.Path, OpenMode.Read, followsLinks: true);
        var search = new OlderBlocks(file, connection.Stream, limit.Pace(time), time);
        List<DiskRange> differing = await search.FindAsync(() => IsUnchanged(vm, row), token);
        if (!IsUnchanged(vm, row))
        {
            return false;
        }

        search.Save(differing, new KeptBlocks(_store.Kept, vm.Name, disk, time.GetUtcNow() + KeptBlocks.QuietFor));
        return true;
    }

    private bool IsUnchanged(VmRecord vm, ProtectionFact row)
    {
        ProtectionFact? present = catalog.Current.Current.View.Protections.GetValueOrDefault(vm.Id);
        (NodeId?, NodeId?) nodes = (present?.Owner, present?.Copy);
        return nodes == (row.Owner, row.Copy) && table.Current.Current.Find(vm.Id) is { Phase: VmPhase.Standby };
    }

    private long? EpochOf(VmRecord vm) => _labels.Of(vm)?.History?.Last.Id;
}
