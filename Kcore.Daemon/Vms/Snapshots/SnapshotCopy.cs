using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Snapshots;

/// <summary>
/// Copies the disks of a VM to a snapshot and back. On file systems whose files can share blocks (XFS, btrfs), a copy takes no time or space. On others, it has only the
/// parts with data, and the guest goes on meanwhile.
/// </summary>
internal sealed class SnapshotCopy(DiskReader reader, VmDirectories directories, TimeProvider time)
{
    private readonly DiskStore _files = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Copies all disks, as they are at one moment, to the unfinished files of a snapshot.</summary>
    /// <exception cref="RefusedException">A disk cannot be read, or there is not enough space.</exception>
    /// <exception cref="IOException">The copy has failed.</exception>
    public async Task TakeAsync(VmRecord vm, LocalVm local, SnapshotFiles snapshot, Action<TransferProgress> report, CancellationToken token)
    {
        _files.CheckSizes(vm, "get a snapshot");
        DiskSet disks = _files.AttachedOf(vm);
        using var copies = new DiskPairs();
        copies.Open(disks, fresh => _snapshots.Create(snapshot, disks.Select(d => d.Spec), fresh));

        if (await TryShareAsync(local, snapshot.Vm, copies, token))
        {
            await snapshot.Vm.Firmware.CaptureAsync(snapshot.Firmware, time, token);
        }
        else
        {
            CheckSpace(copies, isBegun: false);
            copies.ForEach(copy => copy.To.Clear());
            await CopyAsync(vm, snapshot, copies, report, token);

            // The guest may not have been told yet that its disk has grown.
            copies.ForEach(copy => copy.To.Skip(Math.Max(0, copy.Bytes - copy.To.Length)));
        }

        copies.Flush();
    }

    /// <summary>Copies a snapshot to the files that <see cref="SnapshotDisks.Replace"/> expects.</summary>
    /// <exception cref="RefusedException">There is not enough space.</exception>
    /// <exception cref="IOException">The copy has failed.</exception>
    public async Task PrepareRollbackAsync(SnapshotFiles snapshot, Action<TransferProgress> report, CancellationToken token)
    {
        DiskSet disks = _snapshots.SetOf(snapshot), targets = new(disks.Select(d => _files.Of(snapshot.Vm.Name, d.Spec)));
        ShortDisk.ThrowIfAny(disks);
        using var copies = new DiskPairs();
        copies.Open(disks, fresh =>
        {
            fresh.AddRange(targets);
            return targets;
        });

        DiskPair[] unshared = [.. copies.Where(c => !DiskCopy.TryShare(c.From, c.To))];
        CheckSpace(unshared, isBegun: false);
        long done = 0, total = unshared.Sum(c => c.DataBytes);
        foreach (DiskPair copy in unshared)
        {
            await DiskCopy.CopyDataAsync(
                copy.From,
                copy.To,
                p =>
                {
                    CheckSpace([copy], isBegun: true);
                    report(p with { DoneBytes = done + p.DoneBytes, TotalBytes = total });
                },
                token);
            copy.To.Skip(copy.From.Length - copy.To.Length);
            done += copy.DataBytes;
        }

        copies.Flush();
        snapshot.Firmware.CopyTo(snapshot.Vm.Firmware.Pending);
    }

    /// <summary>Makes the copies share the blocks of the disks.</summary>
    /// <returns>False if a file system cannot do this, or if the guest may write to one disk while another one is copied.</returns>
    private static async Task<bool> TryShareAsync(LocalVm local, VmFiles files, IReadOnlyCollection<DiskPair> copies, CancellationToken token)
    {
        if (!copies.All(c => DiskCopy.TryShare(c.From, c.To)))
        {
            return false;
        }

        // Share the blocks again, because the guest has completed its files now.
        bool isFrozen = local.Monitor is QmpMonitor guest && await local.Agent.FrozenAsync(guest, files.Agent, () => ShareAgain(copies), token);
        return isFrozen || copies.Count == 1 || local.Status.Current.Process is null;
    }

    private static Task ShareAgain(IEnumerable<DiskPair> copies)
    {
        foreach (DiskPair copy in copies)
        {
            copy.To.Clear();
            if (!DiskCopy.TryShare(copy.From, copy.To))
            {
                throw new IOException("the file system shares no blocks any more");
            }
        }

        return Task.CompletedTask;
    }

    /// <summary>Refuses to use the last free space of a file system, which guests may need for their disks.</summary>
    /// <param name="isBegun">Whether the copies have a part of their space already.</param>
    private static void CheckSpace(IReadOnlyCollection<DiskPair> copies, bool isBegun) => DiskSpace.Check(
        copies.Select(c => (Path.GetDirectoryName(c.Path)!, isBegun ? 0 : c.DataBytes)), copies.Count == 1 ? "a copy of the disk" : "copies of the disks", isForGuests: true);

    /// <summary>Reads the disks like a backup.</summary>
    private async Task CopyAsync(VmRecord vm, SnapshotFiles snapshot, DiskPairs copies, Action<TransferProgress> report, CancellationToken token)
    {
        long done = 0, total = copies.Sum(c => c.DataBytes);
        bool isWhole = false;
        try
        {
            await reader.ReadAsync(vm, snapshot: null, point: null, CopyAllAsync, token);
            if (!isWhole)
            {
                throw new OperationCanceledException();
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' was started, or has lost a disk, meanwhile", Remedy.ShowState(vm.Name), "the command can be repeated");
        }

        async Task CopyAllAsync(DiskMoment moment)
        {
            await snapshot.Vm.Firmware.CaptureAsync(snapshot.Firmware, time, token);
            foreach (DiskPair copy in copies)
            {
                await moment.CopyAsync(copy.Name, copy.To, Copied);
            }

            isWhole = true;
        }

        void Copied(int bytes)
        {
            CheckSpace(copies, isBegun: true);
            report(new TransferProgress("disk", Math.Min(done += bytes, total), total));
        }
    }

    /// <summary>A disk and its copy.</summary>
    /// <param name="Name">As <see cref="Disks.Disk.Name"/>.</param>
    /// <param name="Path">Path of the copy.</param>
    private sealed record DiskPair(string Name, HostFile From, SparseFile To, string Path)
    {
        public long Bytes { get; } = From.Length;

        /// <summary>Number of bytes of the disk that are not holes.</summary>
        public long DataBytes { get; } = From.DataRanges().Sum(p => p.To - p.From);
    }

    private sealed class DiskPairs : List<DiskPair>, IDisposable
    {
        private readonly NewDisks _fresh = new();
        private readonly List<HostFile> _sources = [];

        /// <summary>Opens the disks before it creates their copies, so that nothing is created in a storage that is not mounted.</summary>
        /// <exception cref="IOException">A disk is missing.</exception>
        public void Open(DiskSet disks, Func<NewDisks, DiskSet> create)
        {
            _sources.AddRange(disks.Select(d => Host.Files.Open(d.Path, OpenMode.Read)));
            AddRange(create(_fresh).Select((copy, i) => new DiskPair(copy.Name, _sources[i], _fresh.Files[i].File, copy.Pending)));
        }

        public void Flush() => _fresh.Flush();

        public void Dispose()
        {
            _sources.ForEach(source => source.Dispose());
            _fresh.Dispose();
        }
    }
}
