using Kcore.Daemon.Vms.Running;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>
/// One run: VMs are created, commands and faults follow each other, and then everything is repaired. Each seed uses only some kinds of commands and
/// faults, because rare sequences are then more likely than with all of them.
/// </summary>
internal sealed class Story : IDisposable
{
    private const int Rounds = 14;
    private const int SecondsToSettle = 420;

    /// <summary>Mixes that have lost disks. Odd seeds use them in turn, and even seeds a random mix.</summary>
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
        ([Command.Rename, Command.Rename, Command.AttachDisk, Command.Move], [Fault.PowerCut, Fault.Crash, Fault.Split]),
    ];

    private readonly SimulatedCluster _cluster;
    private readonly Promises _promises;
    private readonly (Command[] Commands, Fault[] Faults) _mix;

    public Story(int seed, TextWriter? journal)
    {
        Scheduler = new Scheduler(seed, journal);
        Writes = new WriteHistory(Scheduler) { HasVariables = (seed - 1) % 200 >= 100 };
        _cluster = new SimulatedCluster(Scheduler, Writes, hasWitness: (seed - 1) % 100 >= 80);
        _promises = new Promises(_cluster, Writes);
        Users = new Users(_cluster, _promises, Writes);
        _mix = seed % 2 == 1 ? Mixes[seed / 2 % Mixes.Length] : (Some<Command>(12), Some<Fault>(5));
        Writes.IsSequential = _mix.Faults.Contains(Fault.LateMount);
    }

    public Scheduler Scheduler { get; }

    public WriteHistory Writes { get; }

    public Users Users { get; }

    public Task RunAsync() => Scheduler.RunAsync(TellAsync(), _promises.Check);

    public void Dispose() => _cluster.Dispose();

    private T[] Some<T>(int most)
        where T : struct, Enum => Scheduler.Random.GetItems(Enum.GetValues<T>(), 1 + Scheduler.Random.Next(most));

    private async Task TellAsync()
    {
        var faults = new Faults(_cluster, _promises, mostAtOnce: Scheduler.Pick([1, 1, 2, 5]));
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(1.5));
        Users.Create(isProtected: !Scheduler.OneIn(5));
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(6));
        for (int round = 0; round < Rounds; round++)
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

            await Scheduler.DelayAsync(Scheduler.OneIn(4) ? Scheduler.Between(0.005, 2) : Scheduler.Between(2, 20));
        }

        await Scheduler.UntilAsync(() => faults.AreOver, 3600);
        foreach (Wish spent in _promises.Wishes.FindAll(wish => wish.Kills >= VmUnits.MaxStarts))
        {
            // A VM that has reached its start limit waits for a user. The limit shows after the pause before a restart.
            await Scheduler.DelayAsync(TimeSpan.FromSeconds(30));
            Users.Give(Command.Start, spent);
        }

        await SettleAsync();

        // The disks of stopped VMs are compared when they run.
        _promises.Wishes.ForEach(wish => Users.Give(Command.Start, wish));
        await SettleAsync();
    }

    /// <summary>Causes a fault, mostly on a node that has the VM or its copy.</summary>
    private void Strike(Faults faults, Wish wish)
    {
        SimulatedNode[] involved =
            [.. _cluster.Nodes.Where(node => node.Daemon?.Table.Current.Current.Records.Keys.Any(name => Wish.FirstNameOf(name) == wish.Vm) == true)];
        Scheduler.Observe(faults.CauseAsync(Scheduler.Pick(_mix.Faults), Scheduler.Pick([.. involved, .. involved, Scheduler.Pick(_cluster.Nodes)])));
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
