using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Running;

/// <summary>Starts, stops and observes the hypervisor of one VM.</summary>
internal sealed partial class VmSupervision(
    LocalVm local, VmTable table,
    VmJobs jobs, VmDirectories directories, VmBuilder builder, VmRunner runner, VmNics nics, NicAddresses addresses, ConsoleHub consoles,
    IRunPermit protection, GuestPing ping, HomeNamespace home, HostDevices hostDevices, LocalNode self, TimeProvider time, ILogger logger) : IAsyncDisposable
{
    private const long ComfortableSpace = 1L << 30;
    private const string NetworksPending = "its networks are not ready yet (kctl get nics)";

    private static readonly TimeSpan Soon = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan GuestInterval = TimeSpan.FromSeconds(2);

    /// <summary>Interval at which the state of the hypervisor is read even if no change was noticed.</summary>
    private static readonly TimeSpan FullInterval = TimeSpan.FromSeconds(30);

    /// <summary>How long a new hypervisor may take to open its control socket. On a loaded host this takes seconds.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);

    private readonly long _begun = time.GetTimestamp();
    private readonly StartBudget _budget = new();
    private readonly StartDelay _delay = new(local, ping, time);
    private readonly CrashWatch _crashes = new(local);
    private readonly ShortDiskWatch _shortDisks = new(local, directories, time);
    private readonly GuestDisks _disks = new(local, table, directories, time);
    private readonly GuestNics _nics = new(local, table, directories, nics, runner, time);
    private readonly GuestAddresses _addresses = new(local, table, directories, addresses, jobs, runner, time);
    private readonly GuestHostDevices _devices = new(local, table, hostDevices, directories, time);

    /// <summary>
    /// Null if an earlier daemon has left a start undone, and for a new VM, which must start even if it continues with the files of a guest that has
    /// powered itself off.
    /// </summary>
    private int? _startsSeen =
        local.First.Phase == VmPhase.Creating || DueStart.IsNoted(directories, local.First) ? null : local.First.Starts;
    private int _startsTold = local.First.Starts;
    private VmRun? _run;
    private TimeSpan _lookAt;
    private TimeSpan? _silentSince;
    private StopClock? _stopping;

    /// <summary>Whether the hypervisor has nothing left of interrupted backups. From then on, each backup removes its own parts.</summary>
    private bool _isCleared;

    /// <summary>Why the last hypervisor ended. Unknown if it gave no reason.</summary>
    private GuestEnd _lastEnd;

    /// <summary>Whether the status knows if there is a hypervisor.</summary>
    public bool HasLooked => _run is not null;

    private VmFiles Files => directories.Of(local.Record);

    private TimeSpan Now => time.GetElapsedTime(_begun);

    /// <summary>Performs the next step towards the desired state of the VM.</summary>
    /// <returns>Maximum time to wait before the next call.</returns>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, CancellationToken token)
    {
        SettleDisks(vm);
        local.DiskMark.Recall(vm, _labels);
        bool hasJob = HasJob(local.Watch.Read(jobs.Current, HasJob));
        VmRun run = await LookAsync(vm, token);
        if (protection.WhyGivenUp(vm, local.Watch) is { } reason)
        {
            return await KeepOffAsync(vm, VmState.Stopped, reason, token);
        }

        _shortDisks.Look(vm);
        _startsSeen = run.Process is not null && vm.IsWanted ? vm.Starts : _startsSeen;
        bool isAsked = vm.Starts != _startsSeen;
        if (!isAsked)
        {
            DueStart.Clear(directories, vm.Name);
        }

        VmStep step = VmRules.Next(vm, run, isAsked);
        if (step != VmStep.Start)
        {
            _delay.Reset();
        }

        if (step != VmStep.Stop)
        {
            if (_stopping is { IsKilled: false } && run.Process is null)
            {
                local.Event(EventTypes.VmStopped, " was shut down on request");
            }

            _stopping = null;
        }

        if (run is { Process: null, IsStarting: false })
        {
            // Before a start, which may fail because one of these disks is lost.
            await _disks.TurnAsync(vm, process: null, token);
            await (IsPresent() ? _nics.TurnAsync(vm, process: null, token) : Task.CompletedTask);
            await (IsPresent() && run.End != VmEnd.Pending ? _devices.TurnAsync(vm, process: null, token) : Task.CompletedTask);

            // Unless a user has asked for this start, systemd may be starting the VM with the present seed at this moment.
            await _addresses.TurnAsync(vm, isOff: isAsked || !vm.IsWanted, token);
            if (!IsPresent())
            {
                // The VM may have other disks, NICs and devices now, and must start with them.
                return TimeSpan.Zero;
            }
        }

        if (await AvoidTwinAsync(vm, run, token) is { } wait)
        {
            return wait;
        }

        switch (step)
        {
            case VmStep.Start when protection.IsWaiting(vm):
                local.Report(s => s with { State = VmState.Starting, Reason = "it waits some seconds for the Raft log" });
                return GuestInterval;
            case VmStep.Start when !await _delay.IsOverAsync(vm.Spec.After, token):
                await RenewAsync(vm, token);
                return GuestInterval;
            case VmStep.Start:
                try
                {
                    await StartAsync(vm, token);
                }
                catch (VmStartException) when (protection.NewOwnerOf(vm) is { } owner)
                {
                    // This node has returned after a failover. It has already lost the NICs, and is about to give up the VM.
                    local.Report(s => s with { State = VmState.Starting, Reason = $"it has failed over to node {owner}" });
                }

                return Soon;
            case VmStep.Stop:
                await StopAsync(vm, run.Process!, token);
                return Soon;
            case VmStep.AcceptEnd:
                table.Change(vm, r => r.Starts == vm.Starts ? r with { IsWanted = false } : r);
                local.Event(EventTypes.VmStopped, VmEnds.OfGuest(Files, vm.Hypervisor));
                return TimeSpan.Zero;
            case VmStep.AcceptRestart:
                // Clear the old end first. Otherwise, it would cancel the requested start if the daemon restarts in between.
                VmEnds.Clear(Files);
                DueStart.Note(directories, vm.Name);
                local.Report(s => s with { State = VmState.Starting, Reason = null });
                table.Change(vm, r => r with { IsRestarting = false, Starts = r.Starts + 1 });
                return TimeSpan.Zero;
            default:
                await RestAsync(vm, run, token);
                await RenewAsync(vm, token);
                if (run.Process is { } process)
                {
                    _shortDisks.Follow(vm);
                    await _disks.TurnAsync(vm, process, token);
                    await _disks.ResizeAsync(vm, process, jobs, token);
                    await _nics.TurnAsync(vm, process, token);
                    await _addresses.TurnAsync(vm, isOff: false, token);
                    await _devices.TurnAsync(vm, process, token);
                }

                bool isAsking = local.Monitor is QmpMonitor guest && run is { Process.IsStopped: false, Since: { } since }
                    && await InstallerKeys.PressAsync(vm, Files.Disk, time.GetUtcNow() - since, guest, token);
                return run.IsStarting || run.End == VmEnd.Pending || isAsking ? Soon : !hasJob && IsIdle(vm, run) ? FullInterval : GuestInterval;
        }

        bool HasJob(ImmutableList<RunningJob> all) => all.Exists(job => job.Vm == vm.Name);

        bool IsPresent() => ReferenceEquals(table.Current.Current.Find(vm.Name), vm);
    }

    /// <summary>Puts a hypervisor that an earlier daemon has started into the status, without a change of the state.</summary>
    public async Task<TimeSpan> FindAsync(VmRecord vm, CancellationToken token)
    {
        await LookAsync(vm, token);
        return TimeSpan.Zero;
    }

    /// <summary>Ends the hypervisor, then removes everything that belongs to the VM. The record is deleted last.</summary>
    /// <returns>Maximum time to wait before the next call.</returns>
    public async Task<TimeSpan> DeleteAsync(VmRecord vm, CancellationToken token)
    {
        local.Report(s => s with { State = VmState.Deleting, Progress = null });

        // The user has confirmed the deletion of a running VM.
        await runner.KillAsync(vm, Files, token);
        await ForgetAsync();
        await runner.RemoveAsync(vm, table.Current.Current.Records.Values, token);
        _devices.ReturnAll(vm);
        await builder.RemoveAsync(vm, token);
        table.Remove(vm);
        if (local.Status.Current.Refusal is null)
        {
            local.Event(EventTypes.VmDeleted, " was deleted");
        }

        return TimeSpan.Zero;
    }

    public async ValueTask DisposeAsync()
    {
        await local.Agent.ForgetAsync();
        await CloseAsync();
    }

    private void SettleDisks(VmRecord vm)
    {
        try
        {
            local.HasMovingDisks = local.HasMovingDisks && !new MovingDisks(directories).Settle(vm);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // A drive has failed. The next turn tries again.
        }
    }

    /// <summary>Whether nothing is left to do or to retry, so that only an event of the hypervisor or a command needs another turn.</summary>
    private bool IsIdle(VmRecord vm, VmRun run) => local is { Monitor: QmpMonitor, IsHeld: false, Agent.IsThawed: true }
        && local.Status.Current is { State: VmState.Running, Reason: null, Disks: null or { Waiting.IsEmpty: true }, Nics.Waiting.IsEmpty: true } status
        && vm.Equals(status.Prepared) && _disks.IsSized(vm, run.Process) && !vm.Devices.Any(d => d.IsUsb);

    private async Task<VmRun> LookAsync(VmRecord vm, CancellationToken token)
    {
        if (_run is { Process.IsAlive: true } known && Now < _lookAt && _stopping is null)
        {
            return known;
        }

        VmRun? before = _run;
        VmRun run = await runner.LookAsync(vm, Files, token, _lastEnd);
        if (run.Process is null && before?.Process is { IsAlive: false } && local.Monitor is { } monitor)
        {
            // The last message of the hypervisor says why it has ended, and may not have been read yet.
            await TimeLimit.TryAsync(monitor.Ended.WaitAsync, VmMonitors.Timeout, time, token);
            await CloseAsync();
            run = await runner.LookAsync(vm, Files, token, _lastEnd);
        }

        if (run is { Process: null, End: VmEnd.Unknown or VmEnd.Failed } && !runner.Restarts && _budget.IsSpent(Now))
        {
            // Without systemd, the daemon limits the automatic restarts.
            run = run with { End = VmEnd.GivenUp };
        }

        (_run, _lookAt) = (run, Now + FullInterval);
        _crashes.Look(vm, before, run, _stopping is null && !jobs.Has(vm.Name, Job.Failover) ? _lastEnd : GuestEnd.Stopped);
        if (run.Process is null && before?.Process is not null && vm.Protection is not null)
        {
            // Before the VM is reported as stopped, because a user may change its disks by hand from then on.
            bool isExact = _lastEnd == GuestEnd.PoweredOff && _stopping is not { IsKilled: true };
            SortedDictionary<string, string> stamps = DiskStamp.Of(_store.Of(vm.Replicated()).Reachable.Where(d => d.Exists), isExact);
            local.Report(s => s with { StampsAtEnd = stamps });
        }

        if (run.Process is { } process && process != before?.Process)
        {
            _ = local.Ends.Watch(process);
            _isCleared = false;
            if (before is null)
            {
                // The VM was already running when the daemon started, or moved here while it ran, so update its status without an event.
                VmSize? size = GuestSize.Of(process.CommandLine() ?? []);
                local.Report(s => s with
                {
                    State = vm.Phase == VmPhase.Ready ? VmState.Running : s.State,
                    Process = process,
                    StartedAt = run.BootedAt(vm),
                    Size = size,
                });
            }
        }

        return run;
    }

    private async Task StartAsync(VmRecord vm, CancellationToken token)
    {
        if (vm.Starts != _startsTold)
        {
            // Clear the reason of an earlier failure, because the user who requested this start waits for its outcome.
            _startsTold = vm.Starts;
            local.Report(s => s with { State = VmState.Starting, Reason = null });
        }

        if (vm.Starts != _startsSeen || !Host.Files.Exists(Files.Start))
        {
            // This can replace the TAP devices. In all other cases, a booting host may be starting the VM with them at this moment.
            await nics.SetQueuesAsync(vm, _ => NicQueues.For(vm), token);
        }

        if (await PrepareAsync(vm, isStarting: true, token) is not { } start)
        {
            local.Report(s => s with { State = VmState.Starting, Reason = NetworksPending });
            return;
        }

        if ((start.Obstacle(home) ?? _devices.StartObstacle(vm)) is { } obstacle)
        {
            throw new VmStartException(obstacle);
        }

        if (vm.Starts != _startsSeen)
        {
            _startsSeen = vm.Starts;
            _budget.Reset();
        }

        _budget.Note(Now);
        await runner.StartAsync(vm, Files, start, token);
        _lastEnd = GuestEnd.Unknown;
        local.Report(s => s with { State = VmState.Starting, Reason = null, Progress = null });
    }

    /// <summary>Ends a VM that may run elsewhere. Its record may stay for long, so its files must prevent the next start.</summary>
    private async Task<TimeSpan> KeepOffAsync(VmRecord vm, VmState state, string reason, CancellationToken token)
    {
        if (VmRunner.IsStartable(Files))
        {
            await runner.HoldAsync(vm, Files, reason, token);
        }

        await runner.KillAsync(vm, Files, token);
        await ForgetAsync();

        // After a reset of the node, the socket of a killed hypervisor would be taken for a running one.
        OwnFiles.DeleteSockets(Files);
        local.Report(s => s with { State = state, Reason = reason, Process = null, Prepared = null });
        return GuestInterval;
    }

    private async Task StopAsync(VmRecord vm, RunningProcess process, CancellationToken token)
    {
        local.Report(s => s with { State = VmState.Stopping, Reason = null });
        TimeSpan timeout = vm.StopLimit;
        _stopping ??= new StopClock(Now);
        switch (_stopping.Next(Now, timeout))
        {
            case StopStep.PressPowerButton:
                await runner.StopAsync(vm, Files, asksAgent: timeout > TimeSpan.Zero, token);
                break;
            case StopStep.Kill:
                string cause = process.IsStopped ? "the guest was paused, and could not shut down within" : "the guest ignored the power button for";
                process.EndAtOnce();
                local.Event(
                    EventTypes.VmKilled,
                    timeout == TimeSpan.Zero ? " was killed on request" : $" was killed: {cause} {timeout.TotalSeconds:0} s");
                break;
        }
    }

    /// <returns>Null while a network device is missing.</returns>
    private async Task<VmStart?> PrepareAsync(VmRecord vm, bool isStarting, CancellationToken token)
    {
        VmStart? start = await builder.PrepareAsync(vm, local, isStarting, token);
        if (start is not null)
        {
            await runner.PrepareAsync(vm, Files, start, token);
            local.Report(s => s with { Prepared = vm, NextStartProblem = null });
        }

        return start;
    }

    /// <summary>
    /// Writes the files for the next start again after a change of the VM or of the daemon. A booting host, and systemd after a crash, start the VM without the
    /// daemon.
    /// </summary>
    private async Task RenewAsync(VmRecord vm, CancellationToken token)
    {
        if (vm.Equals(local.Status.Current.Prepared))
        {
            return;
        }

        try
        {
            await runner.RememberAsync(vm, token);
            await PrepareAsync(vm, isStarting: false, token);
        }
        catch (Exception e) when (!token.IsCancellationRequested)
        {
            if (local.Status.Current.NextStartProblem != e.Message)
            {
                Log.NotPrepared(logger, vm.Name, e.Message, LocalVm.IsBug(e) ? e : null);
                local.Report(s => s with { NextStartProblem = e.Message });
            }
        }
    }

    /// <summary>Publishes the status of a VM that needs no step.</summary>
    private async Task RestAsync(VmRecord vm, VmRun run, CancellationToken token)
    {
        VmStatus now =
            local.Status.Current with { Process = run.Process, StartedAt = run.BootedAt(vm), Restarts = run.Restarts, Progress = null };
        if (run.Process is null)
        {
            await ForgetAsync();
        }

        VmStatus next = (vm.IsWanted, run) switch
        {
            (_, { Process: not null }) => await AskAsync(vm, now, token),
            (false, _) => now with { State = VmState.Stopped, Reason = null },
            (_, { IsStarting: true }) => now with { State = VmState.Starting, Reason = run.LastWords },
            (_, { End: VmEnd.Pending }) => now with { State = VmState.Stopping, Reason = null },
            (_, { End: VmEnd.HostStopped }) => now with { State = VmState.Stopped, Reason = "its unit was stopped on the host" },
            _ => now with { State = VmState.Failed, Reason = run.LastWords ?? "the hypervisor ended unexpectedly" },
        };

        // Until the hypervisor has answered, the process of a unit may still be its launcher, which has other arguments.
        VmSize? size = run.Process?.CommandLine() is { } arguments ? GuestSize.Of(arguments) : null;
        local.Report(_ => next with { Size = size });
    }

    private static partial class Log
    {
        [LoggerMessage(7002, LogLevel.Warning, "VM {Vm}: what its next start needs cannot be renewed, so a reboot would start it as it was: {Cause}")]
        public static partial void NotPrepared(ILogger logger, string vm, string cause, Exception? bug);
    }
}
