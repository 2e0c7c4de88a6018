using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Says where the backups of a schedule are, if this host lacks its directory. The directory may have been lost with another host.</summary>
internal static class ScheduleHint
{
    /// <exception cref="ProblemException">The step has failed.</exception>
    public static T Around<T>(TransferContext context, RestoreJob job, Func<T> step)
    {
        try
        {
            return step();
        }
        catch (ProblemException failure) when (job.Origin.Repository is null && failure.Problem.Code is ErrorCode.InvalidArgument or ErrorCode.NotFound)
        {
            throw failure.With(failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), .. Of(context, job)] });
        }
    }

    private static IEnumerable<string> Of(TransferContext context, RestoreJob job)
    {
        string directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(job.Origin.From));
        if (SchedulesOf(context, directory).MaxBy(schedule => schedule.LastCopy) is not { Spec: var spec })
        {
            yield break;
        }

        yield return $"schedule '{spec.Name}' writes to this directory on {string.Join(", ", spec.Nodes ?? [])}; if it is a share, mount it on this host";
        if (spec.CopyTo is { } repository)
        {
            string vms = job.IsAll ? "--all" : string.Join(' ', job.Vms.Select(ShellWord.Of));
            yield return $"or use the offsite copy: kctl restore vm {vms} --from {ShellWord.Of(repository)} --password-file FILE{job.Options()}";
        }
    }

    /// <returns>None if the directory has backups, or if the schedules cannot be read.</returns>
    private static BackupSummary[] SchedulesOf(TransferContext context, string directory)
    {
        try
        {
            return File.Exists(directory) || (Directory.Exists(directory) && BackupDirectory.Folders(directory).Length > 0)
                ? []
                : [.. context.Client.ListSchedules().Value.Where(schedule => schedule.Spec.To == directory)];
        }
        catch (Exception e) when (e is ProblemException or IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
