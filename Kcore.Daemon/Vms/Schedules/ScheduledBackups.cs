using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Makes and checks the backups of a schedule, one VM after the other. A failure is published, so that another node takes over.</summary>
internal sealed class ScheduledBackups(
    LocalNode self, BackupSchedules schedules, TransferWorkers workers, EventLog events, CheckedClock clock, TimeProvider time)
{
    private static readonly TimeSpan BootTimeout = TimeSpan.FromMinutes(10);

    /// <summary>A backup by hand belongs to no series, so it neither merges others nor is merged. Users often request it for a broken guest.</summary>
    public static BackupJob JobOf(BackupSchedule schedule, VmBackupState vm)
    {
        CreateBackupRequest spec = schedule.Spec;
        var keep = new Retention(spec.KeepDaily ?? 0, spec.KeepWeekly ?? 0, spec.KeepMonthly ?? 0, spec.KeepLast ?? 0);
        return new BackupJob(spec.To!, [vm.Vm])
        {
            Limit = spec.Limit is { } rate ? TransferRate.Read(rate) : null,
            Series = vm.IsByHand ? null : schedule.Name,
            Keep = vm.IsByHand || keep == new Retention(0, 0, 0) ? null : keep with { Zone = spec.TimeZone },
            IsCopied = spec.CopyTo is not null,

            // A schedule with a check reads everything after each backup.
            Verifies = spec.Check != true,
        };
    }

    /// <summary>Returns the change of the published fact after a backup.</summary>
    /// <param name="failedCheck">The problem that the check of the schedule has found.</param>
    public static Func<BackupFact, BackupFact> Made(MadeBackup made, DateTimeOffset begun, DateTimeOffset ended, Problem? failedCheck)
    {
        string? warning = failedCheck is not null ? $"the backup was made, but its check has failed: {failedCheck.Message}"
            : made.Damaged is { } damaged ? $"the new backup is intact, but older ones are damaged: {damaged}"
            : made.NotMerged is { } notMerged ? $"older backups are not pruned yet: {notMerged}"
            : null;
        return fact => fact with
        {
            Made = begun,
            Bytes = made.Bytes,
            Count = made.Backups,
            TotalBytes = made.TotalBytes,
            Failed = warning is null ? null : ended,
            Failure = FactText.Shortened(warning),
            Remedy = RemedyOf(failedCheck),
            Action = ActionOf(failedCheck),
        };
    }

    public static Func<BackupFact, BackupFact> Failed(Problem problem, DateTimeOffset ended, string? host) => fact => fact with
    {
        Failed = ended,
        FailedOn = host,
        Failure = FactText.Shortened(problem.Message),
        Remedy = RemedyOf(problem),
        Action = ActionOf(problem),
    };

    /// <summary>Works until no backup of the schedule is due on this node. Each VM gets the settings that the schedule has at its turn.</summary>
    /// <exception cref="RefusedException">A VM has no new backup, or the schedule was deleted.</exception>
    public async Task RunAsync(string name, DaemonTask task, CancellationToken token)
    {
        HashSet<string> tried = [];
        List<string> failures = [];
        while (schedules.StateOf(name) is var state && Due(state).RemoveAll(vm => tried.Contains(vm.Vm)) is [var next, ..] due)
        {
            tried.Add(next.Vm);
            task.Keep(new VmProgress { State = $"backing up VM '{next.Vm}' ({tried.Count} of {tried.Count + due.Length - 1})" });
            try
            {
                await BackUpAsync(state.Schedule, next, task, token);
            }
            catch (RefusedException e)
            {
                // Each further VM would wait as long for a directory that hangs.
                ImmutableArray<VmBackupState> affected = e is StuckException ? due : [next];
                string? host = e is StuckException ? null : next.Host;
                await schedules.UpdateAsync(name, affected.Select(IdentityOf), Failed(e.Problem, time.GetUtcNow(), host), token);
                Event(EventTypes.VmBackupFailed, next.Vm, $"has no new backup of schedule '{name}': {e.Problem.Message}");
                failures.AddRange(affected.Select(vm => $"VM '{vm.Vm}': {e.Problem.Message}"));
                tried.UnionWith(affected.Select(vm => vm.Vm));
            }
        }

        if (failures.Count > 0)
        {
            throw Errors.Precondition(
                $"{failures.Count} of {tried.Count} VMs have no new backup", Remedy.ShowSchedule(name), [.. failures]);
        }
    }

    /// <summary>Records that a user does not want the backups that are due. Otherwise they would begin again at once.</summary>
    public Task SkipAsync(string name, CancellationToken token)
    {
        (DateTimeOffset now, ulong serial) = (time.GetUtcNow(), schedules.NextSerial);
        return schedules.UpdateAsync(
            name, Due(schedules.StateOf(name)).Select(IdentityOf), fact => fact with { Cancelled = now, CancelSerial = serial }, token);
    }

    private static VmIdentity IdentityOf(VmBackupState vm) => new(vm.Vm, vm.Instance);

    private static string? RemedyOf(Problem? problem) => problem?.Next is { Length: <= 120 } next ? next : null;

    private static string? ActionOf(Problem? problem) =>
        problem?.Remedy is { Operation: not null } remedy && RemedyOf(problem) is not null ? StoredRemedy.ActionOf(remedy) : null;

    private ImmutableArray<VmBackupState> Due(ScheduleState state) => state.Vms.RemoveAll(vm => vm.Node != self.Name);

    private async Task BackUpAsync(BackupSchedule schedule, VmBackupState vm, DaemonTask task, CancellationToken token)
    {
        (DateTimeOffset begun, ulong serial) = (time.GetUtcNow(), schedules.NextSerial);
        BackupJob job = JobOf(schedule, vm);
        job = clock.DaysAhead > 0 ? job with { Keep = job.Keep?.AfterLeap() } : job;
        MadeBackup made = (await workers.RunAsync(new WorkerOrder { Backup = job }, JobGrant.OfDaemon, task, token)).Backup!;
        VmIdentity identity = IdentityOf(vm);
        Problem? failedCheck = null;
        try
        {
            // The result is published after the check. If the daemon ends meanwhile, the next one repeats both, and so removes the temporary VM.
            if (schedule.Spec.Check == true)
            {
                task.Keep(new VmProgress { State = $"checking the backups of VM '{vm.Vm}'" });
                var check = new CheckJob(new BackupOrigin(schedule.Spec.To!), [identity]) { BootTimeout = schedule.Spec.Boot == true ? BootTimeout : null };
                await workers.RunAsync(new WorkerOrder { Check = check }, JobGrant.OfDaemon, task, token);
            }
        }
        catch (RefusedException e)
        {
            failedCheck = e.Problem;
        }

        Func<BackupFact, BackupFact> change = Made(made, begun, time.GetUtcNow(), failedCheck);
        await schedules.UpdateAsync(schedule.Name, [identity], fact => change(fact) with { MadeSerial = serial }, token);
        Event(EventTypes.VmBackedUp, vm.Vm, $"was backed up to {schedule.Spec.To}{Omissions.Clause(made.OmittedDisks)}");
    }

    private void Event(EventType type, string vm, string result) =>
        events.Add(type, $"VM {vm} {result}", self.Id.ToString(), null, ("vm", vm));
}
