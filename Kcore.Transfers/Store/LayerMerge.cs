using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;

namespace Kcore.Transfers.Store;

/// <summary>
/// Writes the data of a qcow2 file to its base, so that the base can take its place. The file reads the same all the time, because it still has everything
/// that is written to its base. <c>qemu-img commit</c> would store the data uncompressed, and would need space for it before it frees any.
/// </summary>
internal static class LayerMerge
{
    /// <summary>
    /// A file is written again if it is this many times as large as its data. Compressed blocks share clusters, which are freed only as a whole.
    /// </summary>
    private const double GrowthMax = 1.5;

    /// <summary>Space for the header and the reference counts of a small file.</summary>
    private const long Overhead = 1 << 20;
    private const string Snapshot = "kcore-copied";

    /// <summary>Idempotent. Afterwards, the base is flushed, and its new data was read back.</summary>
    /// <param name="appends">
    /// Whether overwritten data stays in its place. A copy at another site then needs only the end of the file. Otherwise, each changed block of 64 KiB
    /// would change a chunk of about 1 MiB there.
    /// </param>
    /// <exception cref="IOException">A program has failed.</exception>
    /// <exception cref="InvalidDataException">A file is damaged, or its disk is full.</exception>
    public static void Run(TransferContext context, BackupFiles files, DiskLayer basis, DiskLayer successor, bool appends)
    {
        // With a damaged reference count, a write could replace data that is in use. A merge that was killed leaves unused clusters.
        files.Confirm();
        ChildProgram.Run(context, "qemu-img", "check", "-q", "-f", "qcow2", "-r", "leaks", LocalDisk.NameOf(basis.Path));

        // An internal snapshot keeps the clusters of the base in use. Not every version of QEMU can resize a file that has one.
        bool isUsual = basis.IsUsual && successor.IsUsual;
        appends &= isUsual && basis.Bytes == LocalDisk.WholeBlocks(successor.Bytes) && basis.Bytes == successor.Bytes;
        if (appends != basis.HasSnapshot)
        {
            files.Confirm();
            ChildProgram.Run(context, "qemu-img", "snapshot", "-q", appends ? "-c" : "-d", Snapshot, LocalDisk.NameOf(basis.Path));
        }

        BlockSet own = ReadOwn(successor.Path).Own;
        files.Confirm();
        if (isUsual)
        {
            CopyBlocks(context, files, successor, own, basis.Path);
            Check(context, successor, own, basis.Path);
            return;
        }

        // A user has converted a file. Clearing a block of the base could then change what the successor reads.
        LocalDisk.Resize(context, basis.Path, successor.Bytes);
        ChildProgram.Run(context, "qemu-img", "commit", "-q", "-d", "-f", "qcow2", successor.Path);
        LocalDisk.Flush(basis.Path);
    }

    /// <summary>Writes a file again if merges have made it much larger than its data, and if its file system has the space.</summary>
    /// <inheritdoc cref="Run" path="/exception"/>
    public static void Compact(TransferContext context, BackupFiles files, string disk)
    {
        (DiskLayer layer, BlockSet own) = ReadOwn(disk);
        if (!layer.IsUsual || new FileInfo(disk).Length <= (layer.LiveBytes * GrowthMax) + Overhead
            || new DriveInfo(disk).AvailableFreeSpace < layer.LiveBytes * GrowthMax)
        {
            return;
        }

        ReplaceWithDraft(files, disk, draft =>
        {
            Rewrite(context, layer, own, draft);
            Check(context, layer, own, draft);
        });
        BackupDamage.NoteWhole(disk, BackupFolder.SumsOf(disk));
    }

    /// <summary>
    /// Merges into a copy of a base that a stalled host may still write, through an open file or by its name. The copy then replaces the
    /// successor. Late writes change only blocks that the successor hides, but the copy may be torn, so all its data is read back.
    /// </summary>
    /// <exception cref="IOException">The file system has no space for the copy, or a file cannot be read or written.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public static void RunOnCopy(TransferContext context, BackupFiles files, DiskLayer basis, DiskLayer successor, bool appends)
    {
        long bytes = new FileInfo(basis.Path).Length;
        string? lack = !basis.IsUsual || !successor.IsUsual ? "files that no other program has converted"
            : new DriveInfo(basis.Path).AvailableFreeSpace < bytes ? $"{ByteSize.Text(bytes)} for a copy"
            : null;
        if (lack is not null)
        {
            throw new IOException(
                $"a host has stopped answering while it merged into {basis.Path}, and a safe merge needs {lack}; "
                + $"if that host is off or has restarted, delete {files.ExpiredMergeFile}");
        }

        ReplaceWithDraft(files, successor.Path, draft =>
        {
            Copy(context, basis.Path, draft);
            Run(context, files, DiskLayer.Read(draft), successor, appends);
            using var merged = new StoredDisk(context, successor.Path, draft, withBases: true);
            _ = merged.ReadWatched(context, $"check of {Path.GetFileName(successor.Path)}", only: null).Count();
        });
    }

