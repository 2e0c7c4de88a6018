using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Storage;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Snapshots;

namespace Kcore.Daemon.Vms.Moves;

/// <summary>What a node must know about a snapshot before it receives its files.</summary>
/// <param name="Bytes">The size of the disk from which the VM boots.</param>
/// <param name="Disks">The further disks, with their storages on the source node.</param>
internal sealed record MovingSnapshot(string Name, long Bytes, DateTimeOffset CreatedAt, ImmutableArray<VmDisk> Disks);

/// <summary>Sends and receives a snapshot with all its disks, in the format of <see cref="DiskStream"/>.</summary>
internal sealed class SnapshotTransfer(VmDirectories directories)
{
    private readonly SnapshotDisks _copies = new(directories);
    private readonly DiskFiles _further = new(directories);

    /// <exception cref="RefusedException">A disk of the snapshot is missing. The move would lose it.</exception>
    public MovingSnapshot Describe(SnapshotFiles snapshot)
    {
        ImmutableArray<VmDisk> disks = SnapshotDisks.Of(snapshot);
        return disks.Select(d => _copies.PathOf(snapshot, d)).FirstOrDefault(path => !File.Exists(path)) is { } missing
            ? throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"a disk of snapshot '{snapshot.Vm.Name}/{snapshot.Name}' is missing: {missing}",
                ["its file system may not be mounted", "without this snapshot, the VM can move"],
                $"kctl get snapshots {snapshot.Vm.Name}")
            : new MovingSnapshot(snapshot.Name, new FileInfo(snapshot.Disk).Length, new DateTimeOffset(File.GetLastWriteTimeUtc(snapshot.Disk)), disks);
    }

    /// <summary>Returns the files of all disks of a snapshot, each with the storage that a user chose for it. The disk from which the VM boots comes first.</summary>
    public (string? Storage, string Path)[] DisksOf(SnapshotFiles snapshot) =>
        [(null, snapshot.Disk), .. SnapshotDisks.Of(snapshot).Select(d => (d.ChosenStorage, _copies.PathOf(snapshot, d)))];

    public Task SendAsync(SnapshotFiles snapshot, Stream to, Action<TransferProgress> report, CancellationToken token, SendingPace? pace = null)
    {
        string[] disks = [.. DisksOf(snapshot).Select(d => d.Path)];
        long total = disks.Sum(DiskStream.DataBytes);
        void Report(long sent) => report(new TransferProgress($"snapshot {snapshot.Name}", sent, total));
        return DiskStream.SendAsync(disks[0], snapshot.FirmwareVariables, to, Report, token, further: disks[1..], pace: pace);
    }

    /// <summary>Stores a snapshot that another node sends. After an interruption, <see cref="SnapshotDisks.DeleteUnfinished"/> deletes what has arrived.</summary>
    /// <param name="known">The VMs of this node.</param>
    /// <exception cref="RefusedException">The file system of a storage is not mounted.</exception>
    /// <exception cref="InvalidDataException">The content is damaged.</exception>
    /// <exception cref="IOException">The stream ended early, or a file cannot be written.</exception>
    public async Task ReceiveAsync(VmFiles vm, MovingSnapshot moving, VmSet known, Stream from, CancellationToken token)
    {
        var snapshot = new SnapshotFiles(vm, moving.Name);
        VmDisk[] disks = [.. moving.Disks.Select(_further.Place)];
        Array.ForEach(disks, d => _further.CheckStorage(d.Storage, known));
        _copies.DeleteUnfinished(vm);

        string variables = snapshot.FirmwareVariables + DurableFile.NewExtension;
        string[] copies = [.. disks.Select(d => _copies.PathOf(snapshot, d))];
        List<(SparseFile File, long Bytes)> opened = [];
        try
        {
            // This order lets a later run find all files: the unfinished disk, the list, then the files that the list names.
            opened.Add((Create(snapshot.Unfinished), moving.Bytes));
            if (disks.Length > 0)
            {
                _copies.Write(snapshot, new SnapshotList(disks));
            }

            foreach ((VmDisk disk, string copy) in disks.Zip(copies))
            {
                VmDisks.MakeDirectory(Path.GetDirectoryName(copy)!);
                opened.Add((Create(copy), disk.Bytes));
            }

            using SparseFile variablesFile = Create(variables);
            await DiskStream.ReceiveAsync(from, opened, variablesFile, [], token);
        }
        finally
        {
            opened.ForEach(o => o.File.Dispose());
        }

        if (new FileInfo(variables).Length > 0)
        {
            File.Move(variables, snapshot.FirmwareVariables);
        }
        else
        {
            OwnFiles.Delete(variables);
        }

        foreach (string path in copies.Append(snapshot.Unfinished))
        {
            SystemUser.Find(VmUnits.User)?.Give(path);
            DirectorySync.Flush(Path.GetDirectoryName(path)!);
        }

        SnapshotFiles.Date(snapshot.Unfinished, moving.CreatedAt);
        File.Move(snapshot.Unfinished, snapshot.Disk);
        DirectorySync.Flush(vm.Directory);
    }

    private static SparseFile Create(string path) => new(HypervisorFile.OpenNew(path).SafeFileHandle);
}
