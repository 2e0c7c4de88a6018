using Kcore.Contracts;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Backups;

/// <summary>
/// Writes the data of a qcow2 file to its base, so that the base can take its place. The file reads the same all the time, because it still has everything
/// that is written to its base. <c>qemu-img commit</c> would store the data uncompressed, and would need space for it before it frees any.
/// </summary>
internal static class LayerMerge
{
    /// <summary>Idempotent. The base is flushed afterwards.</summary>
    /// <exception cref="IOException">A program has failed.</exception>
    /// <exception cref="InvalidDataException">A file is damaged, or its disk is full.</exception>
    public static void Run(Session session, DiskLayer basis, DiskLayer successor)
    {
        // With a damaged reference count, a write could replace data that is in use. A merge that was killed leaves unused clusters.
        LocalDisk.Run(session, "qemu-img", ["check", "-q", "-f", "qcow2", "-r", "leaks", basis.Path]);
        if (!basis.IsUsual || !successor.IsUsual)
        {
            // A user has converted a file. Clearing a block of the base could then change what the successor reads.
            LocalDisk.Resize(session, basis.Path, successor.Bytes);
            LocalDisk.Run(session, "qemu-img", ["commit", "-q", "-d", "-f", "qcow2", successor.Path]);
            LocalDisk.Flush(basis.Path);
            return;
        }

        BlockSet own = new();
        using (FileStream stream = File.OpenRead(successor.Path))
        {
            _ = DiskLayer.ReadWhole(successor.Path, stream, own);
        }

        using LocalDisk source = LocalDisk.Read(session, successor.Path, hasBases: false);
        LocalDisk.Write(session, basis.Path, successor.Bytes, target =>
        {
            // Free the space of all overwritten blocks first, because the share may be full.
            foreach ((long at, long length) in own.Ranges(target.Nbd.Size))
            {
                target.Nbd.WriteZeroesAhead(at, length);
            }

            target.Nbd.Flush();
            foreach ((long at, ReadOnlyMemory<byte> data) in source.ReadBlocks(source.Nbd.DataBlocks(0, successor.Bytes)))
            {
                session.Surroundings.Interrupted.ThrowIfCancellationRequested();
                foreach ((int first, int count) in DiskPieces.Runs(data, i => DiskPieces.Blocks(data, i).ContainsAnyExcept((byte)0)))
                {
                    target.WriteAhead(at + (first * BlockSum.BlockBytes), DiskPieces.Blocks(data, first, count));
                }
            }
        });
    }
}
