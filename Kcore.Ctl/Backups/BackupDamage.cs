namespace Kcore.Ctl.Backups;

/// <summary>
/// Finds files of backups that are truncated or missing. QEMU reads zeros behind the end of a file and reports no error. The results for disks are cached,
/// because backups share their bases. A merge of whole files does not change these results.
/// </summary>
internal sealed class BackupDamage
{
    private readonly Dictionary<string, string?> _disks = new(StringComparer.Ordinal);

    /// <summary>Returns what is wrong with the manifest or a disk of a backup. Null if all its files are whole.</summary>
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public string? OfBackup(string backup)
    {
        if (BackupFolder.Member(backup, BackupFolder.Consistency) is null)
        {
            return $"{BackupFolder.ManifestOf(backup)} is truncated";
        }

        IEnumerable<string> further = BackupFolder.FurtherIn(Path.GetDirectoryName(backup)!).Select(f => Path.Combine(f, Path.GetFileName(backup)));
        return OfDisks(further.Where(File.Exists).Prepend(backup));
    }

    /// <summary>Returns what is wrong with one of the disks, or with a file on which it is based. Null if all are whole.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public string? OfDisks(IEnumerable<string> disks) => disks.Select(OfDisk).FirstOrDefault(damage => damage is not null);

    private string? OfDisk(string disk)
    {
        HashSet<string> chain = new(StringComparer.Ordinal);
        string? damage = null;
        try
        {
            for (string? file = disk; file is not null && !_disks.TryGetValue(file, out damage);)
            {
                if (!chain.Add(file) || !File.Exists(file))
                {
                    throw new InvalidDataException(File.Exists(file) ? $"{file} is based on itself" : $"{file} is missing");
                }

                using FileStream stream = File.OpenRead(file);
                file = DiskLayer.ReadWhole(file, stream).Base is { } name ? Path.GetFullPath(name, Path.GetDirectoryName(file)!) : null;
            }
        }
        catch (InvalidDataException e)
        {
            damage = e.Message;
        }

        foreach (string file in chain)
        {
            _disks[file] = damage;
        }

        return damage;
    }
}
