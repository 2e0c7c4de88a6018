using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>
/// One run: VMs are created, commands and faults follow each other, and then most faults are repaired. Each seed uses only some kinds of commands and
/// faults, because rare sequences are then more likely than with all of them.
/// </summary>
internal sealed class Story : IDisposable
{
    private const int Rounds = 14;
    private const int RoundsAfterScene = 5;
    private const int SecondsToSettle = 420;

    /// <summary>Mixes that have lost disks or stopped guests. Odd seeds use them in turn, and even seeds a random mix.</summary>
    private static readonly (Command[] Commands, Fault[] Faults)[] Mixes =
    [
        ([Command.Unprotect, Command.Unprotect, Command.Move, Command.Delete], [Fault.LongOutage, Fault.Split]),
        ([Command.CancelledMove, Command.Move], [Fault.Crash, Fault.Split, Fault.Hang, Fault.KillHypervisor]),
        ([Command.MoveOffline, Command.Move], [Fault.FailingDisk, Fault.PowerCut]),
        ([Command.Move, Command.MoveOffline, Command.Failover], [Fault.LostDisk]),
        ([Command.MoveOffline, Command.Start], [Fault.Recovery, Fault.RestoredState]),
        ([Command.Backup, Command.GrowDisk, Command.Restore], [Fault.LateMount]),
        ([Command.Stop, Command.Start], [Fault.Crash, Fault.Hang, Fault.PowerCut]),
        ([Command.Drain], [Fault.Reboot, Fault.RestartDaemon]),
        ([Command.Snapshot, Command.RollBack, Command.AttachDisk, Command.DetachDisk, Command.DeleteSnapshot, Command.Move], [Fault.PowerCut, Fault.FullDisk]),
        ([Command.AttachDisk, Command.MoveDisk, Command.Relocate, Command.RollBack, Command.Move], [Fault.PowerCut, Fault.Crash]),
        ([Command.Rename, Command.Rename, Command.AttachDisk, Command.Move], [Fault.PowerCut, Fault.Crash, Fault.Split]),
        ([Command.Start, Command.Backup, Command.Stop], [Fault.SitePowerCut, Fault.SitePowerCut, Fault.SiteLosesHost, Fault.Election]),
        ([Command.Start, Command.Protect], [Fault.DaemonsStop, Fault.DaemonsStop, Fault.HostsShutDown, Fault.Election]),
        ([Command.Restart, Command.Move, Command.Start], [Fault.DiskStaysFull, Fault.RestartDaemon, Fault.Crash]),
        ([Command.Stop, Command.Start, Command.Move, Command.Failover], [Fault.ShortReplica, Fault.ShortReplica, Fault.Repair]),
        ([Command.Move, Command.Backup, Command.Start], [Fault.SlowLink]),
        ([Command.Start, Command.Backup, Command.Move], [Fault.PulledCable, Fault.DeadNic, Fault.LooseCable, Fault.LossyLink]),
        ([Command.Start, Command.Backup, Command.Move], [Fault.HangingDrive, Fault.HangingDrive, Fault.Crash]),
        ([Command.Start, Command.Backup, Command.Restart], [Fault.BadSector, Fault.BadSector, Fault.SiteLosesDrive, Fault.DeadArchive]),
        ([Command.Start, Command.Restart, Command.Move], [Fault.FullSystemDrive, Fault.FullSystemDrive, Fault.PowerCut]),
    ];

    private readonly SimulatedCluster _cluster;
    private readonly Promises _promises;
    private readonly Availability _availability;
    private readonly PowerCutCheck _powerCut;
    private readonly (Command[] Commands, Fault[] Faults) _mix;

    /// <summary>Three of eight seeds begin with a scene.</summary>
    private readonly Scene? _scene;

