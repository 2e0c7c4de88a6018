using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>One run of a <see cref="CopyJob"/>: copies each VM, reads a sample of the repository, and only then prunes.</summary>
internal sealed class CopyRun(TransferContext context, CopyJob job)
{
    /// <summary>The name of a backup has whole seconds.</summary>
    private static readonly TimeSpan Rounding = TimeSpan.FromSeconds(1);

    private readonly Restic _restic = new(context, job.Repository);
    private readonly List<CopyTags> _made = [], _expired = [];

    /// <inheritdoc cref="CopyJob.Run"/>
    public ImmutableArray<CopiedVm> Run()
    {
        KnownRepository known = Open();
        _restic.Unlock();
        ResticSnapshot[] snapshots = _restic.Snapshots();
        ImmutableArray<CopiedVm> copies = [.. job.Vms.Select(vm => TryCopy(vm, snapshots))];
        if (_made.Count == 0)
        {
            return copies;
        }

        if (job.Checks || _expired.Count > 0 || known.NeedsSample(context.Time.GetUtcNow()))
        {
            Sample(known);
        }

        try
        {
            if (job.KeepDays is not null)
            {
                _restic.Prune(_expired, _made);
            }
        }
        catch (ProblemException failure)
        {
            context.Report.Warn(failure.Problem.Message);
        }

        return copies;
    }

    private KnownRepository Open()
    {
        var known = KnownRepository.Of(job.Directory, job.Repository);
        string id = _restic.Open(
            creates: known.Ids is [] && !job.Continues,
            ifMissing: "it had copies before: mount its disk, or begin a new one with 'restic init' and the same password");
        if (known.Ids.Contains(id, StringComparer.Ordinal))
        {
            return known;
        }

        if (known.Ids is [.., var earlier])
        {
            context.Report.Warn($"{job.Repository} is another repository than before; the earlier copies are in repository {earlier}");
        }

        known = new KnownRepository([.. known.Ids, id]);
        known.Save(job.Directory, job.Repository, context.Report);
        return known;
    }

    /// <summary>Goes on to the next parts only after a success, so that a retry cannot miss the damage.</summary>
    private void Sample(KnownRepository known)
    {
        known = known.InRound(_restic.Bytes);
        known.Save(job.Directory, job.Repository, context.Report);
        DateTimeOffset now = context.Time.GetUtcNow();
        int due = known.PartsDue(now);
        foreach (int part in Enumerable.Range(known.Read + 1, due))
        {
            _restic.Check(part, known.Parts);
        }

        (known with { Read = known.Read + due, Sampled = now }).Save(job.Directory, job.Repository, context.Report);
    }

    private CopiedVm TryCopy(VmIdentity vm, ResticSnapshot[] snapshots)
    {
        try
        {
            return Copy(vm, snapshots);
        }
        catch (ProblemException failure)
        {
            return new CopiedVm(vm.Name, 0, failure.Problem);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string message = $"the backups of VM '{vm.Name}' cannot be read: {e.Message}";
            Remedy? look = Remedy.Run($"ls -l {job.Directory}").UnlessOnShare(job.Directory);
            return new CopiedVm(vm.Name, 0, new Problem(ErrorCode.Unavailable, message, [], look));
        }
    }

