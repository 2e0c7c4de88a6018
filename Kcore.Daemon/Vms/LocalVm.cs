using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Storage;
using Kcore.Daemon.Storage.Events;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Moves;
using Kcore.Daemon.Vms.Networking;
using Kcore.Daemon.Vms.Starting;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms;

/// <summary>The present state of a VM of this node. The phases in <see cref="VmLoop"/> report it, and the API reads it.</summary>
/// <param name="first">The record when the daemon began with this VM. Its id and its name never change.</param>
internal sealed partial class LocalVm(VmRecord first, VmTable table, LocalNode self, EventLog events, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(15);

    private bool _isHeld;

    public VmRecord First => first;

    public Published<VmStatus> Status { get; } = new(new VmStatus(StateOf(first.Phase)) { Since = time.GetUtcNow() });

    /// <summary>The control connection to the hypervisor. Null unless the VM runs.</summary>
    public IVmMonitor? Monitor { get; set; }

    /// <summary>Freezes the file systems of the guest for backups and snapshots.</summary>
    public GuestAgent Agent { get; } = new(time);

    /// <summary>Whether the guest is paused for a moment, and somebody else continues it.</summary>
    public bool IsHeld { get => Volatile.Read(ref _isHeld); private set => Volatile.Write(ref _isHeld, value); }

    /// <summary>Notes the end of a hypervisor, which begins the next step at once.</summary>
    public ProcessEnds Ends { get; } = new();

    /// <summary>Performs one step after the other until the record of the VM is gone. Repeats a failed step with growing pauses.</summary>
    /// <param name="step">Receives the current record. Returns how long to wait, unless the record changes or the hypervisor ends.</param>
    public async Task RunAsync(Func<VmRecord, Task<TimeSpan>> step, CancellationToken token)
    {
        var read = new Watch(time);
        var pause = new Backoff(FirstPause, LongestPause, new Random(first.Id.GetHashCode()));
        while (Find(read.Read(table.Current)) is { } record)
        {
            read.Read(Ends.Last);
            try
            {
                read.Within(await step(record));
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

    /// <summary>Closes the control connection. <see cref="Running.VmSupervision"/> opens its own one, together with the console.</summary>
    public async Task CloseMonitorAsync()
    {
        if (Monitor is { } monitor)
        {
            Monitor = null;
            await monitor.DisposeAsync();
        }
    }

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
    public void Event(string type, string what) => events.Add(type, $"VM {first.Name}{what}", self.Id.ToString(), null, ("vm", first.Name));

    private VmRecord? Find(VmSet set) => set.Find(first.Name) is { } record && record.Id == first.Id ? record : null;

    private void Fail(Exception e)
    {
        if (e is not (IOException or UnauthorizedAccessException or StorageException or VmStartException or RefusedException))
        {
            Log.Unexpected(logger, first.Name, e);
        }

        string reason = e is RefusedException { Problem.Next: { } next } ? $"{e.Message} ({next})" : e.Message;
        if (Status.Current.Reason != reason)
        {
            Log.Failed(logger, first.Name, reason);
            Event("VmFailed", $": {reason}");
        }

        Report(s => s with { State = VmState.Failed, Reason = reason });
    }

    private static VmState StateOf(VmPhase phase) => phase switch
    {
        VmPhase.Ready => VmState.Starting,
        VmPhase.Leaving or VmPhase.Arriving or VmPhase.Standby => VmState.Moving,
        VmPhase.RollingBack => VmState.Stopping,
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

/// <summary>The observed state of a VM, in addition to its record. Never stored.</summary>
internal sealed record VmStatus(VmState State, string? Reason = null)
{
    /// <summary>When the VM reached this state.</summary>
    public DateTimeOffset Since { get; init; }

    public TransferProgress? Progress { get; init; }

    /// <summary>
    /// The record for which the files of the next start were written. Null after a start of the daemon, because a new version may write them differently.
    /// </summary>
    public VmRecord? Prepared { get; init; }

    /// <summary>Why the files for the next start cannot be written. The present state of the VM is not affected.</summary>
    public string? NextStartProblem { get; init; }

    /// <summary>Why the creation was refused. The record of the VM is being deleted.</summary>
    public Problem? Refusal { get; init; }

    /// <summary>Why the current move is being undone.</summary>
    public Problem? MoveProblem { get; init; }

    /// <summary>What the user should know after the current move.</summary>
    public ImmutableArray<string> MoveWarnings { get; init; } = [];

    /// <summary>The answer of the node that has taken the VM over.</summary>
    public VmReceipt? MoveReceipt { get; init; }

    /// <summary>The result of the last move.</summary>
    public VmMoveEnd? MoveEnd { get; init; }

    /// <summary>Number of automatic restarts since the last start that a user requested.</summary>
    public int Restarts { get; init; }

    /// <summary>The hypervisor. Null if none runs.</summary>
    public RunningProcess? Process { get; init; }

    /// <summary>What the guest has of the further disks. Null until it was checked.</summary>
    public DiskReadings? Disks { get; init; }

    /// <summary>What the guest has of the NICs. Null until it was checked.</summary>
    public NicReadings? Nics { get; init; }

    /// <summary>What the guest got when it started. Null if none runs.</summary>
    public VmSize? Size { get; init; }

    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>Name and version of the hypervisor, such as <c>QEMU 7.2.22</c>. Null until it has answered for the first time.</summary>
    public string? HypervisorVersion { get; init; }

    /// <summary>Returns the size of the running guest if it differs from that of the next start, and otherwise null.</summary>
    public VmSize? SizeUntilRestart(VmRecord vm) => Size != new VmSize(vm.Cpus, vm.MemoryBytes >> 20 << 20) ? Size : null;
}
