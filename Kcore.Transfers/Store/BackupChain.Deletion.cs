namespace Kcore.Transfers.Store;

/// <summary>Deletes backups that a user has named. After an interruption, the same call completes the work.</summary>
internal sealed partial class BackupChain
{
    /// <summary>Returns the boot disk of a backup, also if only remains of it exist. Null if there are none.</summary>
    public string? Find(string name) => Folders.SelectMany(Disks)
        .Where(disk => BackupFolder.TimeOf(disk) is not null && Path.GetFileNameWithoutExtension(disk) == name)
        .Select(disk => Path.Combine(_own, Path.GetFileName(disk)))
        .FirstOrDefault();

    /// <summary>Deletes one backup. The next one gets the data that it needs, after it was read and found intact.</summary>
    /// <param name="appends">As for <see cref="LayerMerge.Run"/>.</param>
    /// <returns>Why files of the backup remain. Null if none do.</returns>
    /// <exception cref="IOException">A restore reads the backups, or a file cannot be read. The backup stays.</exception>
    /// <exception cref="InvalidDataException">Only damaged backups would take the place of this intact one. It stays.</exception>
    public string? Delete(string backup, bool appends)
    {
        bool IsSound(string one) => BackupFolder.IsBackup(one) && Damage.OfBackup(one) is null && IsIntact(one, []);
        (string side, string[] heirs) = After(backup).Any()
            ? ("later", After(backup).ToArray())
            : ("earlier", [.. All.Values.Reverse().Where(other => other != backup)]);
        if (heirs is [var next, ..] && !heirs.Any(IsSound) && IsSound(backup))
        {
            throw new InvalidDataException($"no {side} one is intact: {Damage.OfBackup(next)}");
        }

        // A folder without a backup is not listed, so nothing may remain of the last one.
        if (All.Values.SequenceEqual([backup], StringComparer.Ordinal) && BackupFolder.LostAfter(backup) is null)
        {
            Files.WithoutReaders(DeleteFiles);
            PrunedBackups.Add(backup);
            return null;
        }

        GiveUp(File.Exists(backup) || BackupFolder.HasManifest(backup) ? [backup] : []);
        try
        {
            MergeGivenUp([], appends, deleted: BackupFolder.TimeOf(backup));
            return Find(Path.GetFileNameWithoutExtension(backup)) is null ? null : "damaged backups or several files are based on it";
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    /// <summary>Deletes all backups and their folder. Files that Kcore has not written stay.</summary>
    /// <exception cref="IOException">A restore reads the backups, or a file cannot be deleted.</exception>
    public void DeleteAll()
    {
        Files.WithoutReaders(DeleteFiles);
        _ = BackupFiles.Try(() => PrunedBackups.Delete(Files));
        _ = BackupFiles.Try(() => ReadHistory.Delete(Files));
        Files.DeleteFolder();
    }

    /// <summary>The latest files go first, so that the others keep their bases. The oldest backup is listed until the end.</summary>
    private void DeleteFiles()
    {
        string[] last = [.. All.Values.Take(1).SelectMany(oldest => (string[])[oldest, BackupFolder.ManifestOf(oldest)])];
        IEnumerable<string> replaced = Files.DisksSetAside.Select(BackupFolder.AsideOf);
        IEnumerable<string> files = Folders.SelectMany(Directory.GetFiles)
            .Where(f => BackupFolder.TimeOf(f) is not null && Path.GetExtension(f) is ".qcow2" or ".yaml" or ".sums" or ".damaged")
            .OrderByDescending(BackupFolder.TimeOf);
        foreach (string file in replaced.Concat(files.Except(last, StringComparer.Ordinal)).Concat(last))
        {
            _context.Token.ThrowIfCancellationRequested();
            _context.Report.Activity($"deleting the backups of VM '{_vm}'");
            Files.Delete(file);
        }
    }
}
