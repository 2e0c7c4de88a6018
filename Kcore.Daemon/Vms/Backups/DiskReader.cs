using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Backups;

/// <summary>Disks that can be read at one moment.</summary>
/// <param name="Snapshot">Has the disks, unless it is null.</param>
internal sealed record DiskSource(VmRecord Vm, SnapshotFiles? Snapshot, DiskSet Disks);

/// <summary>
/// Serves the disks of a VM as they are at one moment, by the protocol NBD. A running guest goes on and notices nothing. What it overwrites meanwhile is kept in temporary
/// files.
/// </summary>
internal sealed class DiskReader(
    LocalNode self, LocalVms locals, VmJobs jobs, IDiskPrograms programs, VmDirectories directories, CopyLimit limit, TimeProvider time)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The moments that clients hold, by the names that these have chosen.</summary>
    private readonly ConcurrentDictionary<(UInt128 Vm, string Name), DiskMoment> _moments = [];

    private readonly SnapshotDisks _snapshots = new(directories);

    private readonly DiskStore _store = new(directories);

    /// <summary>Serves one client until it disconnects.</summary>
    /// <param name="snapshot">Read instead of the present disks, unless it is null.</param>
    /// <param name="accept">Returns the connection to the client. Called when the disk can be read.</param>
    /// <param name="token">Ends the connection.</param>
    /// <exception cref="RefusedException">The disk cannot be read now, or the client does not know all disks.</exception>
    public async Task ServeAsync(VmRecord vm, SnapshotFiles? snapshot, DiskQuery query, Func<Task<Stream>> accept, CancellationToken token)
    {
        SendingPace? pace = (query.Limit is null || limit.BytesPerSecond < query.Limit ? limit : new CopyLimit(query.Limit)).Pace(time);
        if (query.Disk is { } disk)
        {
            DiskMoment held = _moments.GetValueOrDefault((vm.Id, query.Moment ?? "")) ?? throw Errors.Precondition(
                $"VM '{vm.Name}' was started, stopped or moved, or has lost a disk, while its disks were read",
                Remedy.ShowState(vm.Name), "the command can be repeated");
            await CheckedAsync(vm, () => held.ServeAsync(disk, accept, token, query, pace));
            return;
        }

        await ReadAsync(
            SourceOf(snapshot is null ? locals.CheckNotWaiting(vm) : vm, snapshot, query.DataDisks),
            query.Point,
            moment => query.Moment is { } name ? HoldAsync(vm, name, moment, accept) : moment.ServeAsync(VmDisk.Boot, accept, token, query, pace),
            token);
    }

    /// <summary>Returns the disks that a client has named. It may leave out only those that backups leave out.</summary>
    /// <param name="snapshot">As for <see cref="ServeAsync"/>.</param>
    /// <exception cref="RefusedException">The client knows other disks.</exception>
    public DiskSource SourceOf(VmRecord vm, SnapshotFiles? snapshot, IReadOnlyCollection<string> dataDisks)
    {
        _store.CheckConfigured(vm);
        DiskSet all = snapshot is null ? _store.Of(vm).Attached.Reachable : _snapshots.SetOf(snapshot);
        DiskSet wanted = new(all.Where(d => !d.Spec.IsOmitted || dataDisks.Contains(d.Name)));
        if (wanted.Data.Select(d => d.Name).ToHashSet(StringComparer.Ordinal).SetEquals(dataDisks))
        {
            return new DiskSource(vm, snapshot, wanted);
        }

        string source = snapshot is null ? $"VM '{vm.Name}'" : $"snapshot '{vm.Name}/{snapshot.Name}'";
        string names = all.Count == 1 ? "none" : string.Join(", ", all.Data.Select(d => d.Name));
        throw Errors.Precondition(
            $"{source} has other data disks than the command expects: {names}",
            Remedy.Run("kctl version"), "the disks have just changed, or kctl is older than node " + self.Name);
    }

    /// <summary>Makes disks of a VM readable while a method runs.</summary>
    /// <param name="point">As for <see cref="DiskPoint.BeginAsync"/>.</param>
    /// <param name="use">Cancelled if the disks cannot be read any more. This method then returns or throws.</param>
    /// <exception cref="RefusedException">The disks cannot be read now.</exception>
    public async Task ReadAsync(DiskSource source, PointName? point, Func<DiskMoment, Task> use, CancellationToken token)
    {
        (VmRecord vm, SnapshotFiles? snapshot, DiskSet disks) = source;
        LocalVm local = locals.Of(vm);
        if (vm.Phase != VmPhase.Ready)
        {
            throw new RefusedException(
                Problem.Busy(
                    vm.Name, $"the disk of VM '{vm.Name}' cannot be read while it is {local.Status.Current.State}",
                    Remedy.ShowState(vm.Name)));
        }

        VmFiles files = directories.Of(vm);
        using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Read, token);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        try
        {
            if (snapshot is null && HasMoved(disks, locals.Find(vm.Name)))
            {
                throw new RefusedException(Problem.Busy(vm.Name, $"a disk of VM '{vm.Name}' has just moved", Remedy.ListDisksOf(vm.Name)));
            }

            if (ShortDisk.Among(disks) is { } found)
            {
                throw snapshot is null ? found.Refusal(vm, "be backed up or cloned") : Errors.Precondition(
                    $"snapshot '{vm.Name}/{snapshot.Name}' is damaged: {found.Fault}", Remedy.ListSnapshots(vm.Name));
            }

            Task UseWatchedAsync(DiskMoment moment) => use(moment.Watched(local.DiskMark.Suspect));
            await CheckedAsync(vm, () => snapshot is not null ? use(FilesOf(files, disks, ended.Token))
                : local.Status.Current.Process is null ? ReadStoppedAsync(vm, local, disks, UseWatchedAsync, ended.Token)
                : ReadRunningAsync(vm, local, disks, point, UseWatchedAsync, ended.Token));
        }
        finally
        {
            // Some clients may still read a file.
            await ended.CancelAsync();
        }
    }

    private async Task CheckedAsync(VmRecord vm, Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (IOException e) when (!DiskSpace.IsFull(e))
        {
            throw Errors.Unavailable(
                $"the disk of VM '{vm.Name}' on node {self.Name} cannot be read: {e.Message}",
                Remedy.ShowVm(vm.Name), "the command can be repeated");
        }
    }

    /// <summary>A reader may have waited for the move of a disk to another storage.</summary>
    private static bool HasMoved(DiskSet disks, VmRecord present) =>
        disks.Any(disk => present.Disks.Any(d => d.Name == disk.Name && d.Storage != disk.Spec.Storage));

    private DiskMoment FilesOf(VmFiles files, DiskSet disks, CancellationToken token) =>
        new(disks, (disk, use, ended) => OpenFileAsync(files, disk.Path, disk.Export, isWritable: false, use, ended), token);

    /// <summary>Keeps a moment for as long as a client is connected, so that it can read the disks with other connections.</summary>
    private async Task HoldAsync(VmRecord vm, string name, DiskMoment moment, Func<Task<Stream>> accept)
    {
        if (!_moments.TryAdd((vm.Id, name), moment))
        {
            throw Errors.Invalid($"another connection holds the moment '{name}' of VM '{vm.Name}'");
        }

        try
        {
            await using Stream client = await accept();
            _ = await client.ReadAtLeastAsync(new byte[1], 1, throwOnEndOfStream: false, moment.Ended);
        }
        catch (IOException)
        {
            // The client has disconnected.
        }
        finally
        {
            _moments.TryRemove((vm.Id, name), out _);
        }
    }

    /// <summary>
    /// Whether disks can still be read. A move needs them for itself. A detached one must be closed, because another VM may get it, and this VM another disk of its name.
    /// </summary>
    private static bool HasAll(VmRecord vm, DiskSet disks) =>
        vm.Phase == VmPhase.Ready && disks.All(d => vm.AllDisks.Any(p => p.Name == d.Name && !p.IsLeaving));

    private async Task ReadRunningAsync(VmRecord vm, LocalVm local, DiskSet disks, PointName? name, Func<DiskMoment, Task> use, CancellationToken token)
    {
        if (local.Monitor is not QmpMonitor guest)
        {
            throw vm.Hypervisor == HypervisorKind.CloudHypervisor
                ? Errors.Precondition(
                    $"the disk of VM '{vm.Name}' can be read only while the VM is off, because it does not run with QEMU",
                    Remedy.Stop(vm.Name))
                : new RefusedException(
                    Problem.Busy(vm.Name, $"the hypervisor of VM '{vm.Name}' has just started", Remedy.ShowState(vm.Name)));
        }

        VmFiles files = directories.Of(vm);
        var point = new DiskPoint(guest, files, local.Agent, disks);

        // An earlier one may have been interrupted by a restart of the daemon.
        await point.EndAsync(token);
        try
        {
            ImmutableArray<Disk> exported = await point.BeginAsync(name, token);
            Task OpenDiskAsync(Disk disk, Func<DiskConnection, Task> read, CancellationToken ended) => exported.Contains(disk)
                ? ConnectAsync(files.Reading, file: null, read, ended)
                : OpenFileAsync(files, disk.Path, disk.Export, isWritable: false, read, ended);

            async Task<bool> TryExportChangesAsync(Disk disk, CancellationToken ended)
            {
                await (exported.Contains(disk) ? point.ExportChangesAsync(disk, ended) : Task.CompletedTask);
                return exported.Contains(disk);
            }

            await local.WhileAsync(
                v => HasAll(v, disks),
                t => use(new DiskMoment(disks, OpenDiskAsync, t)
                {
                    Consistency = point.Consistency,
                    TryExportChanges = disk => TryExportChangesAsync(disk, t),
                }),
                token);
        }
        finally
        {
            await point.EndAsync(CancellationToken.None);
        }
    }

    private async Task ReadStoppedAsync(VmRecord vm, LocalVm local, DiskSet disks, Func<DiskMoment, Task> use, CancellationToken token)
    {
        VmState present = local.Status.Current.State;
        if (present is not (VmState.Stopped or VmState.Failed))
        {
            throw new RefusedException(Problem.Busy(vm.Name, $"VM '{vm.Name}' is {present}", Remedy.ShowState(vm.Name)));
        }

        // Without a lock, because the VM may start at any time. Its disks then change, so the connections end.
        using CancellationTokenSource started = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task starting = local.Status.WhenAsync(s => s.State != present, started.Token);
        _ = starting.ContinueWith(_ => started.CancelAsync(), TaskScheduler.Default);
        await local.WhileAsync(v => HasAll(v, disks), t => use(FilesOf(directories.Of(vm), disks, t)), started.Token);
    }

    /// <summary>Lets a client write a file that no hypervisor uses, until the client disconnects.</summary>
    /// <inheritdoc cref="OpenFileAsync"/>
    public Task ReceiveFileAsync(VmFiles files, string disk, Func<Task<Stream>> accept, CancellationToken token) =>
        OpenFileAsync(files, disk, DiskPoint.Export, isWritable: true, server => ReceiveAsync(server, accept), token);

    /// <summary>Lets a client write a data disk of a VM that does not exist yet, also while it writes the other disks.</summary>
    /// <param name="port">As <see cref="VmDisk.Port"/>.</param>
    /// <inheritdoc cref="OpenFileAsync" path="/exception"/>
    public Task ReceiveDataDiskAsync(VmFiles files, int port, string disk, Func<Task<Stream>> accept, CancellationToken token) =>
        OpenAtAsync($"{files.Reading}-{port}", disk, DiskPoint.Export, isWritable: true, server => ReceiveAsync(server, accept), token);

    private async Task ReceiveAsync(DiskConnection server, Func<Task<Stream>> accept)
    {
        await using Stream client = await accept();
        await server.ReceiveAsync(client, limit.Pace(time));
    }

    /// <summary>Serves a file that no hypervisor uses with qemu-nbd, which ends with the connection.</summary>
    /// <param name="files">Names the socket, which serves one file at a time.</param>
    /// <exception cref="RefusedException">qemu-nbd is not installed.</exception>
    private async Task OpenFileAsync(VmFiles files, string disk, string export, bool isWritable, Func<DiskConnection, Task> use, CancellationToken token)
    {
        using RunningJob job = await jobs.BeginAsync(files.Name, Job.ServeFile, token);
        await OpenAtAsync(files.ReadingFile, disk, export, isWritable, use, token);
    }

    private async Task OpenAtAsync(string socket, string disk, string export, bool isWritable, Func<DiskConnection, Task> use, CancellationToken token)
    {
        OwnFiles.Delete(socket);
        using HostFile file = Host.Files.Open(disk, OpenMode.Read, followsLinks: true);
        await programs.ServeAsync(disk, socket, export, isWritable, ended => ConnectAsync(socket, file, use, ended), token);
        file.Uncache();
    }

    private async Task ConnectAsync(string socket, HostFile? file, Func<DiskConnection, Task> use, CancellationToken token)
    {
        await using Stream server = await OpenAsync(socket, token);
        await use(new DiskConnection(server, file, token));
    }

    private async Task<Stream> OpenAsync(string socket, CancellationToken token)
    {
        using var timeout = new TimeLimit(StartTimeout, time, token);
        while (true)
        {
            try
            {
                return await Host.Current.ConnectAsync(socket, token);
            }
            catch (IOException) when (!timeout.IsOver)
            {
                await Task.Delay(PollInterval, time, token);
            }
        }
    }
}
