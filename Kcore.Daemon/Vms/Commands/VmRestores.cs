using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>A disk that a client is about to send.</summary>
/// <param name="DataBytes">The bytes that are not holes.</param>
internal sealed record IncomingDisk(string Name, long Bytes, long DataBytes);

/// <summary>
/// Receives disks of a backup for a VM that exists. They become a snapshot or a kept disk, so this class never changes the VM. A transfer lasts as long as
/// one connection of the client. Until its completion, the files have the names of an unfinished snapshot or roll back, and are deleted like these.
/// </summary>
internal sealed class VmRestores(LocalVms locals, VmJobs jobs, VmSnapshots snapshots, VmDirectories directories, DiskReader reader, TimeProvider time)
{
    private readonly ConcurrentDictionary<(UInt128 Vm, string Id), Transfer> _transfers = [];
    private readonly DiskStore _store = new(directories);
    private readonly SnapshotDisks _snapshots = new(directories);

    /// <summary>Creates empty disks, and keeps them until the client completes the transfer or disconnects.</summary>
    /// <param name="id">Chosen by the client.</param>
    /// <param name="keepAs">The only disk becomes a kept disk whose name ends with this word. Null makes a snapshot, with the boot disk first.</param>
    /// <param name="accept">Returns the connection to the client.</param>
    /// <exception cref="RefusedException">The disks are invalid or do not fit, or another command changes the snapshots.</exception>
    public async Task HoldAsync(
        string name, string id, ImmutableArray<IncomingDisk> disks, string? keepAs, Func<Task<Stream>> accept, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        Check(vm, disks, keepAs);
        var result = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        string? made = null;
        try
        {
            made = await snapshots.AloneAsync(vm, ReceiveAsync, token);
        }
        finally
        {
            // The job has ended by now, so the client can begin the roll back.
            result.SetResult(made);
        }

        async Task<string?> ReceiveAsync(LocalVm local, CancellationToken ended)
        {
            SnapshotFiles snapshot = SnapshotFiles.New(directories.Of(vm), SnapshotFiles.Restored, time.GetUtcNow());
            ImmutableArray<Disk> files = keepAs is null ? CreateSnapshot(vm, snapshot, disks) : [CreateLoose(vm, disks[0])];
            DiskSpace.Check(files.Zip(disks, (file, disk) => (file.Folder, disk.DataBytes)), "the restored data", isForGuests: true);
            var transfer = new Transfer(disks.Zip(files).ToImmutableDictionary(p => p.First.Name, p => p.Second.Pending), result.Task, ended);
            if (await AwaitCompletionAsync((vm.Id, id), transfer, accept) is not { } uefiVariables)
            {
                return null;
            }

            // qemu-nbd may still have the last file open.
            using RunningJob idle = await jobs.BeginAsync(name, Job.ServeFile, ended);
            foreach (Disk file in files)
            {
                (file with { Path = file.Pending }).Flush();
            }

            if (keepAs is not null)
            {
                return _store.Kept.Keep(new DiskFile(keepAs, vm.Storage, files[0].Pending), name, _store.Kept.NameFor(name, keepAs));
            }

            Unpack(uefiVariables, snapshot.Firmware.Variables);
            Unpack(transfer.Tpm.Task.IsCompleted ? await transfer.Tpm.Task : [], snapshot.Firmware.Tpm);
            snapshots.Commit(vm, local, snapshot, time.GetUtcNow());
            return snapshot.Name;
        }
    }

