using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Creates the backup schedules of a lost cluster.</summary>
/// <param name="node">Name of the serving node, which takes the place of the nodes of a schedule if the cluster has none of them.</param>
/// <param name="nodes">The names of all nodes.</param>
/// <param name="origin">From where the VMs are restored. A schedule that uses this share or repository gets its password.</param>
internal sealed class ScheduleReturn(
    TransferContext context, ReceiptWarnings notes, string node, IReadOnlyCollection<string> nodes, BackupOrigin origin)
{
    /// <param name="isWanted">False only names the missing schedules. A cluster that tests a restore must not write to the directory of another one.</param>
    public void Create(StoredVm stored, bool isWanted)
    {
        ImmutableArray<CreateBackupRequest> was = [.. stored.Manifests.OfType<Manifest.Backup>().Select(b => b.Request)];
        HashSet<string> present = was.IsEmpty ? [] : [.. context.Client.ListSchedules().Value.Select(s => s.Name)];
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
        string? secret = schedule.CopyTo is not null && schedule.CopyTo == origin.Repository?.Address ? origin.Repository.Secret : null;
        ShareAddress? share = ShareAddress.Parse(schedule.To ?? "");
        schedule = schedule with { SharePassword = share?.Login == ShareAddress.Parse(origin.From)?.Login ? origin.SharePassword : null };
        try
        {
            // An update accepts the names of VMs that are not restored yet, and warns of them.
            notes.Changed(context.Client.CreateSchedule(schedule with { Nodes = used, CopySecret = secret }, update: true).Value with { Warnings = null });
        }
        catch (ProblemException failure) when (failure.IsRefusal || failure.Problem.Code == ErrorCode.PermissionDenied)
        {
            return failure.Problem.Message;
        }

        if (!used.SequenceEqual(schedule.Nodes ?? []))
        {
            notes.Warn($"backup schedule '{schedule.Name}' runs on {string.Join(", ", used)} instead of {string.Join(", ", schedule.Nodes ?? [])}");
        }

        if (share?.User is not null && schedule.SharePassword is null)
        {
            notes.Warn($"backup schedule '{schedule.Name}' needs the password of {share}: "
                + $"kctl set schedule {schedule.Name} {SharePassword.Flag} FILE");
        }

        if (share is null && used.Contains(node) && !Directory.Exists(schedule.To))
        {
            notes.Warn($"backup schedule '{schedule.Name}' fails until node {node} has the directory {schedule.To}; "
                + $"to choose another one: kctl set schedule {schedule.Name} --to DIRECTORY");
        }

        if (schedule.CopyTo is not null && secret is null)
        {
            notes.Warn($"backup schedule '{schedule.Name}' needs the password of {schedule.CopyTo}: kctl set schedule {schedule.Name} --password-file FILE");
        }

        return null;
    }
}
