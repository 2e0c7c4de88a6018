using System.IO.Compression;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>One of the <see cref="FirmwareFiles"/> as it was at one moment. Only its head, the part that a guest changes, is kept in memory.</summary>
internal sealed class FirmwareContent
{
    /// <summary>The largest file, that of ARM firmware. Nearly all of it is empty.</summary>
    public const int MaxBytes = 64 << 20;

    /// <summary>The volume of the variables has 528 KiB for amd64, and 768 KiB for arm64.</summary>
    private const int HeadBytesMax = 1 << 20;

    private const int PieceBytes = 16 * 1024;

    /// <summary>After so many readings, two equal ones without a pause are enough. Otherwise a guest that keeps its TPM busy could never be copied.</summary>
    private const int QuietAttempts = 20;

    /// <summary>After so many readings, the file is taken as it is, because it is probably damaged for good.</summary>
    private const int Attempts = 500;

    /// <summary>swtpm overwrites its state in place and without a lock, which takes microseconds.</summary>
    private static readonly TimeSpan Quiet = TimeSpan.FromMilliseconds(10);

    private readonly string _path;
    private readonly long _length;
    private readonly byte[] _head;

    private FirmwareContent(string path, long length, byte[] head) => (_path, _length, _head) = (path, length, head);

    /// <summary>Whether the file is missing or has no content.</summary>
    public bool IsEmpty => _length == 0;

    /// <summary>Reads a file that no guest uses.</summary>
    /// <exception cref="IOException">The file cannot be read, or is too long.</exception>
    public static FirmwareContent Read(string path)
    {
        using HostFile? file = Host.Files.TryOpen(path, OpenMode.Read);
        if (file is not { Length: > 0 and var length })
        {
            return new FirmwareContent(path, 0, []);
        }

        byte[] head = length <= MaxBytes ? new byte[Math.Min(length, HeadBytesMax)] : throw new IOException($"{path} has more than {MaxBytes} bytes");
        int read = file.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
        Array.Resize(ref head, (int)Math.Min(read, TpmState.UsedBytes(head) ?? read));
        return new FirmwareContent(path, length, head);
    }

    /// <summary>Reads a file between two writes of its guest. The result has all writes that were complete before the call.</summary>
    /// <inheritdoc cref="Read" path="/exception"/>
    public static async Task<FirmwareContent> CaptureAsync(string path, TimeProvider time, CancellationToken token)
    {
        for (int attempt = 1; ; attempt++)
        {
            FirmwareContent content = Read(path);
            if (content.IsEmpty || attempt == Attempts)
            {
                return content;
            }

            bool isWhole = !TpmState.IsTorn(content._head) && content.IsCurrent();
            await Task.Delay(Quiet, time, token);
            if (isWhole && (attempt > QuietAttempts || content.IsCurrent()))
            {
                return content;
            }
        }
    }

    /// <summary>Replaces a file durably by the result of <see cref="Pack"/>, unless that is empty.</summary>
    /// <exception cref="InvalidDataException">The content is damaged or too long.</exception>
    public static void Unpack(byte[] packed, string path)
    {
        using var unpack = new GZipStream(new MemoryStream(packed), CompressionMode.Decompress);
        using var content = new MemoryStream();
        byte[] piece = new byte[PieceBytes];
        while (unpack.Read(piece) is > 0 and var read)
        {
            content.Write(piece, 0, content.Length + read <= MaxBytes ? read : throw new InvalidDataException($"the content has more than {MaxBytes} bytes"));
        }

        Store(content, path);
    }

    /// <summary>Whether the file still has this content.</summary>
    public bool IsCurrent()
    {
        using HostFile? file = Host.Files.Exists(_path) ? Host.Files.TryOpen(_path, OpenMode.Read) : null;
        if (file is null)
        {
            return IsEmpty;
        }

        Span<byte> piece = stackalloc byte[PieceBytes];
        for (int at = 0; at < _head.Length;)
        {
            int read = file.ReadAt(piece[..Math.Min(PieceBytes, _head.Length - at)], at);
            if (read == 0 || !piece[..read].SequenceEqual(_head.AsSpan(at, read)))
            {
                return false;
            }

            at += read;
        }

        return file.Length == _length;
    }

    /// <summary>Returns the content, compressed with gzip. Empty if <see cref="IsEmpty"/>.</summary>
    public byte[] Pack()
    {
        using var packed = new MemoryStream();
        if (!IsEmpty)
        {
            using var pack = new GZipStream(packed, CompressionLevel.Optimal);
            CopyTo(pack);
        }

        return packed.ToArray();
    }

    /// <summary>Replaces a file durably, unless <see cref="IsEmpty"/>.</summary>
    public void WriteTo(string path)
    {
        using var content = new MemoryStream((int)_length);
        CopyTo(content);
        Store(content, path);
    }

    private static void Store(MemoryStream content, string path)
    {
        if (content.Length > 0)
        {
            Host.Files.WriteDurably(path, content.GetBuffer().AsSpan(0, (int)content.Length));
        }
    }

    private void CopyTo(Stream target)
    {
        target.Write(_head);
        using HostFile? file = _length > _head.Length ? Host.Files.Open(_path, OpenMode.Read) : null;
        for (long at = _head.Length; file is not null && at < _length; at += PieceBytes)
        {
            // If the file has become shorter, zeros replace its padding.
            byte[] piece = new byte[Math.Min(PieceBytes, _length - at)];
            _ = file.ReadAt(piece, at);
            target.Write(piece);
        }
    }
}
