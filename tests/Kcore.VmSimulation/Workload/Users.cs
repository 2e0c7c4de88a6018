using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

internal enum Command
{
    Create,
    Start,
    Stop,
    Restart,
    Delete,
    Protect,
    Unprotect,
    Failover,
    Move,
    MoveOffline,
    CancelledMove,
    Drain,
    Snapshot,
    DeleteSnapshot,
    RollBack,
    Backup,
    Restore,
    AttachDisk,
    DetachDisk,
    GrowDisk,
    Rename,
    MoveDisk,
    Relocate,
}

/// <summary>Gives commands to the services of the daemons, as their endpoints do. Any command may be refused.</summary>
internal sealed class Users(SimulatedCluster cluster, Promises promises, WriteHistory writes)
{
    public const long DiskBytes = 1 << 20;

    private readonly BackupClient _backups = new(promises, writes);
    private int _names;

    /// <summary>The commands that have succeeded.</summary>
    public List<Command> Done { get; } = [];

    /// <summary>Whether new VMs and moves often name a storage for the VM itself.</summary>
    public bool NamesStorages { get; init; }

    private Scheduler Scheduler => cluster.Scheduler;

    public void Create(bool isProtected) => _ = SendAsync(
        Scheduler.Pick(cluster.Nodes.FindAll(node => !node.IsWitness && node.DiedAt is null)), Command.Create, "",
        (daemon, token) => CreateAsync(daemon, NewWish(), isProtected, DiskBytes, token));

    public void Give(Command command, Wish wish)
    {
        if (promises.HoldersOf(wish.Vm).ToArray() is [_, ..] holders)
        {
            _ = GiveAsync(command, wish, Scheduler.Pick(holders).Node, isPatient: false);
        }
    }

    /// <summary>Returns when the command has ended, or after a minute.</summary>
    /// <param name="other">The target of a move, or the node for the replica. Null leaves this and all options to chance.</param>
    /// <param name="isPatient">Whether the user never disconnects.</param>
    public Task GiveAsync(Command command, Wish wish, SimulatedNode node, SimulatedNode? other = null, bool isPatient = true)
    {
        if (promises.HoldersOf(wish.Vm).FirstOrDefault(holder => holder.Node == node).Vm is not { } vm)
        {
            return Task.CompletedTask;
        }

        bool hasSnapshot = !node.Daemon!.Process.Run(() => SnapshotFiles.Of(Machine.Directories.Of(vm))).IsEmpty;
        command = command is Command.RollBack or Command.DeleteSnapshot && !hasSnapshot ? Command.Snapshot : command;
        wish.MayBeDeleted |= command == Command.Delete;
        wish.MayBeOff |= command is Command.Stop or Command.Delete or Command.Rename or Command.Relocate;
        return SendAsync(node, command, vm.Name, (daemon, token) => PerformAsync(command, node, daemon, vm, other?.Name, isPatient ? default : token));
    }

    /// <summary>Changes a setting that needs neither a restart nor another replica.</summary>
    public Task ChangeSettingAsync(SimulatedNode node, string vm) => SendAsync(node, Command.Protect, vm, (daemon, _) =>
        daemon.Get<VmChanges>().SetAsync(vm, new SetVmRequest { ShutdownTimeoutSeconds = 77 }, null, default));

    private static Task Ignore(VmProgress progress) => Task.CompletedTask;

    private static Task<DiskInfo> MoveDiskAsync(SimulatedDaemon daemon, string vm, VmDisk disk, CancellationToken token) =>
        daemon.Get<DiskMoves>()
            .MoveAsync(vm, disk.Name, new MoveDiskRequest(disk.Storage is null ? Machine.Storage : StorageUsage.Default), _ => { }, token);

    private static Task MoveAsync(SimulatedDaemon daemon, string vm, MoveVmRequest request, CancellationToken token) =>
        daemon.Get<VmMigrations>().MoveAsync(daemon.Get<LocalVms>().Find(vm), request, Ignore, token);

    private async Task RelocateAsync(SimulatedDaemon daemon, VmRecord vm, CancellationToken token)
    {
        await daemon.Get<VmPower>().StopAsync(vm.Name, new StopVmRequest(), token);

        // A protected VM is refused, and most VMs here are protected.
        if (Scheduler.OneIn(2))
        {
            await daemon.Get<VmChanges>().SetAsync(vm.Name, new SetVmRequest { Protect = false }, null, token);
        }

        await daemon.Get<VmRelocation>().MoveAsync(vm.Name, vm.Storage is null ? Machine.Storage : StorageUsage.Default, _ => { }, token);
    }

    private string? AnyStorage() =>
        NamesStorages ? Scheduler.Pick<string?>([Machine.Storage, Machine.Storage, StorageUsage.Default, null]) : null;

    private Wish NewWish()
    {
        promises.Wishes.Add(new Wish($"vm{++_names:00}"));
        return promises.Wishes[^1];
    }

