using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Suggests the next best backup if a restore cannot use its own. For a schedule, the other schedules count too.</summary>
/// <param name="vm">The name that the user has typed.</param>
/// <param name="isNamed">Whether the user has named the backup.</param>
/// <param name="again">Returns the user's command with other options for the source.</param>
internal sealed class OtherBackups(TransferContext context, BackupOrigin origin, string vm, bool isNamed, Func<string, Remedy> again)
{
    public static OtherBackups For(TransferContext context, RestoreJob job, string vm) =>
        new(context, job.Origin, vm, job.Backup is not null, from => Remedy.Declare($"kctl restore vm {vm} {from}{job.Options()}"));

    /// <summary>Runs a step that fails if the directory is missing, or has no backups of the VM.</summary>
    /// <exception cref="ProblemException">The step has failed.</exception>
    public T Reach<T>(Func<T> step)
    {
        try
        {
            return step();
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Request && !isNamed)
        {
            // Another node of the same schedule may have what --from lacks on this host.
            if (Latest(schedule => schedule.Name != origin.Schedule, _ => true) is not (var name, var backup))
            {
                throw;
            }

            throw failure.With(Suggesting(failure.Problem, name, backup));
        }
    }

    /// <summary>Returns the failure for a damaged backup.</summary>
    /// <param name="problem">Has the remedy for the case that no backup is intact.</param>
    /// <param name="intact">The latest intact backup in the same place.</param>
    public ProblemException Instead(Problem problem, BackupPlace place, string damaged, string? intact)
    {
        // Only a restore finds damaged data. The suggestions lead back in time, so that two damaged backups do not name each other.
        DateTimeOffset? before = isNamed ? TimeOf(damaged) : null, after = TimeOf(intact);
        bool Fits(SingleBackup b) => b.File != damaged && !(b.Time >= before) && RankOf(b.Time).CompareTo(RankOf(after)) > 0;
        return new ProblemException(
            Latest(s => !IsOwn(s), Fits) is (var name, var backup)
                ? Suggesting(problem, name, backup)
                : intact is null ? problem : problem with { Remedy = again(place.SourceOf(intact)) });
    }

    private static DateTimeOffset? TimeOf(string? backup) =>
        backup is null || BackupFolder.TimeOf(backup) is null ? null : BackupFolder.MadeAt(backup);

    /// <summary>A failure of the search must not hide that of the restore.</summary>
    private static ImmutableArray<T> OrNone<T>(Func<Reply<ImmutableArray<T>>> list)
    {
        try
        {
            return list().Value;
        }
        catch (ProblemException)
        {
            return [];
        }
    }

    private Problem Suggesting(Problem problem, string schedule, SingleBackup backup) => problem with
    {
        Details = [.. problem.Details.OrEmpty(), $"of all schedules, '{schedule}' has the next best backup: {backup.Name}"],
        Remedy = again($"--schedule {schedule} --backup {backup.Name}"),
    };

    private (bool, DateTimeOffset?) RankOf(DateTimeOffset? date) => ClockSkew.Rank(date, context.Time.GetUtcNow());

    private bool IsOwn(BackupSummary schedule) =>
        origin.Schedule is { } name ? schedule.Name == name : schedule.Spec.To == origin.From.TrimEnd('/');

    private (string Schedule, SingleBackup Backup)? Latest(Func<BackupSummary, bool> isAsked, Func<SingleBackup, bool> fits)
    {
        ImmutableArray<BackupSummary> schedules = OrNone(context.Client.ListSchedules);
        return !schedules.Any(IsOwn) ? null : (
            from schedule in schedules
            where isAsked(schedule) && schedule.Vms.OrEmpty().Any(series => series.Vm == vm && series.Latest is not null)
            let backup = OrNone(() => context.Client.ListBackups(schedule.Name, vm)).LastOrDefault(b => b.Damage is null && fits(b))
            where backup is not null
            orderby RankOf(backup.Time) descending
            select ((string, SingleBackup)?)(schedule.Name, backup)).FirstOrDefault();
    }
}
