using Kcore.Contracts;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>The copy of a protected VM on the target node of its move, as the source node sees it. <see cref="ReusedReplica"/> is the other side.</summary>
internal sealed class TargetCopy(VmDirectories directories, IVmDestination destination, TimeProvider time)
{
    private readonly DiskStore _store = new(directories);

    /// <returns>Null if all data must be sent.</returns>
    public async Task<CopyBases?> FindAsync(VmRecord vm, VmMove move, CancellationToken token) =>
        vm.Protection?.Peer == move.Peer && !vm.Disks.Any(d => d.IsLeaving)
            ? await destination.OfferCopyAsync(move.Peer, vm.Id, token)
            : null;

    /// <summary>Makes the copy equal to the disks of a stopped VM.</summary>
    /// <returns>The stamps of the disks. Null if all data must be sent.</returns>
    public async Task<CopyBases?> UpdateAsync(VmRecord vm, VmMove move, Action<TransferProgress> report, CancellationToken token)
    {
        if (await FindAsync(vm, move, token) is not { } present)
        {
            return null;
        }

        DiskSet disks = _store.AllOf(vm);
        SortedDictionary<string, string> stamps = DiskStamp.Of(disks);
        foreach (Disk disk in disks.Where(d => present.Bases.GetValueOrDefault(d.Name) != stamps[d.Name]))
        {
            await using PeerConnection connection = await destination.ConnectAsync(move.Peer, vm.Id, PeerConnection.Copy + disk.Name, token);
            BlockSaving saving = present.SavingOf(disk.Name, DiskLabel.Read(directories.Of(vm).Label));
            await StoppedDisk.CopyAsync(
                disk, stamps[disk.Name], connection.Stream, move.Limits?.Pace(time), report, time, token, saving);
        }

        return new CopyBases(stamps);
    }
}