    private Task SendAsync(SimulatedNode node, Command command, string vm, Func<SimulatedDaemon, CancellationToken, Task> perform)
    {
        if (node.Daemon is not { Process.IsWorking: true } daemon)
        {
            return Task.CompletedTask;
        }

        node.Machine.Note($"> {command} {vm}");
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        daemon.Process.Spawn(async () =>
        {
            // Sometimes the user disconnects.
            using var connection = new CancellationTokenSource(Scheduler.OneIn(12) ? Scheduler.Between(0.01, 5) : Timeout.InfiniteTimeSpan, daemon.Process);
            try
            {
                await perform(daemon, connection.Token);
                node.Machine.Note($"< {command} {vm}");
                Done.Add(command);
            }
            catch (Exception e) when (SimulatedDaemon.IsRefusal(e))
            {
                node.Machine.Note($"< {command} {vm} is refused: {e.Message} {(e as RefusedException)?.Problem.Details.FirstOrDefault()}");
            }

            ended.SetResult();
        });
        return Task.WhenAny(ended.Task, Scheduler.DelayAsync(TimeSpan.FromMinutes(1)));
    }

    private Task PerformAsync(Command command, SimulatedNode node, SimulatedDaemon daemon, VmRecord vm, string? chosen, CancellationToken token)
    {
        (VmChanges vms, VmPower power, DiskService disks, string name) = (daemon.Get<VmChanges>(), daemon.Get<VmPower>(), daemon.Get<DiskService>(), vm.Name);
        string other = chosen ?? Scheduler.Pick([.. cluster.Nodes.Where(n => n != node)]).Name;
        VmDisk disk = Scheduler.Pick(vm.AllDisks);
        SnapshotFiles? snapshot = SnapshotFiles.Of(Machine.Directories.Of(vm)) is [_, ..] snapshots ? Scheduler.Pick(snapshots) : null;
        var move = new MoveVmRequest { To = other, BytesPerSecond = Scheduler.OneIn(5) ? DiskBytes : null, TimeoutSeconds = Scheduler.OneIn(10) ? 1 : null };
        string? storage = Scheduler.OneIn(2) || chosen is not null ? Machine.Storage : null;
        move = chosen is null ? move with { StorageName = AnyStorage() } : new MoveVmRequest { To = chosen };
        return command switch
        {
            Command.Create => CreateAsync(daemon, NewWish(), Scheduler.OneIn(2), DiskBytes, token),
            Command.Start => power.StartAsync(name, token),
            Command.Stop => power.StopAsync(name, new StopVmRequest { Force = Scheduler.OneIn(3) && chosen is null }, token),
            Command.Restart => power.RestartAsync(name, new StopVmRequest { Force = Scheduler.OneIn(3) && chosen is null }, token),
            Command.Rename => RenameAsync(daemon, vm, token),
            Command.Relocate => RelocateAsync(daemon, vm, token),
            Command.Delete => daemon.Get<VmService>().DeleteAsync(name, force: true, keepDisk: Scheduler.OneIn(3), token),
            Command.Protect => vms.SetAsync(name, new SetVmRequest { Protect = true, CopyOn = Scheduler.OneIn(3) ? other : chosen }, null, token),
            Command.Unprotect => vms.SetAsync(name, new SetVmRequest { Protect = false }, null, token),
            Command.Failover => daemon.Get<VmFailover>().RunAsync(name, new FailoverConsent(Force: false)),
            Command.Move => MoveAsync(daemon, name, move, token),
            Command.MoveOffline => MoveAsync(daemon, name, move with { Offline = true }, token),
            Command.CancelledMove => CancelMoveAsync(node, daemon, name, move with { Offline = Scheduler.OneIn(3) }, token),
            Command.Drain => DrainAsync(node, daemon, vm, token),
            Command.Snapshot => daemon.Get<VmSnapshots>().CreateAsync(name, new SnapshotRequest(), _ => { }, token),
            Command.DeleteSnapshot => DeleteSnapshotAsync(daemon, snapshot!, token),
            Command.RollBack => RollBackAsync(daemon, snapshot!, token),
            Command.Backup => _backups.BackUpAsync(daemon, vm, token),
            Command.Restore => RestoreAsync(daemon, name, token),
            Command.AttachDisk => disks.AttachAsync(
                name, new AttachDiskRequest { Name = $"d{++_names}", SizeBytes = DiskBytes, StorageName = storage }, token),
            Command.DetachDisk => disks.DetachAsync(name, vm.AllDisks[^1].Name, suffix: null, token),
            Command.MoveDisk => MoveDiskAsync(daemon, name, vm.AllDisks[^1], token),
            _ when disk.IsBoot => ApplyAsync(daemon, new CreateVmRequest { Name = name, Os = "linux", StorageSizeBytes = disk.Bytes + DiskBytes }, token),
            _ => disks.SetAsync(name, disk.Name, new SetDiskRequest { SizeBytes = disk.Bytes + DiskBytes }, token),
        };
    }