    /// <summary>Serves one disk of a transfer by NBD until the client disconnects.</summary>
    /// <exception cref="RefusedException">The transfer has ended, or has no such disk.</exception>
    public async Task ServeAsync(string name, string id, string disk, Func<Task<Stream>> accept, CancellationToken token)
    {
        Transfer transfer = Find(name, id);
        string file = transfer.Files.GetValueOrDefault(disk) ?? throw Errors.NotFound($"the transfer has no disk '{disk}'");
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token, transfer.Ended);
        await reader.ReceiveFileAsync(directories.Of(locals.Find(name)), file, accept, ended.Token);
    }

    /// <summary>Adds the state of a TPM to a transfer that is not completed yet.</summary>
    /// <param name="state">As from <see cref="FirmwareContent.Pack"/>.</param>
    /// <exception cref="RefusedException">The transfer has ended.</exception>
    public void AddTpm(string name, string id, byte[] state) => Find(name, id).Tpm.TrySetResult(state);

    /// <summary>Completes a transfer whose disks the client has written.</summary>
    /// <param name="uefiVariables">As from <see cref="FirmwareContent.Pack"/>.</param>
    /// <returns>The name of the snapshot or of the kept disk.</returns>
    /// <exception cref="RefusedException">The transfer has ended, or its files cannot be stored.</exception>
    public async Task<string> CompleteAsync(string name, string id, byte[] uefiVariables, CancellationToken token)
    {
        Transfer transfer = Find(name, id);
        transfer.Completion.TrySetResult(uefiVariables);
        return await transfer.Result.WaitAsync(token) ?? throw Ended(name);
    }

    /// <summary>Stores the state of the TPM for a VM that does not exist yet. <see cref="DiskWriter"/> must have received its boot disk.</summary>
    /// <param name="id">As for <see cref="DiskWriter.ServeAsync"/>.</param>
    /// <param name="state">Compressed with gzip.</param>
    /// <exception cref="RefusedException">NotFound, or InvalidArgument.</exception>
    public void ReceiveTpm(string name, string id, byte[] state)
    {
        VmFiles files = directories.Of(ObjectName.Check(name, "VM"));
        if (Host.Files.Exists(files.Disk) || DiskLabel.Read(files.Label) is not { IsRestored: false } label || label.Vm != id)
        {
            throw Errors.NotFound($"this node has received no disk for VM '{name}' with this id", Remedy.ShowState(name));
        }

        Unpack(state, files.Tpm);
    }

    private static void Unpack(byte[] packed, string path)
    {
        try
        {
            FirmwareContent.Unpack(packed, path);
        }
        catch (InvalidDataException e)
        {
            throw Errors.Invalid($"{Path.GetFileName(path)} of the backup is damaged: {e.Message}");
        }
    }

    private static void Check(VmRecord vm, ImmutableArray<IncomingDisk> disks, string? keepAs)
    {
        if (keepAs is null ? disks is not [{ Name: VmDisk.Boot }, ..] : disks.Length != 1)
        {
            throw Errors.Invalid("a transfer has one disk to keep, or all disks of a VM with the boot disk first");
        }

        foreach (IncomingDisk disk in disks)
        {
            VmRequest.CheckDisk(disk.Bytes, next: null);
        }

        if (keepAs is not null)
        {
            // Refuse before the copy what the attachment would refuse after it.
            VmDisk.CheckPossible(vm);
            _ = VmDisk.New(vm.Name, vm.Disks, ObjectName.Check(keepAs, "disk"), disks[0].Bytes, storage: null, vm.OtherPorts);
        }
    }

    private static RefusedException Ended(string vm) => Errors.Precondition(
        $"the restore for VM '{vm}' has ended early, because the VM was moved or deleted, or its node cannot store the disks",
        Remedy.ShowVm(vm), "the disks of the VM are unchanged");

    private Transfer Find(string name, string id) => _transfers.GetValueOrDefault((locals.Find(name).Id, id)) ?? throw Ended(name);

    /// <returns>The UEFI variables. Null if the client has disconnected.</returns>
    private async Task<byte[]?> AwaitCompletionAsync((UInt128, string) key, Transfer transfer, Func<Task<Stream>> accept)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(transfer.Ended);
        _transfers[key] = transfer with { Ended = over.Token };
        try
        {
            await using Stream client = await accept();
            Task closed = client.ReadAtLeastAsync(new byte[1], 1, throwOnEndOfStream: false, over.Token).AsTask();
            bool isComplete = await Task.WhenAny(closed, transfer.Completion.Task) != closed;
            await over.CancelAsync();
            await closed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return isComplete ? await transfer.Completion.Task : null;
        }
        finally
        {
            _transfers.TryRemove(key, out _);
        }
    }

    /// <summary>A data disk counts as the present disk of its name, so that a roll back replaces that one.</summary>
    private ImmutableArray<Disk> CreateSnapshot(VmRecord vm, SnapshotFiles snapshot, ImmutableArray<IncomingDisk> disks)
    {
        ImmutableArray<VmDisk> data = [];
        foreach (IncomingDisk disk in disks.Skip(1))
        {
            var added = VmDisk.New(vm.Name, data, ObjectName.Check(disk.Name, "disk"), disk.Bytes, vm.Storage);
            data = data.Add(vm.Disks.FirstOrDefault(d => d.Name == disk.Name && !d.IsLeaving) is { } present ? present with { Bytes = disk.Bytes } : added);
        }

        using var fresh = new NewDisks();
        DiskSet set = _snapshots.Create(snapshot, [VmDisk.ForBoot(disks[0].Bytes, vm.Storage), .. data], fresh);
        foreach ((SparseFile file, long bytes) in fresh.Files)
        {
            file.Skip(bytes);
        }

        fresh.Flush();
        return [.. set];
    }

    /// <summary>The name is longer than that of any data disk, so no other command uses the file.</summary>
    private Disk CreateLoose(VmRecord vm, IncomingDisk disk)
    {
        Disk file = _store.Of(vm.Name, new VmDisk("being-restored-from-a-backup", disk.Bytes, Port: -1) { Storage = vm.Storage });
        NewDisks.CreateEmpty(file);
        return file;
    }

    /// <param name="Files">The unfinished files by the names of the disks.</param>
    /// <param name="Result">The name of the snapshot or of the kept disk. Null if the transfer has failed.</param>
    private sealed record Transfer(ImmutableDictionary<string, string> Files, Task<string?> Result, CancellationToken Ended)
    {
        public TaskCompletionSource<byte[]> Tpm { get; } = new();

        public TaskCompletionSource<byte[]> Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
