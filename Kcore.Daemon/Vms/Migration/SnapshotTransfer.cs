using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>What a node must know about a snapshot before it receives its files.</summary>
/// <param name="Bytes">The size of the disk from which the VM boots.</param>
/// <param name="Disks">The data disks, with their storages on the source node.</param>
internal sealed record MovingSnapshot(string Name, long Bytes, DateTimeOffset CreatedAt, ImmutableArray<VmDisk> Disks)
{
    /// <summary>If the move names a storage, each data disk gets the storage of the VM's disk of that name, or of the VM.</summary>
    /// <param name="vm">With its storages on the target node.</param>
    public MovingSnapshot Following(VmRecord vm) => vm.Move?.Storage is null ? this : this with
    {
        Disks =
        [
            .. from disk in Disks
               let present = vm.Disks.FirstOrDefault(d => d.Name == disk.Name) ?? vm.BootDisk
               select disk with { Storage = present.Storage, MissingStorage = present.MissingStorage },
        ],
    };
}

/// <summary>Sends and receives a snapshot with all its disks, in the format of <see cref="DiskStream"/>.</summary>
internal sealed class SnapshotTransfer(VmDirectories directories)
{
    private readonly SnapshotDisks _copies = new(directories);
    private readonly DiskStore _store = new(directories);

    /// <exception cref="RefusedException">A disk of the snapshot is missing. The move would lose it.</exception>
    public void CheckComplete(SnapshotFiles snapshot)
    {
        string? missing = SnapshotDisks.Of(snapshot).Select(d => _copies.PathOf(snapshot, d)).FirstOrDefault(p => !Host.Files.Exists(p));
        if (missing is not null)
        {
            throw Errors.Precondition(
                $"a disk of snapshot '{snapshot.Vm.Name}/{snapshot.Name}' is missing: {missing}",
                Remedy.ListSnapshots(snapshot.Vm.Name), "its file system may not be mounted", "without this snapshot, the VM can move");
        }
    }

    /// <inheritdoc cref="CheckComplete"/>
    public MovingSnapshot Describe(SnapshotFiles snapshot)
    {
        CheckComplete(snapshot);
        var createdAt = new DateTimeOffset(Host.Files.LastWriteOf(snapshot.Disk));
        return new MovingSnapshot(snapshot.Name, Host.Files.LengthOf(snapshot.Disk), createdAt, SnapshotDisks.Of(snapshot));
    }

    /// <inheritdoc cref="SnapshotDisks.SetOf(SnapshotFiles)"/>
    public DiskSet DisksOf(SnapshotFiles snapshot) => _copies.SetOf(snapshot);

    public Task SendAsync(SnapshotFiles snapshot, Stream to, Action<TransferProgress> report, CancellationToken token, SendingPace? pace = null)
    {
        DiskSet disks = DisksOf(snapshot);
        long total = disks.Sum(d => d.DataBytes());
        void Report(long sent) => report(new TransferProgress($"snapshot {snapshot.Name}", sent, total));
        return DiskStream.SendAsync(disks, snapshot.Firmware.Variables, to, Report, token, [snapshot.Firmware.Tpm], pace: pace);
    }

    /// <summary>Stores a snapshot that another node sends. After an interruption, <see cref="SnapshotDisks.DeleteUnfinished"/> deletes what has arrived.</summary>
    /// <param name="known">The VMs of this node.</param>
    /// <exception cref="RefusedException">The file system of a storage is not mounted.</exception>
    /// <exception cref="InvalidDataException">The content is damaged.</exception>
    /// <exception cref="IOException">The stream ended early, or a file cannot be written.</exception>
    public async Task ReceiveAsync(VmFiles vm, MovingSnapshot moving, VmSet known, Stream from, CancellationToken token)
    {
        var snapshot = new SnapshotFiles(vm, moving.Name);
        VmDisk[] disks = [.. moving.Disks.Select(_store.Place)];
        Array.ForEach(disks, d => _store.CheckStorage(d.Storage, known));
        _copies.DeleteUnfinished(vm);

        var received = new FirmwareFiles(snapshot.Firmware.Variables + DurableFile.NewExtension, snapshot.Firmware.Tpm + DurableFile.NewExtension);
        DiskSet copies;
        using (var fresh = new NewDisks())
        {
            copies = _copies.Create(snapshot, [VmDisk.ForBoot(moving.Bytes, vm.Storage), .. disks], fresh);
            using var variables = new SparseFile(Host.Files.Open(received.Variables, OpenMode.New));
            using var tpm = new SparseFile(Host.Files.Open(received.Tpm, OpenMode.New));
            await DiskStream.ReceiveAsync(from, fresh.Files, variables, [tpm], token);
        }

        Array.ForEach([.. received.All.Where(path => Host.Files.LengthOf(path) == 0)], OwnFiles.Delete);
        received.MoveTo(snapshot.Firmware);
        Host.Files.FlushDirectory(vm.Directory);
        SnapshotFiles.Date(snapshot.Unfinished, moving.CreatedAt);
        NewDisks.Commit(copies.BootLast);
    }
}
