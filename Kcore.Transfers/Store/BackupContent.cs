using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>Reads the disks of backups, and checks all that it reads.</summary>
internal static class BackupContent
{
    /// <summary>Passes the content of a disk to <paramref name="use"/>.</summary>
    /// <param name="file">As from <see cref="BackupFolder.DiskOf"/>.</param>
    /// <param name="damaged">Returns the exception for damaged data. It gets the text, and the latest backup without this damage.</param>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static void Use(TransferContext context, string file, Action<IDiskContent> use, Func<string, string?, Exception> damaged)
    {
        if (new BackupDamage().OfDisks([file]) is { } damage)
        {
            throw new InvalidDataException(damage);
        }

        using var disk = new StoredDisk(context, file);
        use(new Content(file, disk, damaged));
    }

    /// <summary>
    /// Reads all disks of a backup. If data is damaged, leaves a note in the directory, so that the next backup is complete. Takes no lock: hold a
    /// <see cref="BackupChain"/>, or a merge may look like damage.
    /// </summary>
    /// <param name="backup">The file of the disk from which the VM boots.</param>
    /// <param name="known">Pass one object for all backups of a VM, the oldest first. Data that they share is then read only once.</param>
    /// <returns>The damage, which includes a file that cannot be read. Null if the backup can be restored.</returns>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public static string? Check(TransferContext context, string backup, BackupDamage? known = null)
    {
        known ??= new BackupDamage();
        try
        {
            WarnOfEdit(context, backup);
            return known.OfBackup(backup) ?? BackupFolder.DisksOf(backup).Select(file => CheckDisk(context, file, known)).FirstOrDefault(d => d is not null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"{backup} cannot be read: {e.Message}";
        }
    }

    /// <summary>Reads a disk whose files are complete.</summary>
    /// <inheritdoc cref="Check"/>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static string? CheckDisk(TransferContext context, string file, BackupDamage known)
    {
        string? damage = null;
        try
        {
            using var disk = new StoredDisk(context, file);
            _ = disk.ReadWatched(context, Path.GetFileName(file), Unshared(file, disk.Sums, known.Verified.Contains)).Count();
            known.Verified.Add(file);
        }
        catch (InvalidDataException e)
        {
            damage = e.Message;
        }

        known.Note(context, file, damage);
        return damage;
    }

    /// <summary>Returns the blocks that the check of the base has not covered. Null if this applies to all.</summary>
    /// <param name="isChecked">Whether a base has a check of its own.</param>
    public static BlockSet? Unshared(string file, SumsFile? sums, Func<string, bool> isChecked)
    {
        DiskLayer layer = DiskLayer.Read(file);
        if (layer.BasePath is not { } basis || !isChecked(basis))
        {
            return null;
        }

        using SumsFile? earlier = SumsFile.OfDisk(basis);
        if (earlier is null && sums is not null)
        {
            return null;
        }

        // A damaged table may have lost a block, which is then read from the base. Such a block has another checksum than in the base.
        BlockSet blocks = earlier is null || sums is null ? new() : earlier.DifferenceFrom(sums.Blocks().Select(b => (b.Block, b.Sum)));
        using FileStream stream = File.OpenRead(file);
        _ = DiskLayer.ReadWhole(file, stream, blocks);
        return blocks;
    }

    /// <summary>People edit a manifest, for example to restore a VM with less memory. A change is therefore no damage, but must not go unnoticed.</summary>
    private static void WarnOfEdit(TransferContext context, string backup)
    {
        if (BackupFolder.IsBackup(backup) && BackupManifestFile.IsEdited(backup))
        {
            context.Report.Warn(
                $"{BackupFolder.ManifestOf(backup)} was changed after the backup; if you have not edited it, check the settings of the VM");
        }
    }

    private sealed class Content(string file, StoredDisk disk, Func<string, string?, Exception> damaged) : IDiskContent
    {
        public long Size => disk.Size;

        public long DataBytes() => disk.DataBytes();

        public void CopyTo(TransferContext context, string what, NbdClient empty, SendingPace? pace = null)
        {
            WarnOfEdit(context, file);
            if (BackupFolder.IsBackup(file) && BackupFolder.LostAfter(file) is { } lost)
            {
                context.Report.Warn($"a later backup cannot be restored, because {lost} is missing or empty");
            }

            try
            {
                DiskPieces.WriteTo(empty, disk.ReadWatched(context, what, only: null, pace));
            }
            catch (InvalidDataException e) when (disk.DamagedBlock is { } block)
            {
                new BackupDamage().Note(context, file, e.Message);
                string? other = Unaffected(context, block);
                string advice = other is not null
                    ? $"the latest backup without this damage is {Path.GetFileName(other)}"
                    : "all other backups of this disk are damaged too, or there are none";
                throw damaged($"{e.Message}; {advice}", other is null ? null : BackupFolder.BackupOf(other));
            }
        }

        /// <summary>Returns the file of this disk in the latest other backup that has its data at a block.</summary>
        private string? Unaffected(TransferContext context, long block)
        {
            (BackupDamage damage, BlockSet blocks) = (new(), new());
            blocks.Add(block * BlockSum.BlockBytes, NbdClient.PieceMax);
            return Directory.GetFiles(Path.GetDirectoryName(file)!, "*.qcow2")
                .Where(other => other != file && BackupFolder.TimeOf(other) is not null)
                .OrderDescending(StringComparer.Ordinal)
                .FirstOrDefault(other =>
                {
                    try
                    {
                        string backup = BackupFolder.BackupOf(other);
                        using StoredDisk? stored =
                            BackupFolder.IsBackup(backup) && damage.MayBeIntact(backup) ? new(context, other) : null;
                        return stored?.Read(blocks).Count() is not null;
                    }
                    catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
                    {
                        return false;
                    }
                });
        }
    }
}