    private CopiedVm Copy(VmIdentity vm, ResticSnapshot[] snapshots)
    {
        string directory = job.Directory, name = BackupDirectory.FolderOf(directory, vm) ?? vm.Name;
        string folder = Path.Combine(directory, name);
        using BackupFiles? held = BackupFiles.ForReading(context, folder);
        string[] backups = [.. BackupFolder.All(directory, name).Values];
        if (backups is not [.., var latest]
            || BackupRecord.Of(latest) is var record && !vm.IsSameAs(vm with { Instance = record.Instance }))
        {
            throw ProblemException.Invalid(
                $"{directory} has no backup of VM '{vm.Name}'", Remedy.Run($"kctl backup list --from {ShareMount.WordsOf(directory)}"));
        }

        (DateTimeOffset now, DateTimeOffset made) = (context.Time.GetUtcNow(), BackupFolder.MadeAt(latest));
        if (made + Rounding < job.Latest?[vm.Name])
        {
            throw ProblemException.Invalid($"the directory lacks the latest backup of VM '{vm.Name}'");
        }

        var tags = CopyTags.Of(vm.Name, directory, new BackupSeries(record.Cluster, record.Instance, job.Series), made);
        tags = tags with { Order = CopyOrder.Next(snapshots, tags, now) };
        ResticSnapshot[] series = CopyOrder.NewestFirst(snapshots.Where(tags.Continues), now);
        ResticSnapshot[] expired = job.KeepDays is { } days ? CopyOrder.Expired(series, days, now) : [];

        // A copy is given up only for a backup whose data was read.
        var known = new BackupDamage(heedsNotes: true);
        if ((expired is [] ? known.OfBackup(latest) : BackupContent.Check(context, latest, known)) is { } damage)
        {
            throw ProblemException.Invalid(
                $"the latest backup of VM '{vm.Name}' is damaged: {damage}",
                Remedy.Run($"kctl backup vm {vm.Name} --to {ShareMount.WordsOf(directory)}"));
        }

        long bytes = new DirectoryInfo(folder).EnumerateFiles("*.qcow2", SearchOption.AllDirectories).Sum(disk => disk.Length);
        (ResticSnapshot saved, long added) = _restic.Save(folder, vm, tags, bytes);
        StoredCopy[] copies = _restic.Contents([saved, .. series.Take(1).Union(expired)]);
        RefuseIncomplete(copies[0], folder, backups);
        _expired.AddRange(expired.Except(WithLostBackups(copies[1..], folder)).Select(snapshot => CopyTags.Of(snapshot)!));
        _made.Add(tags);
        context.Report.Note($"copied the backups of VM '{vm.Name}' to {job.Repository} ({ByteSize.Text(added)} new)");
        return new CopiedVm(vm.Name, added, null);
    }

    private void RefuseIncomplete(StoredCopy copy, string folder, string[] backups)
    {
        IEnumerable<string> files = backups.SelectMany(backup => BackupFolder.DisksOf(backup).Append(BackupFolder.ManifestOf(backup)));
        bool IsSaved(string file) => copy.Files.GetValueOrDefault(Path.GetRelativePath(folder, file)) == new FileInfo(file).Length;
        if (files.FirstOrDefault(file => File.Exists(file) && !IsSaved(file)) is { } missing)
        {
            _restic.Forget(copy.Snapshot.Id);
            throw ProblemException.Invalid(
                $"the repository {job.Repository} has not got {missing}",
                Remedy.Run($"ls -lR {ShellWord.Of(folder)}").UnlessOnShare(folder),
                "restic follows no symbolic link; use a bind mount instead");
        }
    }

    /// <summary>Returns the snapshots with backups that the folder lacks although they were not given up, and warns of them.</summary>
    private ResticSnapshot[] WithLostBackups(StoredCopy[] earlier, string folder)
    {
        string[] lost =
        [
            .. earlier.SelectMany(copy => copy.Backups).Except(PrunedBackups.Of(folder), StringComparer.Ordinal)
                .Where(backup => !File.Exists($"{folder}/{backup}.qcow2")),
        ];
        ResticSnapshot[] needed = [.. earlier.Where(copy => lost.Any(copy.Has)).Select(copy => copy.Snapshot)];
        if (needed is not [])
        {
            context.Report.Warn(
                $"{ShareAddress.UrlOf(folder)} has lost backups that were not pruned, such as {lost.Max(StringComparer.Ordinal)}; "
                + $"their offsite copies stay until you run: restic forget {string.Join(' ', needed.Select(s => s.ShortId))}");
        }

        return needed;
    }
}
