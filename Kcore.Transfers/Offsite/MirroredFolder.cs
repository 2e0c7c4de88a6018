using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// The folder of one machine in a <see cref="RepositoryMirror"/>. It shows one copy at a time, because a merge changes the files of a
/// chain. A file that was not downloaded is a hole of its size, so damage in the repository looks like a damaged backup.
/// </summary>
/// <param name="copies">The newest first. Each has a backup.</param>
internal sealed class MirroredFolder(TransferContext context, Restic restic, string path, StoredCopy[] copies)
{
    private readonly Dictionary<StoredCopy, string[]> _intact = [];
    private StoredCopy _shown = copies[0];
    private bool _hasDisks;

    private IEnumerable<(string Name, StoredCopy Copy)> Backups =>
        Enumerable.Reverse(copies).SelectMany(copy => copy.Backups.Select(name => (Name: name, copy))).DistinctBy(backup => backup.Name);

    private string Name => Path.GetFileName(path);

    /// <summary>Downloads the manifests of the newest copy.</summary>
    /// <exception cref="ProblemException">The repository cannot be read, or space is lacking. This holds for all methods.</exception>
    public void Open() => Download(copies[0]);

    /// <summary>Shows the newest copy that has a backup.</summary>
    /// <returns>Its boot disk. Null if no copy has it.</returns>
    public string? Select(string backup) => Show(Array.Find(copies, copy => copy.Has(backup))) ? FileOf(backup) : null;

    /// <summary>Downloads the disks. They stay until the result is disposed.</summary>
    public IDisposable Fetch()
    {
        _hasDisks = true;
        Download(_shown);
        return new Fetched(this);
    }

    /// <summary>Reads all data of a fetched backup. If it is damaged, and another copy has it intact, shows that copy.</summary>
    /// <returns>The damage. Null if the backup can be restored now.</returns>
    public string? Verify(string backup)
    {
        string? damage = BackupContent.Check(context, backup);
        if (damage is null || !Show(IntactCopyOf(Path.GetFileNameWithoutExtension(backup))))
        {
            return damage;
        }

        context.Report.Warn($"a later offsite copy of VM '{Name}' is damaged; snapshot {_shown.Snapshot.ShortId} has the backup intact");
        return null;
    }

    /// <summary>Downloads earlier copies of a fetched folder until one has an intact backup.</summary>
    /// <returns>Its boot disk, which may not be shown. Null if there is none.</returns>
    public string? LatestIntact() =>
        Backups.Reverse().Where(backup => IntactCopyOf(backup.Name) is not null).Select(backup => FileOf(backup.Name)).FirstOrDefault();

    /// <summary>Lists the backups that only earlier copies have, the oldest first. Their manifests would need a download each.</summary>
    public IEnumerable<SingleBackup> Earlier(string vm) =>
        from backup in Backups
        where !copies[0].Has(backup.Name)
        let time = BackupFolder.TimeOf(backup.Name)!.Value
        select new SingleBackup(vm, backup.Name, time, backup.Copy.BytesOf(backup.Name), [], FileOf(backup.Name));

    private string FileOf(string backup) => $"{path}/{backup}.qcow2";

    private StoredCopy? IntactCopyOf(string backup) =>
        Array.Find(copies, copy => copy.Has(backup) && IntactIn(copy).Contains(backup, StringComparer.Ordinal));

    private string[] IntactIn(StoredCopy copy)
    {
        if (!_intact.TryGetValue(copy, out string[]? intact))
        {
            Show(copy);
            var known = new BackupDamage();
            _intact[copy] = intact = [.. copy.Backups.Where(backup => BackupContent.Check(context, FileOf(backup), known) is null)];
        }

        return intact;
    }

    private bool Show(StoredCopy? copy)
    {
        if (copy is not null && copy != _shown)
        {
            Download(copy);
        }

        return copy is not null;
    }

    private void Download(StoredCopy copy)
    {
        // No folder of a VM begins with a dot.
        string incoming = $"{Path.GetDirectoryName(path)}/.incoming", arrived = $"{incoming}/{copy.Snapshot.Folder}";
        LeaveOutDisks();
        _shown = copy;
        try
        {
            Directory.CreateDirectory(arrived);
            bool isComplete = restic.Fetch(_shown.Snapshot, incoming, _hasDisks ? null : "*.yaml", _hasDisks ? CheckedBytes() : null);
            Directory.Delete(path, recursive: true);
            Directory.Move(arrived, path);
            FillGaps();
            if (!isComplete && _hasDisks)
            {
                // Nothing would reveal a gap in the disks of a backup without checksums.
                LeaveOut(_shown.Backups.Select(FileOf).Where(b => BackupRecord.Of(b).SummedDisks is null).Select(BackupFolder.ManifestOf));
            }
        }
        finally
        {
            Directory.Delete(incoming, recursive: true);
        }
    }

    private long CheckedBytes()
    {
        long bytes = _shown.Files.Values.Sum(), free = new DriveInfo(path).AvailableFreeSpace;
        string parent = Path.GetFullPath("../..", path);
        return bytes <= free ? bytes : throw new ProblemException(new Problem(
            ErrorCode.ResourceExhausted,
            $"the backups of VM '{Name}' have {ByteSize.Text(bytes)}, and {parent} has only {ByteSize.Text(free)} free for their download",
            ["the variable TMPDIR names another directory"],
            Remedy.Run($"df -h {parent}")));
    }

    private void LeaveOutDisks() =>
        LeaveOut(_shown.Files.Keys.Where(file => Path.GetExtension(file) == ".qcow2").Select(file => $"{path}/{file}").Where(File.Exists));

    private void LeaveOut(IEnumerable<string> files)
    {
        Array.ForEach([.. files], File.Delete);
        FillGaps();
    }

    private void FillGaps()
    {
        foreach ((string name, long bytes) in _shown.Files)
        {
            var file = new FileInfo($"{path}/{name}");
            if (file is not { Exists: true, Length: > 0 })
            {
                file.Directory!.Create();
                file.Delete();
                using FileStream hole = PrivateFiles.Create(file.FullName);
                hole.SetLength(bytes);
            }
        }
    }

    private sealed class Fetched(MirroredFolder folder) : IDisposable
    {
        public void Dispose()
        {
            folder._hasDisks = false;
            folder.LeaveOutDisks();
        }
    }
}
