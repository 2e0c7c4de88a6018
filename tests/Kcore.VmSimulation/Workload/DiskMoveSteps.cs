using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>
/// Interrupts the move of a disk at each of its steps: before each change of a file, and at each command for QEMU. The usual promises hold
/// throughout, and exactly one file of the disk remains.
/// </summary>
internal sealed class DiskMoveSteps : IDisposable
{
    private readonly Scheduler _scheduler;
    private readonly SimulatedCluster _cluster;
    private readonly Promises _promises;
    private readonly Users _users;
    private readonly Faults _faults;
    private readonly Plan _plan;

    /// <summary>The number of commands at which the fault happens. Null unless it waits for one.</summary>
    private int? _awaitedCommands;
    private bool _wasInterrupted;

    private DiskMoveSteps(Plan plan, TextWriter? journal)
    {
        (_plan, _scheduler) = (plan, new Scheduler(plan.Step, journal));
        var writes = new WriteHistory(_scheduler);
        _cluster = new SimulatedCluster(_scheduler, writes, hasWitness: false, comparesOften: false, hosts: 3);
        _promises = new Promises(_cluster, writes);
        _users = new Users(_cluster, _promises, writes);
        _faults = new Faults(_cluster, _promises, new Availability(_cluster, _promises), new PowerCutCheck(_cluster, _promises), 1);
    }

    private enum Kind
    {
        Running,
        Protected,
        Stopped,

        /// <summary>A stopped VM moves with all its disks, and with a snapshot.</summary>
        WholeVm,
    }

    private SimulatedNode Owner => _promises.HoldersOf(_promises.Wishes[0].Vm).Single().Node;

    private int Commands => _cluster.Nodes.SelectMany(node => node.Machine.Hypervisors).Sum(qemu => qemu.Commands);

    /// <summary>Prints the number of steps of each series. A series ends with the first move that is over before its fault.</summary>
    /// <returns>The exit status.</returns>
    public static async Task<int> RunAsync(TextWriter output)
    {
        IEnumerable<Plan> series =
            from kind in Enum.GetValues<Kind>()
            from isPowerCut in (bool[])[false, true]
            from isAtCommand in kind is Kind.Stopped or Kind.WholeVm ? [false] : (bool[])[false, true]
            select new Plan(kind, isPowerCut, isAtCommand, Step: 0);
        foreach (Plan first in series)
        {
            for (Plan plan = first; ; plan = plan with { Step = plan.Step + 1 })
            {
                (bool wasInterrupted, string? violation) = await PlayAsync(plan, journal: null);
                if (violation is not null)
                {
                    await PlayAsync(plan, output);
                    await output.WriteLineAsync($"{plan}: {violation}");
                    return 1;
                }

                if (!wasInterrupted)
                {
                    await output.WriteLineAsync($"{plan.Step} steps: {plan}");
                    break;
                }
            }
        }

        return 0;
    }

    public void Dispose() => _cluster.Dispose();

    private static async Task<(bool WasInterrupted, string? Violation)> PlayAsync(Plan plan, TextWriter? journal)
    {
        using var run = new DiskMoveSteps(plan, journal);
        await run._scheduler.RunAsync(run.MoveAsync(), run.Check);
        return (run._wasInterrupted, run._scheduler.Violation);
    }

    private void Check()
    {
        if (Commands > _awaitedCommands)
        {
            Interrupt(Owner);
        }

        _promises.Check();
    }

    private void Interrupt(SimulatedNode node)
    {
        (_awaitedCommands, _wasInterrupted) = (null, true);
        if (_plan.IsPowerCut)
        {
            _faults.CutPower(node);
        }
        else
        {
            node.Daemon!.Process.Exit();
        }
    }

    private async Task MoveAsync()
    {
        await PrepareAsync();
        (Wish wish, SimulatedNode owner) = (_promises.Wishes[0], Owner);
        VmDisk disk = owner.Find(wish.Vm)!.Disks[^1];
        Command command = _plan.Kind == Kind.WholeVm ? Command.Relocate : Command.MoveDisk;
        _awaitedCommands = _plan.IsAtCommand ? Commands + _plan.Step : null;
        owner.Daemon!.Process.Fuse = _plan.IsAtCommand ? null : (_plan.Step, () => Interrupt(owner));
        Task moving = _users.GiveAsync(command, wish, owner);
        await _scheduler.UntilAsync(() => _wasInterrupted || moving.IsCompleted, 60);
        _awaitedCommands = null;
        owner.Daemon?.Process.Fuse = null;
        if (!_wasInterrupted && !_users.Done.Contains(command))
        {
            _scheduler.Fail("a move without a fault is refused");
        }

        await WaitAsync(2);
        owner.Start();
        await SettleAsync();
        await _users.GiveAsync(Command.Start, wish, Owner);
        await SettleAsync();
        IEnumerable<string> all = owner.Machine.Volumes.SelectMany(volume => volume.Names.Keys);
        string[] ofVm = _plan.Kind == Kind.WholeVm ? ["/disk0.raw", "Z.raw"] : [];
        foreach (string name in ofVm.Append($"-{disk.Name}.raw"))
        {
            string[] files = [.. all.Where(path => path.Contains(name, StringComparison.Ordinal))];
            if (files.Length != 1)
            {
                _scheduler.Fail($"the disk {name} has these files: {string.Join(", ", files)}");
            }
        }
    }

    private async Task PrepareAsync()
    {
        await WaitAsync(2);
        _users.Create(isProtected: _plan.Kind == Kind.Protected);
        await SettleAsync();
        await _users.GiveAsync(Command.AttachDisk, _promises.Wishes[0], Owner);
        await SettleAsync();
        Owner.Machine.Hypervisors.Single().Guest.IsBusy = true;
        await WaitAsync(5);
        if (_plan.Kind == Kind.WholeVm)
        {
            await _users.GiveAsync(Command.Snapshot, _promises.Wishes[0], Owner);
            await WaitAsync(2);
        }

        if (_plan.Kind is Kind.Stopped or Kind.WholeVm)
        {
            await _users.GiveAsync(Command.Stop, _promises.Wishes[0], Owner);
            await SettleAsync();
        }
    }

    private Task WaitAsync(int seconds) => _scheduler.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task SettleAsync()
    {
        await WaitAsync(6);
        if (!await _scheduler.UntilAsync(() => _promises.Unsettled() is null, 420))
        {
            _scheduler.Fail(_promises.Unsettled()!);
        }
    }

    /// <param name="IsPowerCut">False is a crash of the daemon.</param>
    /// <param name="IsAtCommand">Whether the steps are commands for QEMU, and not changes of files.</param>
    private sealed record Plan(Kind Kind, bool IsPowerCut, bool IsAtCommand, int Step);
}
