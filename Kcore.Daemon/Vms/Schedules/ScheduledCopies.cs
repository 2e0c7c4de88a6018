using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Clocks;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Copies the backups of a schedule to its repository, and publishes the result.</summary>
internal sealed class ScheduledCopies(
    LocalNode self, CatalogHub catalog, BackupSchedules schedules, TransferWorkers workers, EventLog events, CheckedClock clock,
    TimeProvider time)
{
    /// <exception cref="RefusedException">The other site lacks a backup, or the schedule was deleted.</exception>
    public async Task RunAsync(string name, DaemonTask task, CancellationToken token)
    {
        ScheduleState state = schedules.StateOf(name);
        (BackupSchedule schedule, ImmutableArray<VmBackupState> due) = (state.Schedule, Due(state));
        if (due.IsEmpty)
        {
            return;
        }

        // A failure counts from the beginning, so that a change of the schedule during the attempt causes another one.
        DateTimeOffset begun = time.GetUtcNow();
        Dictionary<string, string?> failures = await CopyAsync(schedule, due, task, token);
        foreach (string warning in task.Warnings)
        {
            events.Add(EventTypes.BackupCopyWarning, $"schedule '{name}': {warning}", self.Id.ToString(), name);
        }

        if (task.Warnings.FirstOrDefault() is { } text)
        {
            // The warning is about the whole copy, so the fact of any VM can carry it.
            BackupFact Warned(BackupFact fact) => fact with { CopyWarned = time.GetUtcNow(), CopyWarning = FactText.Shortened(text) };
            await schedules.UpdateAsync(name, [new VmIdentity(due[0].Vm, due[0].Instance)], Warned, token);
        }

        await RecordAsync(schedule, due, failures, begun, token);
        if (failures.Values.OfType<string>().ToArray() is [var first, ..] failed)
        {
            string message = $"the backups of {failed.Length} of {due.Length} VMs were not copied to {schedule.Spec.CopyTo}: {first}";
            events.Add(EventTypes.BackupCopyFailed, $"schedule '{name}': {message}", self.Id.ToString(), name);
            throw Errors.Precondition(message, Remedy.ShowSchedule(name));
        }

        events.Add(
            EventTypes.BackupCopied, $"schedule '{name}': the backups of {due.Length} VMs were copied to {schedule.Spec.CopyTo}",
            self.Id.ToString(), name);
    }

    /// <summary>Records that a user has cancelled the copy. It begins again after <see cref="ScheduleState.Retry"/>.</summary>
    public Task PostponeAsync(string name, CancellationToken token)
    {
        ScheduleState state = schedules.StateOf(name);
        return RecordAsync(state.Schedule, Due(state), Same(Due(state), "a user has cancelled the offsite copy"), time.GetUtcNow(), token);
    }

    private static Dictionary<string, string?> Same(ImmutableArray<VmBackupState> vms, string failure) =>
        vms.ToDictionary(vm => vm.Vm, string? (_) => failure, StringComparer.Ordinal);

    /// <summary>Leaves out the address, because a fact has little space.</summary>
    private static string TextOf(Problem problem, BackupSchedule schedule) =>
        string.Join("; ", problem.Details.Prepend(problem.Message.Replace($"repository {schedule.Spec.CopyTo}", "repository", StringComparison.Ordinal)));

    private ImmutableArray<VmBackupState> Due(ScheduleState state) => state.Vms.RemoveAll(vm => vm.Copy.Node != self.Name);

    /// <returns>For each VM, why it was not copied, or null.</returns>
    private async Task<Dictionary<string, string?>> CopyAsync(
        BackupSchedule schedule, ImmutableArray<VmBackupState> due, DaemonTask task, CancellationToken token)
    {
        if (BackupSchedule.SecretOf(catalog.Current.Current.View, schedule.Name) is not { } secret)
        {
            return Same(due, $"the schedule has no password; kctl set schedule {schedule.Name} --password-file FILE stores it");
        }

        var repository = new ResticRepository(schedule.Spec.CopyTo!, secret);
        var job = new CopyJob(schedule.Spec.To!, [.. due.Select(vm => new VmIdentity(vm.Vm, vm.Instance))], repository)
        {
            KeepDays = schedule.Spec.CopyKeepDays + clock.DaysAhead,
            Series = schedule.Name,
            Checks = schedule.Spec.Check == true,
            Continues = due.Any(vm => vm.Copy.Copied is not null),
            Latest = due.ToImmutableDictionary(vm => vm.Vm, vm => vm.Latest!.Made!.Value, StringComparer.Ordinal),
        };
        try
        {
            ImmutableArray<CopiedVm> copies = (await workers.RunAsync(new WorkerOrder { Copy = job }, JobGrant.OfDaemon, task, token)).Copies!.Value;
            return copies.ToDictionary(copy => copy.Vm, FailureOf, StringComparer.Ordinal);
        }
        catch (RefusedException e)
        {
            return Same(due, TextOf(e.Problem, schedule));
        }

        string? FailureOf(CopiedVm copy) => copy.Problem is { } problem ? TextOf(problem, schedule) : null;
    }

    private Task RecordAsync(
        BackupSchedule schedule, ImmutableArray<VmBackupState> due, Dictionary<string, string?> failures, DateTimeOffset at, CancellationToken token)
    {
        var made = due.ToDictionary(vm => vm.Vm, vm => vm.Latest!.Made, StringComparer.Ordinal);
        return schedules.UpdateAsync(schedule.Name, due.Select(vm => new VmIdentity(vm.Vm, vm.Instance)), Change, token);

        BackupFact Change(BackupFact fact) => fact with
        {
            Repository = schedule.Repository,
            Copied = failures[fact.Vm] is null ? made[fact.Vm] : fact.Repository == schedule.Repository ? fact.Copied : null,
            CopyFailed = failures[fact.Vm] is null ? null : at,
            CopyFailure = FactText.Shortened(failures[fact.Vm]),
        };
    }
}
