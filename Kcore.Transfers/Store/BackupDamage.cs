using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>
/// Finds files of backups that are truncated or missing, and damaged checksums. It reads no data of disks (<see cref="BackupContent.Check"/> does).
/// QEMU reads zeros behind the end of a file and reports no error. The results for disks are cached, because backups share their bases. A merge of whole
/// files does not change these results.
/// </summary>
/// <param name="heedsNotes">
/// Whether damage counts that an earlier command has found in the data. A restore or a check reads the data itself, because a user may have repaired the file.
/// </param>
internal sealed class BackupDamage(bool heedsNotes = false)
{
    private readonly Dictionary<string, string?> _layers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string?> _sums = new(StringComparer.Ordinal);

    /// <summary>The disks whose data was read and is right.</summary>
    public HashSet<string> Verified { get; } = new(StringComparer.Ordinal);

    /// <summary>Opens the checksums of a disk.</summary>
    /// <returns>Null if an older version has written the disk.</returns>
    /// <exception cref="InvalidDataException">They are missing or damaged, or belong to a disk of another size.</exception>
    public static SumsFile? CheckedSums(string disk)
    {
        string backup = BackupFolder.BackupOf(disk);
        long size = DiskLayer.Read(disk).Bytes;
        SumsFile? sums = SumsFile.OfDisk(disk);
        if (sums is null ? BackupFolder.IsBackup(backup) && BackupRecord.Of(backup).SummedDisks is not null : sums.Size != size)
        {
            sums?.Dispose();
            throw new InvalidDataException(
                sums is null ? $"{BackupFolder.SumsOf(disk)} is missing" : $"{disk} is damaged: its disk has {size} bytes instead of {sums.Size}");
        }

        return sums;
    }

    /// <summary>Returns whether a file of a disk was written after Kcore wrote or checked it, for example by a copy or a repair of the file system.</summary>
    public static bool WasTouched(string disk) => DiskLayer.ChainOf(disk)
        .Any(file => File.Exists(BackupFolder.SumsOf(file)) && File.GetLastWriteTimeUtc(file) > File.GetLastWriteTimeUtc(BackupFolder.SumsOf(file)));

    /// <summary>Gives the checksums the time of their disk, for <see cref="WasTouched"/>.</summary>
    public static void NoteWhole(string disk, string sums) =>
        _ = BackupFiles.Try(() => File.SetLastWriteTimeUtc(sums, File.GetLastWriteTimeUtc(disk)));

    /// <summary>Stores the result of reading a disk, if the directory can be written.</summary>
    /// <param name="damage">Null if all data is right.</param>
    public void Note(TransferContext context, string disk, string? damage)
    {
        _ = BackupFiles.Try(() => BackupFiles.DeleteNote(context, disk));
        if (damage is not null)
        {
            _ = BackupFiles.Try(() =>
            {
                using var file = new StreamWriter(PrivateFiles.Create(BackupFolder.NoteOf(disk)));
                file.WriteLine(damage);
            });
        }

        if (heedsNotes && damage is not null)
        {
            Remember(disk, damage);
        }
    }

    /// <summary>Makes a disk count as damaged for this object only.</summary>
    public void Remember(string disk, string damage)
    {
        // The files that are based on this one are affected too.
        Array.ForEach([.. _layers.Where(layer => layer.Value is null).Select(layer => layer.Key)], file => _layers.Remove(file));
        _layers[disk] = damage;
    }

    /// <summary>Returns what is wrong with the manifest or a disk of a backup. Null if all its files are whole.</summary>
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public string? OfBackup(string backup) => BackupRecord.Of(backup) is { Consistency: null, Fault: var fault }
        ? $"{BackupFolder.ManifestOf(backup)} is truncated{(fault is null ? "" : $" or damaged: {fault}")}"
        : OfDisks(BackupFolder.DisksOf(backup));

    /// <summary>Returns whether the files of a backup are whole, and no check or restore of it has found damaged data.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public bool MayBeIntact(string backup) => KnownOf(backup) is null;

    /// <summary>As <see cref="OfBackup"/>, with the damage that a check or a restore has found in the data of this backup.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public string? KnownOf(string backup) => OfBackup(backup) ?? BackupFolder.DisksOf(backup)
        .Where(disk => File.Exists(BackupFolder.NoteOf(disk)))
        .Select(disk => $"a check or a restore has found damaged data in {disk} or in a file on which it is based")
        .FirstOrDefault();

    /// <summary>Returns what is wrong with one of the disks, with its checksums, or with a file on which it is based. Null if all are whole.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public string? OfDisks(IEnumerable<string> disks) => disks.Select(disk => OfLayers(disk) ?? OfSums(disk)).FirstOrDefault(damage => damage is not null);

    /// <summary>Returns what is wrong with a qcow2 file, or with one on which it is based.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public string? OfLayers(string disk)
    {
        HashSet<string> chain = new(StringComparer.Ordinal);
        string? damage = null;
        try
        {
            for (string? file = disk; file is not null && !_layers.TryGetValue(file, out damage);)
            {
                if (!chain.Add(file) || !File.Exists(file))
                {
                    throw new InvalidDataException(File.Exists(file) ? $"{file} is based on itself" : Absence(file));
                }

                if (heedsNotes && File.Exists(BackupFolder.NoteOf(file)))
                {
                    throw new InvalidDataException($"a check or a restore has found damaged data in {file} or in a file on which it is based");
                }

                using FileStream stream = File.OpenRead(file);
                file = DiskLayer.ReadWhole(file, stream).BasePath;
            }
        }
        catch (InvalidDataException e)
        {
            damage = e.Message;
        }

        foreach (string file in chain)
        {
            _layers[file] = damage;
        }

        return damage;
    }

    private static string Absence(string disk) => File.Exists(BackupFolder.AsideOf(disk))
        ? $"{disk} is missing, because an interrupted merge has renamed it to {Path.GetFileName(BackupFolder.AsideOf(disk))}; "
            + "the next backup, check or restore that can write there renames it back"
        : $"{disk} is missing";

    private string? OfSums(string disk)
    {
        if (!_sums.TryGetValue(disk, out string? damage))
        {
            try
            {
                CheckedSums(disk)?.Dispose();
            }
            catch (InvalidDataException e)
            {
                damage = e.Message;
            }

            _sums[disk] = damage;
        }

        return damage;
    }
}