    private async Task CreateAsync(SimulatedDaemon daemon, Wish wish, bool isProtected, long bytes, CancellationToken token)
    {
        var request = new CreateVmRequest
        {
            Name = wish.Vm,
            Os = "linux",
            StorageSizeBytes = bytes,
            StorageName = AnyStorage(),
            Nics = [new VmNicRequest { Network = SimulatedNics.Claim.Name }],
            Disks = Scheduler.OneIn(3) ? [new VmDiskRequest { Name = $"d{++_names}", SizeBytes = DiskBytes }] : null,
            Protect = isProtected,
        };
        await daemon.Get<VmApply>().CreateAsync(request, VmRequest.Check(request, null), new ApplyOptions(), Ignore, token);
        wish.Exists = daemon.Process.IsAlive && daemon.Table.Current.Current.Find(wish.Vm) is { Phase: VmPhase.Ready };
    }

    private static Task<VmReceipt?> ApplyAsync(SimulatedDaemon daemon, CreateVmRequest manifest, CancellationToken token) =>
        daemon.Get<VmApply>().UpdateAsync(manifest, VmRequest.Check(manifest, null), new ApplyOptions { Updates = true }, token);

    /// <summary>Takes the steps that the refusals of a rename ask for. Afterwards, the VM runs and is protected.</summary>
    private async Task RenameAsync(SimulatedDaemon daemon, VmRecord vm, CancellationToken token)
    {
        string name = $"{Wish.FirstNameOf(vm.Name)}-{Scheduler.Random.Next(3)}";
        await daemon.Get<VmPower>().StopAsync(vm.Name, new StopVmRequest { Force = true }, token);
        await daemon.Get<VmChanges>().SetAsync(vm.Name, new SetVmRequest { Protect = false }, null, token);
        await daemon.Get<VmRename>().RunAsync(vm.Name, new RenameVmRequest(name), token);
        await daemon.Get<VmChanges>().SetAsync(name, new SetVmRequest { Protect = true }, null, token);
        await daemon.Get<VmPower>().StartAsync(name, token);
    }

    private async Task RestoreAsync(SimulatedDaemon daemon, string original, CancellationToken token)
    {
        string name = $"vm{++_names:00}";
        await _backups.RestoreAsync(daemon, original, name, token);
        promises.Wishes.Add(new Wish(name));
        await CreateAsync(daemon, promises.Wishes[^1], isProtected: false, DiskBytes, token);
    }

    private async Task CancelMoveAsync(SimulatedNode node, SimulatedDaemon daemon, string vm, MoveVmRequest move, CancellationToken token)
    {
        _ = SendAsync(node, Command.Move, vm, (_, connection) => MoveAsync(daemon, vm, move, connection));
        await Task.Delay(Scheduler.Between(0.005, 4), daemon.Process, token);
        await MoveAsync(daemon, vm, new MoveVmRequest { To = node.Name }, token);
    }

    /// <summary>Ends all earlier drains, drains a node, and moves a VM to the first node that accepts it.</summary>
    private async Task DrainAsync(SimulatedNode node, SimulatedDaemon daemon, VmRecord vm, CancellationToken token)
    {
        cluster.Nodes.FindAll(n => n.Hears(n)).ForEach(n => n.Daemon!.Get<NodeIdentity>().Duty = n == node ? Duty.Drained : Duty.Serving);
        IEnumerable<NodeUsage> usage = cluster.Nodes.Select(n => new NodeUsage(n.Name, 1, 0, daemon.Process.AvailableMemory, 0, 0, 0, []));
        var placement = VmPlacement.Of(vm, node.Id, usage, daemon.View.Current.Current);
        NodeId to = placement.Nodes is [var first, ..] ? first : throw VmPlacement.Refusal(vm, placement.Refusing);
        await daemon.Get<VmMigrations>().AnnounceAsync(vm, to, isOffline: false, token);
        await MoveAsync(daemon, vm.Name, new MoveVmRequest { To = cluster[to].Name, Draining = true }, token);
    }

    private Task DeleteSnapshotAsync(SimulatedDaemon daemon, SnapshotFiles snapshot, CancellationToken token)
    {
        Array.ForEach(ContentOf(daemon, snapshot), disk => writes.GiveUp(disk.Content));
        return daemon.Get<VmSnapshots>().DeleteAsync(snapshot.Vm.Name, snapshot.Name, token);
    }

    private async Task RollBackAsync(SimulatedDaemon daemon, SnapshotFiles snapshot, CancellationToken token)
    {
        // Only a command that gets this far prepares the next disks. The guest must find the snapshot in them as soon as they are in place.
        daemon.Get<LocalVms>().FindReady(snapshot.Vm.Name);
        if (!daemon.Get<VmJobs>().Has(snapshot.Vm.Name, Job.Snapshot))
        {
            promises.ExpectRollBack(daemon.Process.Machine, snapshot.Vm, ContentOf(daemon, snapshot));
        }

        await daemon.Get<VmSnapshots>().RollBackAsync(snapshot.Vm.Name, snapshot.Name, force: true, _ => { }, token, token);
    }

    private static (string Node, FileContent Content)[] ContentOf(SimulatedDaemon daemon, SnapshotFiles snapshot) =>
        [.. new SnapshotDisks(Machine.Directories).SetOf(snapshot).Select(disk => (disk.Node, daemon.Process.Files.Get(disk.Path).Content))];
}
