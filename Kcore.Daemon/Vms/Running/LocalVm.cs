using System.Diagnostics.CodeAnalysis;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Running;

/// <summary>The present state of a VM of this node. The phases in <see cref="VmLoop"/> report it, and the API reads it.</summary>
/// <param name="first">The record when the daemon began with this VM. A renamed VM gets another object, so id and name never change.</param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close.")]
internal sealed partial class LocalVm(VmRecord first, VmTable table, LocalNode self, EventLog events, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(15);

    private readonly Published<object> _wakes = new(new object());

    private readonly SemaphoreSlim _stepping = new(1);

    private bool _isHeld;
    private DiskErrorMark? _diskMark;

    public VmRecord First => first;

    public Published<VmStatus> Status { get; } = new(new VmStatus(StateOf(first.Phase)) { Since = time.GetUtcNow() });

    /// <summary>The control connection to the hypervisor. Null unless the VM runs.</summary>
    public IVmMonitor? Monitor { get; private set; }

    /// <summary>Whether a command may have created or resized a disk, and could not store this in the record.</summary>
    public bool HasUnrecordedDisks { get; set; }

    /// <summary>Whether a move of a disk may have left files for <see cref="Disks.MovingDisks.Settle"/>.</summary>
    public bool HasMovingDisks { get; set; } = true;

    public DiskErrorMark DiskMark =>
        LazyInitializer.EnsureInitialized(ref _diskMark, () => new DiskErrorMark(error => Event(EventTypes.VmDiskFailed, $": {error}")));

    /// <summary>Freezes the file systems of the guest for backups and snapshots.</summary>
    /// <summary>Why the VM waits after a recovery of the Raft log, and commands for its disks are refused. Null if it does not.</summary>
    public string? RecoveryWait { get; set; }

    public GuestAgent Agent { get; } = new(time);

    /// <summary>Whether the guest is paused for a moment, and somebody else continues it.</summary>
    public bool IsHeld { get => Volatile.Read(ref _isHeld); private set => Volatile.Write(ref _isHeld, value); }

    /// <summary>The snapshot of the latest roll back, for its event. Null if the daemon has restarted since the request.</summary>
    public string? RollbackTarget { get; set; }

    /// <summary>Notes the end of a hypervisor, which begins the next step at once.</summary>
    public ProcessEnds Ends { get; } = new();

    /// <summary>Only the present step may use this. The next step begins when something changes that it has read.</summary>
    public Watch Watch { get; } = new(time);

    /// <summary>Begins the next step at once, because the caller has changed something that sends no notification.</summary>
    public void Wake() => _wakes.Replace(new object());

    /// <summary>Performs one step after the other until the record of the VM is gone. Repeats a failed step with growing pauses.</summary>
    /// <param name="step">Receives the current record. Returns how long to wait, unless the record changes or the hypervisor ends.</param>
    public async Task RunAsync(Func<VmRecord, Task<TimeSpan>> step, CancellationToken token)
    {
        Watch read = Watch;
        var pause = new Backoff(FirstPause, LongestPause, new Random((int)(first.Id & int.MaxValue)));
        while (Find(read.Read(table.Current, Find)) is { } record)
        {
            read.Read(Ends.Last);
            read.Read(_wakes);
            try
            {
                using Turn turn = await Turn.TakeAsync(_stepping, token);

                // A command may have changed the record during the wait.
                read.Within(ReferenceEquals(Find(table.Current.Current), record) ? await step(record) : TimeSpan.Zero);
                pause.Reset();
            }
            catch (Exception e) when (e is LateAnswerException or TimeoutException && !token.IsCancellationRequested)
            {
                // A time-out says nothing about the VM, so its state stays.
                Report(s => s with { Reason = e is LateAnswerException ? e.Message : "this host is slow: the hypervisor did not react in time" });
                read.Within(pause.Next());
            }
            catch (Exception e) when (!token.IsCancellationRequested)
            {
                // Also after a bug, the other VMs and the networks of this node need the daemon, and the VM can be deleted.
                Fail(e);
                read.Within(pause.Next());
            }

            await read.ChangedAsync(token);
        }
    }

    /// <summary>Performs short work of a command while no step runs, so that the guest is neither started nor continued.</summary>
    public async Task BetweenStepsAsync(Func<Task> work, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_stepping, token);
        Wake();
        await work();
    }

    /// <summary>Performs a step during which the guest is paused. Nobody else continues it meanwhile.</summary>
    public async Task HoldAsync(Func<Task> step)
    {
        IsHeld = true;
        try
        {
            await step();
        }
        finally
        {
            IsHeld = false;
            Wake();
        }
    }

    /// <summary>Performs work that a user can cancel, for example by deleting the VM. It ends as soon as the record does not meet the condition any more.</summary>
    /// <returns>False if the work was cancelled.</returns>
    public async Task<bool> WhileAsync(Func<VmRecord, bool> condition, Func<CancellationToken, Task> work, CancellationToken token)
    {
        using CancellationTokenSource unwanted = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task<VmSet> cancelled = table.Current.WhenAsync(s => Find(s) is not { } record || !condition(record), unwanted.Token);
        Task working = work(unwanted.Token);
        await Task.WhenAny(cancelled, working);
        await unwanted.CancelAsync();
        try
        {
            await working;
            return true;
        }
        catch (OperationCanceledException) when (cancelled.IsCompletedSuccessfully)
        {
            return false;
        }
    }

    /// <summary>Waits for a status, and reports the progress until then.</summary>
    public async Task<VmStatus> FollowAsync(Func<VmStatus, bool> isDone, Func<VmProgress, Task> report, CancellationToken token)
    {
        var read = new Watch(time);
        while (true)
        {
            VmStatus status = read.Read(Status);
            if (isDone(status))
            {
                return status;
            }

            await report(new VmProgress { State = status.State.ToString(), Progress = status.Progress });
            await read.ChangedAsync(token);
        }
    }

    /// <summary>Waits for a change of the VM on behalf of a user.</summary>
    /// <exception cref="RefusedException">Unavailable: the time is over, and the change goes on.</exception>
    public async Task<T> WithinAsync<T>(Func<CancellationToken, Task<T>> wait, TimeSpan timeout, CancellationToken token)
    {
        using var limit = new TimeLimit(timeout, time, token);
        try
        {
            return await wait(limit.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw Errors.Unavailable(
                $"VM '{first.Name}' is still {Status.Current.State} after {timeout.TotalSeconds:0} s; it goes on by itself",
                Remedy.ShowVm(first.Name), Status.Current.Reason is { } reason ? [reason] : []);
        }
    }

    /// <summary>Returns the control connection, and opens it if there is none or it has ended.</summary>
    /// <param name="prepare">Runs on a new connection before <see cref="Monitor"/> shows it to others.</param>
    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    public async Task<IVmMonitor> ConnectAsync(HypervisorKind kind, VmFiles files, CancellationToken token, Func<IVmMonitor, Task>? prepare = null)
    {
        if (Monitor is { Ended.IsCompleted: false } known)
        {
            return known;
        }

        await CloseMonitorAsync();
        IVmMonitor monitor = await VmMonitors.ConnectAsync(kind, files.Control, time, token);
        if (monitor is QmpMonitor qemu)
        {
            qemu.RequestFailed = request => DiskMark.Note(Record, request);
        }

        try
        {
            await (prepare?.Invoke(monitor) ?? Task.CompletedTask);
            return Monitor = monitor;
        }
        catch
        {
            await monitor.DisposeAsync();
            throw;
        }
    }

    /// <inheritdoc cref="ConnectAsync"/>
    public async Task<QmpMonitor> ConnectQemuAsync(VmFiles files, CancellationToken token) =>
        (QmpMonitor)await ConnectAsync(HypervisorKind.QemuKvm, files, token);

    /// <summary>Closes the control connection. <see cref="VmSupervision"/> opens its own one, together with the console.</summary>
    public async Task CloseMonitorAsync()
    {
        if (Monitor is { } monitor)
        {
            Monitor = null;
            await monitor.DisposeAsync();
        }
    }

    /// <summary>The present record, or the first one if the VM is gone.</summary>
    public VmRecord Record => Find(table.Current.Current) ?? first;

    /// <summary>Publishes a change of the status.</summary>
    public void Report(Func<VmStatus, VmStatus> change)
    {
        VmStatus before = Status.Current, status = change(before);
        status = status with { Since = status.State == before.State ? before.Since : time.GetUtcNow() };
        if (status != before)
        {
            Status.Replace(status);
        }
    }

    /// <param name="type">The type of the event.</param>
    /// <param name="what">The text after the name of the VM.</param>
    public void Event(EventType type, string what, params ReadOnlySpan<(string Key, string Value)> details) =>
        events.Add(type, $"VM {first.Name}{what}", self.Id.ToString(), null, [("vm", first.Name), .. details]);

    /// <summary>Whether neither the host nor the request explains a failure, so that the log needs its stack trace.</summary>
    public static bool IsBug(Exception e) =>
        e is not (IOException or UnauthorizedAccessException or StorageException or VmStartException or RefusedException);

    private VmRecord? Find(VmSet set) => set.Records.GetValueOrDefault(first.Name) is { } record && record.Id == first.Id ? record : null;

    private void Fail(Exception e)
    {
        if (IsBug(e))
        {
            Log.Unexpected(logger, first.Name, e);
        }

        string reason = e is RefusedException { Problem.Remedy: { } next } ? $"{e.Message} ({next})" : e.Message;
        if (Status.Current.Reason != reason)
        {
            Log.Failed(logger, first.Name, reason);
            Event(EventTypes.VmFailed, $": {reason}");
        }

        Report(s => s with { State = VmState.Failed, Reason = reason });
    }

    private static VmState StateOf(VmPhase phase) => phase switch
    {
        VmPhase.Ready => VmState.Starting,
        VmPhase.Leaving or VmPhase.Arriving or VmPhase.Standby => VmState.Moving,
        VmPhase.RollingBack => VmState.Stopping,
        VmPhase.Renaming or VmPhase.Relocating => VmState.Stopped,
        _ => VmState.Creating,
    };

    private static partial class Log
    {
        [LoggerMessage(7001, LogLevel.Warning, "VM {Vm}: {Cause}")]
        public static partial void Failed(ILogger logger, string vm, string cause);

        [LoggerMessage(7003, LogLevel.Error, "VM {Vm} cannot be processed")]
        public static partial void Unexpected(ILogger logger, string vm, Exception cause);
    }
}