    private static void Copy(TransferContext context, string from, string to)
    {
        using FileStream source = File.OpenRead(from), copy = PrivateFiles.Create(to);
        long bytes = source.Length;
        byte[] buffer = new byte[NbdClient.PieceMax];
        for (int count = source.Read(buffer); count > 0; count = source.Read(buffer))
        {
            context.Token.ThrowIfCancellationRequested();
            copy.Write(buffer, 0, count);
            context.Report.Progress(new TransferProgress($"copy of {Path.GetFileName(from)}", Math.Min(source.Position, bytes), bytes));
        }

        FileSync.Flush(copy);
    }

    /// <summary>Each draft has a new name, so that a stalled host cannot open that of another command.</summary>
    private static void ReplaceWithDraft(BackupFiles files, string disk, Action<string> write)
    {
        string draft = Path.ChangeExtension(disk, $"{BackupFolder.Draft}-{RandomNumberGenerator.GetHexString(8, lowercase: true)}");
        try
        {
            write(draft);
            files.Replace(disk, draft);
        }
        finally
        {
            _ = BackupFiles.Try(() => files.Delete(draft));
        }
    }

    /// <summary>Checks that a file has the own blocks of a disk.</summary>
    private static void Check(TransferContext context, DiskLayer disk, BlockSet own, string file)
    {
        using var written = new StoredDisk(context, disk.Path, file);
        _ = written.ReadWatched(context, $"check of {Path.GetFileName(disk.Path)}", own).Count();
    }

    private static (DiskLayer Layer, BlockSet Own) ReadOwn(string disk)
    {
        BlockSet own = new();
        using FileStream stream = File.OpenRead(disk);
        return (DiskLayer.ReadWhole(disk, stream, own), own);
    }

    /// <summary>Writes a new file with the same base and the same own blocks. Checks the sum of each.</summary>
    private static void Rewrite(TransferContext context, DiskLayer from, BlockSet own, string to)
    {
        using var source = new StoredDisk(context, from.Path, layer: from.Path);
        using var target = new LayerWriter(to, from.Bytes, from.Base);

        // Own blocks without data hide that of the base.
        using IEnumerator<long> blocks = own.Blocks().TakeWhile(block => from.Base is not null && block * BlockSum.BlockBytes < from.Bytes).GetEnumerator();
        bool hasBlock = blocks.MoveNext();
        foreach ((long at, ReadOnlyMemory<byte> data) in source.ReadWatched(context, $"rewrite of {Path.GetFileName(from.Path)}", own))
        {
            for (int i = 0; i < DiskPieces.BlockCount(data); i++)
            {
                ClearUpTo((at / BlockSum.BlockBytes) + i);
                target.Add((at / BlockSum.BlockBytes) + i, DiskPieces.Blocks(data, i));
            }
        }

        ClearUpTo(long.MaxValue);
        target.Finish();

        void ClearUpTo(long next)
        {
            for (; hasBlock && blocks.Current <= next; hasBlock = blocks.MoveNext())
            {
                if (blocks.Current < next)
                {
                    target.Add(blocks.Current, []);
                }
            }
        }
    }

    /// <summary>Writes the blocks that a file does not take from its base to another file. Checks the sum of each.</summary>
    private static void CopyBlocks(TransferContext context, BackupFiles files, DiskLayer from, BlockSet own, string to)
    {
        using var source = new StoredDisk(context, from.Path, layer: from.Path);
        LocalDisk.Write(context, to, from.Bytes, target =>
        {
            // Free the space of all overwritten blocks first, because the share may be full.
            foreach ((long at, long length) in own.Ranges(target.Nbd.Size))
            {
                target.Nbd.WriteZeroesAhead(at, length);
            }

            target.Nbd.Flush();
            foreach ((long at, ReadOnlyMemory<byte> data) in source.ReadWatched(context, $"merge of {Path.GetFileName(from.Path)}", own))
            {
                files.ThrowIfLocksAreLost();
                foreach ((int first, int count) in DiskPieces.Runs(data, i => DiskPieces.Blocks(data, i).ContainsAnyExcept((byte)0)))
                {
                    target.WriteAhead(at + (first * BlockSum.BlockBytes), DiskPieces.Blocks(data, first, count));
                }
            }
        });
    }
}
