using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Manifests;

namespace Kcore.Ctl.Restores;

/// <summary>Creates the backup schedules of a lost cluster.</summary>
/// <param name="node">Name of the serving node, which takes the place of the nodes of a schedule if the cluster has none of them.</param>
/// <param name="nodes">The names of all nodes.</param>
internal sealed class ScheduleReturn(Session session, RestoreNotes notes, string node, IReadOnlyCollection<string> nodes)
{
    /// <param name="isWanted">False only names the missing schedules. A cluster that tests a restore must not write to the directory of another one.</param>
    public void Create(StoredVm stored, bool isWanted)
    {
        ImmutableArray<CreateBackupRequest> was = [.. stored.Manifests.OfType<Manifest.Backup>().Select(b => b.Request)];
        ImmutableArray<string> present = was.IsEmpty ? [] : ObjectNames.Existing(session.Client, "backup");
        foreach (CreateBackupRequest schedule in was.Where(s => !present.Contains(s.Name)))
        {
            if ((isWanted ? TryCreate(schedule) : "only --all without --network and --stopped restores schedules") is { } obstacle)
            {
                notes.Warn($"backup schedule '{schedule.Name}' is not restored: {obstacle}; {BackupFolder.ManifestOf(stored.Backup)} has its settings");
            }
        }
    }

    /// <returns>Why the schedule cannot return. Null if it was created.</returns>
    private string? TryCreate(CreateBackupRequest schedule)
    {
        ImmutableArray<string> known = [.. (schedule.Nodes ?? []).Where(nodes.Contains)], used = known.IsEmpty ? [node] : known;
        if (used.Contains(node) && !Directory.Exists(schedule.To))
        {
            return $"node {node} has no directory {schedule.To}";
        }

        try
        {
            // An update accepts the names of VMs that are not restored yet.
            notes.Changed(session.Client.Post(Paths.With(Routes.Backups, "update", "true"), schedule with { Nodes = used }, Replies.Json.CreateBackupRequest));
        }
        catch (CommandFailure failure) when (failure.ExitCode is ExitCode.Usage or ExitCode.NotFound or ExitCode.Refused or ExitCode.PermissionDenied)
        {
            return failure.Problem.Message;
        }

        if (!used.SequenceEqual(schedule.Nodes ?? []))
        {
            notes.Warn($"backup schedule '{schedule.Name}' runs on {string.Join(", ", used)} instead of {string.Join(", ", schedule.Nodes ?? [])}");
        }

        return null;
    }
}
