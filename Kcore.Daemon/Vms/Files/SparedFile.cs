using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// Replaces a small JSON file durably, also on a full file system. A spare file beside it holds the space. If no new file can be created, the spare gets the
/// content, and the two files swap their names. This does not help on file systems that never overwrite a block, such as btrfs and ZFS.
/// </summary>
internal static class SparedFile
{
    public const string Extension = ".spare";

    /// <summary>The second name of the old file during the swap.</summary>
    private const string Swapping = ".swap";

    private const int BlockBytes = 4096;

    /// <summary>How much the content can grow while the file system is full.</summary>
    private const int GrowthBytes = 1024;

    /// <summary>Returns the content without the spaces that a longer spare has added.</summary>
    public static ReadOnlySpan<byte> Read(string path) => Host.Files.ReadAllBytes(path).AsSpan().TrimEnd((byte)' ');

    /// <exception cref="IOException">The file has its old content or the new one.</exception>
    public static void Write(string path, byte[] content)
    {
        try
        {
            if (!TryCreate(path, content))
            {
                Host.Files.WriteDurably(path, content);
            }
        }
        catch (IOException e) when (DiskSpace.IsFull(e) && Host.Files.Exists(path) && Host.Files.Exists(path + Extension))
        {
            Swap(path, content);
            return;
        }

        Reserve(path);
    }

    /// <summary>Creates the spare of a file, or enlarges it, if the file system has the space. Idempotent.</summary>
    public static void Reserve(string path)
    {
        try
        {
            long bytes = (Read(path).Length + GrowthBytes + BlockBytes - 1) / BlockBytes * BlockBytes;
            if (!Host.Files.Exists(path + Extension) || Host.Files.LengthOf(path + Extension) < bytes)
            {
                Host.Files.WriteDurably(path + Extension, Padded([], bytes));
            }
        }
        catch (IOException)
        {
            // The next write tries again.
        }
    }

    /// <summary>Holds the space for a file of any format that does not exist yet. Idempotent.</summary>
    public static void ReserveNew(string path, int bytes, UnixFileMode mode)
    {
        try
        {
            if (!Host.Files.Exists(path) && !Host.Files.Exists(path + Extension))
            {
                Host.Files.WriteDurably(path + Extension, Padded([], bytes), mode);
            }
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            // The next call tries again.
        }
    }

    /// <summary>Creates a file in the space of <see cref="ReserveNew"/>.</summary>
    /// <returns>False if the file exists, or has no spare.</returns>
    public static bool TryCreate(string path, byte[] content)
    {
        using HostFile? spare = Host.Files.Exists(path) ? null : Host.Files.TryOpen(path + Extension, OpenMode.Write);
        if (spare is null)
        {
            return false;
        }

        spare.Write(content);
        spare.SetLength(content.Length);
        spare.Sync();
        Host.Files.Move(path + Extension, path);
        Host.Files.FlushDirectory(Path.GetDirectoryName(path)!);
        return true;
    }

    private static void Swap(string path, byte[] content)
    {
        using (HostFile spare = Host.Files.Open(path + Extension, OpenMode.Write))
        {
            spare.Write(Padded(content, spare.Length));
            spare.Sync();
        }

        OwnFiles.Delete(path + Swapping);
        bool isLinked = Host.Files.TryLink(path, path + Swapping);
        Host.Files.Move(path + Extension, path, overwrite: true);
        if (isLinked)
        {
            Host.Files.Move(path + Swapping, path + Extension);
        }

        Host.Files.FlushDirectory(Path.GetDirectoryName(path)!);
    }

    /// <summary>JSON may end with spaces.</summary>
    private static byte[] Padded(byte[] content, long bytes) => [.. content, .. Enumerable.Repeat((byte)' ', (int)Math.Max(0, bytes - content.Length))];
}
