using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tasks;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>
/// Begins the work of schedules for which this node is responsible (<see cref="ScheduleState"/>). Each schedule has tasks of its own, so a directory or a
/// repository that hangs holds up no other one.
/// </summary>
internal sealed class BackupLoop(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, BackupSchedules schedules, ScheduledBackups backups, ScheduledCopies copies, TaskBoard tasks,
    BackupSurveys surveys, TimeProvider time, ILogger logger)
    : Reconciler<BackupStep>("backups", time, logger)
{
    /// <summary>The time of day sends no notification.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(10);

    /// <summary>A copy waits for the end of the backups, but not for ever if one run follows the other.</summary>
    private static readonly TimeSpan CopyDelayMax = TimeSpan.FromHours(12);

    protected override int AtOnce => int.MaxValue;

    protected override IEnumerable<BackupStep> Plan(Watch read)
    {
        CatalogSnapshot now = read.Read(catalog.Current, s => (s.View.Settings, s.View.Backups, s.Gossip.Members));
        if (read.Read(cluster.State, s => s.Phase).Phase != ClusterPhase.Member || (now.View.Backups.IsEmpty && BackupSchedule.All(now.View).IsEmpty))
        {
            return [];
        }

        read.Within(PollInterval);
        ImmutableArray<ScheduleState> states = schedules.StatesOf(now);
        BackupStep[] steps = [.. states.SelectMany(state => StepsOf(state, now))];
        return schedules.Unneeded(now, states).Count == 0 ? steps : steps.Append(new BackupStep.Forget());
    }

    protected override object KeyOf(BackupStep step) => step switch
    {
        BackupStep.BackUp(var schedule) => (schedule.Name, typeof(BackupStep.BackUp)),
        BackupStep.Copy(var schedule) => (schedule.Name, typeof(BackupStep.Copy)),
        _ => step,
    };

    protected override async Task<StepFailure?> DoAsync(BackupStep step, CancellationToken token)
    {
        switch (step)
        {
            case BackupStep.BackUp({ Name: var name, Spec.To: var to } schedule):
                var run = new TaskPlan("backup", name, $"back up the VMs of schedule {name} to {to}", (task, t) => backups.RunAsync(name, task, t))
                {
                    IsRepeated = true,
                };
                if (await IsCancelledAsync(run, schedule, s => s.Spec.To, token))
                {
                    await backups.SkipAsync(name, token);
                }

                break;
            case BackupStep.Copy({ Name: var name, Spec.CopyTo: var to } schedule):
                var copy = new TaskPlan("offsite", name, $"copy the backups of schedule {name} to {to}", (task, t) => copies.RunAsync(name, task, t))
                {
                    IsRepeated = true,
                };
                if (await IsCancelledAsync(copy, schedule, s => (s.Spec.To, s.Spec.CopyTo), token))
                {
                    await copies.PostponeAsync(name, token);
                }

                break;
            case BackupStep.Survey(var name):
                await surveys.RunAsync(name, token);
                break;
            case BackupStep.Forget:
                await schedules.ForgetAsync(token);
                break;
        }

        return null;
    }

    private IEnumerable<BackupStep> StepsOf(ScheduleState state, CatalogSnapshot now)
    {
        BackupSchedule schedule = state.Schedule;
        bool isBackingUp = state.Vms.Any(vm => vm.Node == self.Name);
        if (isBackingUp)
        {
            yield return new BackupStep.BackUp(schedule);
        }

        if (state.Vms.Any(vm => vm.Copy.Node == self.Name && (!isBackingUp || Time.GetUtcNow() - vm.Copy.Missing > CopyDelayMax)))
        {
            yield return new BackupStep.Copy(schedule);
        }

        if (surveys.IsDue(state, now))
        {
            yield return new BackupStep.Survey(schedule.Name);
        }
    }

    /// <summary>Runs a task to its end. Ends it early if the schedule is deleted, leaves this node, or gets another place.</summary>
    /// <returns>Whether a user has cancelled the task.</returns>
    private async Task<bool> IsCancelledAsync<TPlace>(TaskPlan plan, BackupSchedule schedule, Func<BackupSchedule, TPlace> placeOf, CancellationToken token)
    {
        DaemonTask task = tasks.Start(plan);
        using var watching = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task changed = catalog.Current.WhenAsync(IsObsolete, watching.Token);
        await Task.WhenAny(task.EndedAsync(token), changed);
        await watching.CancelAsync();
        token.ThrowIfCancellationRequested();
        if (!changed.IsCompletedSuccessfully)
        {
            return task.IsCancelled;
        }

        await task.CancelAsync(token);
        return false;

        bool IsObsolete(CatalogSnapshot now) => BackupSchedule.Find(now.View, schedule.Name) is not { } present
            || !present.Nodes.Contains(self.Name) || !Equals(placeOf(present), placeOf(schedule));
    }
}

internal abstract record BackupStep
{
    private BackupStep()
    {
    }

    internal sealed record BackUp(BackupSchedule Schedule) : BackupStep;

    internal sealed record Copy(BackupSchedule Schedule) : BackupStep;

    /// <summary>Reads the directory.</summary>
    internal sealed record Survey(string Schedule) : BackupStep;

    /// <summary>Withdraws what this node has published about a schedule or a VM that is gone.</summary>
    internal sealed record Forget : BackupStep;
}
