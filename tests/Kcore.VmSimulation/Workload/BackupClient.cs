using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>Reads and writes disks by NBD, as kctl does. It keeps the last backup of each VM in memory, and asks only for the changes since then.</summary>
internal sealed class BackupClient(Promises promises, WriteHistory writes)
{
    private readonly Dictionary<string, (string Point, Dictionary<VmDisk, FileContent> Disks)> _last = [];
    private int _points;

    public async Task BackUpAsync(SimulatedDaemon daemon, VmRecord vm, CancellationToken token)
    {
        (string? since, Dictionary<VmDisk, FileContent>? earlier) = _last.GetValueOrDefault(vm.Name);
        string point = $"0000000a.{++_points:x8}";
        DiskSet disks = Promises.Store.Of(vm).Attached;
        Func<FileContent, bool>[] checks = [.. disks.Select(disk => writes.ExpectCopy(vm.Name, disk.Node))];
        var query = new DiskQuery(PointName.Of(point, since), point, null, [.. disks.Data.Select(disk => disk.Name)]);
        Dictionary<VmDisk, FileContent> read = [];
        DiskReader reader = daemon.Get<DiskReader>();
        await using Stream moment = await ConnectAsync(daemon, accept => reader.ServeAsync(vm, null, query, accept, token));
        foreach (Disk disk in disks)
        {
            await using Stream server = await ConnectAsync(daemon, accept => reader.ServeAsync(vm, null, query with { Disk = disk.Name }, accept, token));
            FileContent known = earlier?.FirstOrDefault(e => e.Key.Name == disk.Name).Value ?? FileContent.Empty;
            read[disk.Spec] = SimulatedPrograms.Read(new NbdClient(server, disk.Export, since), known);
        }

        // A node that was replaced without noticing has an older disk.
        bool isOwner = disks.All(disk => writes.FaultOf(vm.Name, disk.Node, daemon.Process.Files.Get(disk.Path).Content) is null);
        if (isOwner && !promises.IsRewound && !disks.Zip(checks).All(disk => disk.Second(read[disk.First.Spec])))
        {
            daemon.Process.Scheduler.Fail($"a backup lacks a write that was flushed before it ({vm.Name})");
        }

        _last[vm.Name] = (point, read);
    }

    /// <summary>Gives a node the disks of the last backup of a VM, for a new VM.</summary>
    public async Task RestoreAsync(SimulatedDaemon daemon, string original, string vm, CancellationToken token)
    {
        (DiskWriter writer, string id) = (daemon.Get<DiskWriter>(), $"{++_points:x32}");
        try
        {
            foreach ((VmDisk disk, FileContent content) in _last.GetValueOrDefault(original).Disks ?? throw new IOException("the VM has no backup"))
            {
                await using Stream server = await ConnectAsync(daemon, accept => disk.IsBoot
                    ? writer.ServeAsync(vm, id, content.Length, accept, token)
                    : writer.ServeDataDiskAsync(vm, id, disk.Name, disk.Storage, content.Length, accept, token));
                var client = new NbdClient(server, DiskPoint.Export);
                Array.ForEach([.. content.Pages], page => client.Write(page.Key, page.Value));
                client.Flush();
                writes.Rebase(vm, disk.Id, content);
            }

            writer.Complete(vm, id, VmImage.None.Asked, instance: null, uefiVariables: []);
        }
        catch
        {
            writer.Forget(vm, id);
            throw;
        }
    }

    private static async Task<Stream> ConnectAsync(SimulatedDaemon daemon, Func<Func<Task<Stream>>, Task> serve)
    {
        (PipeEnd client, PipeEnd server) = PipeEnd.Pair(daemon.Process, daemon.Process);
        var accepted = new TaskCompletionSource();
        await await Task.WhenAny(accepted.Task, serve(() =>
        {
            accepted.SetResult();
            return Task.FromResult<Stream>(server);
        }));
        await Task.Delay(daemon.Process.Scheduler.Between(0.01, 4), daemon.Process);
        return client;
    }
}