    public Story(int seed, TextWriter? journal)
    {
        Scheduler = new Scheduler(seed, journal);
        Writes = new WriteHistory(Scheduler) { HasVariables = (seed - 1) % 200 >= 100 };
        _scene = SceneOf(seed);
        bool isSmallSite = _scene is Scene.WitnessLosesDrive or Scene.ReplicaLacksWitness;
        bool hasWitness = isSmallSite || (seed - 1) % 100 >= 80;

        // A host can be removed only from a cluster of more than three.
        int? hosts = _scene == Scene.SourceIsRemovedBeforeItsNics ? 5 : isSmallSite ? 3 : null;
        _cluster = new SimulatedCluster(Scheduler, Writes, hasWitness, comparesOften: seed % 7 == 3, hosts);
        _promises = new Promises(_cluster, Writes);
        _availability = new Availability(_cluster, _promises);
        _powerCut = new PowerCutCheck(_cluster, _promises);
        _cluster.Nodes.ForEach(node => node.Machine.GuardKills = () => _availability.NoteKillByGuard(node));
        _cluster.Nodes.ForEach(node => node.Machine.ReadFails = guest => _availability.NoteReadError(node, guest));
        Users = new Users(_cluster, _promises, Writes) { NamesStorages = _scene is null && seed % 3 == 1 };
        _mix = seed % 2 == 1 ? Mixes[seed / 2 % Mixes.Length] : (Some<Command>(12), Some<Fault>(5));
        Writes.IsSequential = _mix.Faults.Contains(Fault.LateMount) || _mix.Faults is [Fault.SlowLink];
    }

    public Scheduler Scheduler { get; }

    public WriteHistory Writes { get; }

    public Users Users { get; }

    public Coverage Coverage => _cluster.Coverage;

    public Task RunAsync() => Scheduler.RunAsync(TellAsync(), _promises.Check);

    public void Dispose() => _cluster.Dispose();

    private static Scene? SceneOf(int seed)
    {
        if (seed % 2 == 1 || seed % 8 == 0)
        {
            return null;
        }

        int earlierScenes = (seed / 2) - (seed / 8) - 1;
        return (Scene)(earlierScenes % Enum.GetValues<Scene>().Length);
    }

    private T[] Some<T>(int most)
        where T : struct, Enum => Scheduler.Random.GetItems(Enum.GetValues<T>(), 1 + Scheduler.Random.Next(most));

