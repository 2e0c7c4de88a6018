using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Consoles;

/// <summary>The file with the serial output of a VM, and the previous file after a rotation.</summary>
internal sealed class ConsoleLog(string path)
{
    public const long MaxBytes = 10 << 20;

    private const int PieceBytes = 64 * 1024;

    private readonly string _old = path + ".1";

    /// <summary>Size of the current file in bytes; 0 if there is none.</summary>
    public long Length
    {
        get
        {
            using HostFile? file = Host.Files.TryOpen(path, OpenMode.Read);
            return file?.Length ?? 0;
        }
    }

    /// <summary>Returns null if the file does not exist.</summary>
    /// <exception cref="IOException">The path is a link, pipe or device, or the file cannot be read.</exception>
    public HostFile? OpenCurrent() => Host.Files.TryOpen(path, OpenMode.Read);

    /// <inheritdoc cref="OpenCurrent"/>
    public HostFile? OpenOld() => Host.Files.TryOpen(_old, OpenMode.Read);

    /// <summary>Reads from the offset <paramref name="from"/> to the end of the file, but at most the last <paramref name="most"/> bytes.</summary>
    public byte[] Read(long from, int most)
    {
        using HostFile? file = Host.Files.TryOpen(path, OpenMode.Read);
        if (file is null || file.Length <= from)
        {
            return [];
        }

        long length = file.Length;
        byte[] bytes = new byte[Math.Min(length - from, most)];
        file.Position = length - bytes.Length;
        int read = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        return read == bytes.Length ? bytes : bytes[..read];
    }

    /// <exception cref="IOException">The disk is full, or the path is not a regular file.</exception>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        using HostFile file = Host.Files.Open(path, OpenMode.Append);
        file.Write(bytes);
    }

    /// <summary>
    /// Keeps the file below <see cref="MaxBytes"/>. The hypervisor has the file open, so the content is copied and the file is then truncated. The hypervisor
    /// continues at the new end, because it opened the file for appending. Output between the two steps is lost.
    /// </summary>
    /// <exception cref="IOException">The disk is full.</exception>
    public void RotateIfLarge()
    {
        using HostFile? file = Host.Files.TryOpen(path, OpenMode.Read);
        if (file is null || file.Length <= MaxBytes)
        {
            return;
        }

        OwnFiles.Delete(_old);
        using (HostFile old = Host.Files.Open(_old, OpenMode.New))
        {
            file.CopyTo(old, PieceBytes);
        }

        using HostFile current = Host.Files.Open(path, OpenMode.Write);
        current.SetLength(0);
    }
}