    private async Task TellAsync()
    {
        var faults = new Faults(_cluster, _promises, _availability, _powerCut, mostAtOnce: Scheduler.Pick([1, 1, 2, 5]));
        Look();
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(1.5));
        Users.Create(isProtected: _scene is not null || !Scheduler.OneIn(5));
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(6));
        await (_scene is { } scene ? PlayAsync(scene, faults) : Task.CompletedTask);
        await GiveCommandsAsync(faults, _scene is null ? Rounds : RoundsAfterScene);
        await RecoverAsync(faults);
        if (!_powerCut.HasRun && _powerCut.IsAnyProtected)
        {
            await _powerCut.TryAsync();
            await SettleAsync();
        }

        if (_cluster.ComparesOften)
        {
            // The second comparison finds the detached disk of the first one.
            await SpoilReplicaAsync(value: 1);
            await SpoilReplicaAsync(value: 2);
            await new WrongData(_cluster, _promises).BeforeComparisonAsync();
        }
        else if (Scheduler.OneIn(4))
        {
            await new SecondMishaps(_cluster, _promises).PlayAsync();
        }
        else if (Scheduler.OneIn(3))
        {
            var cuts = new Cuts(_cluster, _promises);
            await cuts.CutReplicaAsync();
            await cuts.CutDuringAsync(GiveCommandsAsync(faults, RoundsAfterScene));
            await RecoverAsync(faults);
        }
        else if (Scheduler.OneIn(2))
        {
            var wrongData = new WrongData(_cluster, _promises);
            await (Scheduler.OneIn(3) ? wrongData.AfterPowerCutAsync(faults) : wrongData.BeforeCommandAsync(Users, faults));
        }
        else
        {
            await new PlannedWork(_cluster, _promises, Users, faults).PlayAsync();
        }
    }

    private async Task GiveCommandsAsync(Faults faults, int rounds)
    {
        int roundOfPowerCut = Scheduler.Random.Next(rounds);
        for (int round = 0; round < rounds; round++)
        {
            if (_promises.Wishes.TrueForAll(w => w.MayBeDeleted))
            {
                Users.Create(isProtected: true);
                await Scheduler.DelayAsync(Scheduler.Between(0.1, 10));
            }

            Wish wish = Scheduler.Pick(_promises.Wishes.FindAll(w => !w.MayBeDeleted || w == _promises.Wishes[^1]));
            if (round == 0 && _mix.Faults[0] is Fault.LongOutage or Fault.Recovery && _promises.HoldersOf(wish.Vm).ToArray() is [var owner])
            {
                // These faults matter most if the commands follow a takeover that the old owner has missed.
                Scheduler.Observe(faults.CauseAsync(_mix.Faults[0], owner.Node));
                await Scheduler.DelayAsync(TimeSpan.FromSeconds(25));
            }
            else if (Scheduler.OneIn(8))
            {
                Strike(faults, wish);
            }

            Users.Give(Scheduler.Pick(_mix.Commands), wish);
            for (int more = Scheduler.Pick([0, 0, 0, 0, 0, 1, 1, 2]); more > 0; more--)
            {
                await Scheduler.AfterNotesAsync(1 + Scheduler.Random.Next(25), Scheduler.Between(0.1, 8));
                Strike(faults, wish);
            }

            if (round == roundOfPowerCut)
            {
                await CheckPowerCutAsync(faults, wish);
            }

            await Scheduler.DelayAsync(Scheduler.OneIn(4) ? Scheduler.Between(0.005, 2) : Scheduler.Between(2, 20));
        }
    }

    /// <summary>A wrong status is most likely while a fault lasts.</summary>
    private async Task CheckPowerCutAsync(Faults faults, Wish wish)
    {
        if (faults.AreOver && Scheduler.OneIn(2))
        {
            Strike(faults, wish);
        }

        await _powerCut.TryAsync();
    }

    private async Task RecoverAsync(Faults faults)
    {
        await Scheduler.UntilAsync(() => faults.AreOver, 3600);
        foreach (Wish spent in _promises.Wishes.FindAll(wish => wish.Kills >= VmUnits.MaxStarts))
        {
            // A VM that has reached its start limit waits for a user. The limit shows after the pause before a restart.
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(30));
            Users.Give(Command.Start, spent);
        }

        // Only a write of its guest ends a bad sector.
        _promises.Wishes.FindAll(wish => _promises.HoldersOf(wish.Vm).Any(IsOffWithBadSector))
            .ForEach(wish => Users.Give(Command.Start, wish));
        await SettleAsync();

        // The disks of stopped VMs are compared when they run.
        _promises.Wishes.ForEach(wish => Users.Give(Command.Start, wish));
        await SettleAsync();
    }

    /// <summary>Changes a block of a replica that no guest writes, without a trace in its size or its time. Only a comparison can find this.</summary>
    private async Task SpoilReplicaAsync(byte value)
    {
        const long At = 1000 << 10;
        if (_promises.Wishes.SelectMany(wish => _promises.HoldersOf(wish.Vm))
                .FirstOrDefault(h => IsCompared(h.Node, h.Vm)) is (not null, var vm)
            && _cluster[vm.Protection!.Peer!.Value] is { IsFull: false } peer
            && peer.Machine.Find(peer.Machine.FilesOf(vm.Name).Disk) is { } file)
        {
            peer.Machine.Note($"has a spoiled replica of {vm.Name}");
            file.Damage(content => content.Written([value], At));
            if (!await Scheduler.UntilAsync(() => !IsSpoiled(file.Content), SecondsToSettle))
            {
                Scheduler.Fail($"no comparison repairs the replica ({vm.Name} on {peer.Name})");
            }

            // Each comparison that finds a difference has its own detached disk. Later ones have a number after this name.
            string name = $"{peer.Machine.FilesOf(vm.Name).Kept}/{vm.Name}-disk0-blocks";
            IEnumerable<Inode> kept =
                from entry in peer.Machine.VolumeOf(name).Names
                where entry.Key.StartsWith(name, StringComparison.Ordinal) && entry.Key.EndsWith(".raw", StringComparison.Ordinal)
                select entry.Value;
            if (!kept.Any(disk => IsSpoiled(disk.Flushed)))
            {
                Scheduler.Fail($"a comparison does not keep what it overwrites ({vm.Name} on {peer.Name})");
            }

            Coverage.Note(Situation.SpoiledReplicaIsRepaired);
        }

        bool IsSpoiled(FileContent content) => content.Pages.GetValueOrDefault(At)?[0] == value;
    }

    /// <summary>
    /// Disks with a failed request must not overwrite their replica, and their failover can wait for ten minutes.
    /// The replica of a guest that waits for space is ahead of its disk. A VM with a lost disk is about to fail over.
    /// </summary>
    private static bool IsCompared(SimulatedNode node, VmRecord vm) =>
        Promises.IsProtected(node, vm) && node.Daemon!.Get<LocalVms>().Of(vm).DiskMark.Error is null
        && !(node.IsFull && node.Machine.Hypervisors.Exists(qemu => qemu.Vm == vm.Name))
        && Promises.Store.Of(vm).All(disk => node.Machine.Find(disk.Path)?.Content.Length >= disk.Spec.Bytes);

    private static bool IsOffWithBadSector((SimulatedNode Node, VmRecord Vm) holder) =>
        holder.Vm is { IsWanted: false, Protection.IsDegraded: true }
        && Promises.Store.Of(holder.Vm).Any(disk => holder.Node.Machine.Find(disk.Path) is { Content.BadPages.IsEmpty: false });

    private void Look()
    {
        _availability.Check();
        Coverage.LookAtGuests();
        Scheduler.After(TimeSpan.FromSeconds(0.5), Look);
    }

    private async Task PlayAsync(Scene scene, Faults faults)
    {
        if (_promises.Wishes is [var wish] && _promises.HoldersOf(wish.Vm).ToArray() is [(var owner, _)]
            && await Scheduler.UntilAsync(() => owner.Find(wish.Vm) is { } vm && Promises.IsProtected(owner, vm), 30))
        {
            Scheduler.Note($"scene {scene}");
            SimulatedNode peer = _cluster[owner.Find(wish.Vm)!.Protection!.Peer!.Value];
            await new Scenes(_cluster, Users, faults, _powerCut, wish, owner, peer).PlayAsync(scene);
            await Scheduler.DelayAsync(Scheduler.Between(5, 30));
        }
    }

    /// <summary>Causes a fault, mostly on a node that has the VM or its copy.</summary>
    private void Strike(Faults faults, Wish wish)
    {
        SimulatedNode[] involved =
            [.. _cluster.Nodes.Where(node => node.Daemon?.Table.Current.Current.Records.Keys.Any(name => Wish.FirstNameOf(name) == wish.Vm) == true)];
        Fault fault = Scheduler.Pick(_mix.Faults);
        SimulatedNode? witness = fault == Fault.DeadWitnessDrive ? _cluster.Nodes.Find(node => node.IsWitness) : null;
        Scheduler.Observe(faults.CauseAsync(fault, witness ?? Scheduler.Pick([.. involved, .. involved, Scheduler.Pick(_cluster.Nodes)])));
    }

    private async Task SettleAsync()
    {
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(3));
        if (!await Scheduler.UntilAsync(() => _promises.Unsettled() is null, SecondsToSettle))
        {
            Scheduler.Fail(_promises.Unsettled()!);
        }
    }
}
