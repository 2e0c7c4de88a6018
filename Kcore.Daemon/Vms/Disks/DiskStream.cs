using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Format for transferring the files of a VM to another node: pieces in ascending order without the holes of the files, then a SHA-256 of all preceding bytes.
/// Each piece has a big-endian header: file (1 byte), offset (8 bytes), length (4 bytes). A piece of length 0 states the size of its file.
/// </summary>
internal static class DiskStream
{
    public const int HeaderBytes = 13;

    /// <summary>Maximum length of a piece in bytes.</summary>
    public const int MaxPiece = 1024 * 1024;

    /// <summary>Limit for every file except the disks. The largest one is the UEFI variable store of ARM firmware, with 64 MiB.</summary>
    private const long MaxSmallFile = 64L << 20;

    private const byte BootDisk = 0;
    private const byte Variables = 1;

    /// <summary>The number of the first one of the other files.</summary>
    private const byte Others = 2;

    /// <summary>The number of the first data disk.</summary>
    private const byte DataDisks = 64;
    private const byte Checksum = 255;

    /// <param name="variables">Path of the UEFI variables. The file may be missing.</param>
    /// <param name="to">Not closed by this method.</param>
    /// <param name="report">Receives the number of bytes of all disks that were sent so far.</param>
    /// <param name="token">Cancels the transfer.</param>
    /// <param name="others">Paths of further files, of which each may be missing.</param>
    /// <param name="isEmpty">Whether to send the disks without their data, because QEMU copies it.</param>
    /// <param name="pace">Limits the rate of the disks.</param>
    /// <param name="growing">One of the further files, of which only so many bytes are sent, because the rest follows later.</param>
    public static async Task SendAsync(
        DiskSet disks, string variables, Stream to, Action<long> report, CancellationToken token, IReadOnlyList<string>? others = null, bool isEmpty = false,
        SendingPace? pace = null, (string Path, long Bytes)? growing = null)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        if (Host.Files.Exists(variables))
        {
            await SendFileAsync(Variables, variables, to, hash, _ => { }, token);
        }

        for (int i = 0; i < others?.Count; i++)
        {
            if (Host.Files.Exists(others[i]))
            {
                long most = growing is { } part && part.Path == others[i] ? part.Bytes : long.MaxValue;
                await SendFileAsync((byte)(Others + i), others[i], to, hash, _ => { }, token, most: most);
            }
        }

        long sent = 0;
        foreach ((byte file, string path) in disks.BootLast.Select((d, i) => (d.IsBoot ? BootDisk : (byte)(DataDisks + i), d.Path)))
        {
            await SendFileAsync(file, path, to, hash, bytes => report(sent += bytes), token, isEmpty, pace);
        }

        byte[] end = new byte[HeaderBytes + SHA256.HashSizeInBytes];
        WriteHeader(end, Checksum, 0, SHA256.HashSizeInBytes);
        hash.AppendData(end, 0, HeaderBytes);
        hash.GetHashAndReset(end.AsSpan(HeaderBytes));
        await to.WriteAsync(end, token);
        await to.FlushAsync(token);
    }

    /// <summary>Writes all files and flushes them to disk.</summary>
    /// <param name="from">Read up to and including the checksum.</param>
    /// <param name="disks">Empty files with the sizes that the disks must have. The first one is the disk from which the VM boots, and the others are in the order of the sender.</param>
    /// <param name="variables">An empty file. It stays empty if the VM has no UEFI variables.</param>
    /// <param name="others">Empty files, in the order of the sender.</param>
    /// <exception cref="InvalidDataException">The content is damaged.</exception>
    /// <exception cref="IOException">The stream ended early, or a file cannot be written.</exception>
    public static async Task ReceiveAsync(Stream from, IReadOnlyList<(SparseFile File, long Bytes)> disks, SparseFile variables, IReadOnlyList<SparseFile> others, CancellationToken token)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] header = new byte[HeaderBytes];
        byte[] piece = new byte[MaxPiece];
        while (true)
        {
            await from.ReadExactlyAsync(header, token);
            hash.AppendData(header);
            long offset = BinaryPrimitives.ReadInt64BigEndian(header.AsSpan(1));
            int length = BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(9));
            if (header[0] == Checksum)
            {
                await CheckAsync(from, hash, length, token);
                break;
            }

            (SparseFile file, long limit) = header[0] switch
            {
                BootDisk => disks[0],
                Variables => (variables, MaxSmallFile),
                var other when other - Others < others.Count => (others[other - Others], MaxSmallFile),
                var number and >= DataDisks when number - DataDisks + 1 < disks.Count => disks[number - DataDisks + 1],
                _ => throw new InvalidDataException($"unknown file {header[0]}"),
            };
            if (length is < 0 or > MaxPiece || offset < file.Length || offset > limit - length)
            {
                throw new InvalidDataException($"a piece of {length} bytes at {offset} does not fit behind {file.Length} of {limit} bytes");
            }

            await from.ReadExactlyAsync(piece.AsMemory(0, length), token);
            hash.AppendData(piece, 0, length);
            file.Skip(offset - file.Length);
            DiskCopy.WriteBlocks(file, piece.AsSpan(0, length));
        }

        if (disks.FirstOrDefault(d => d.File.Length != d.Bytes) is { File: { } wrong, Bytes: var expected })
        {
            throw new InvalidDataException($"a disk has {wrong.Length} instead of {expected} bytes");
        }

        foreach (SparseFile file in (SparseFile[])[variables, .. others, .. disks.Select(d => d.File)])
        {
            file.Flush();
        }
    }

    /// <param name="report">Receives the number of bytes of each piece.</param>
    private static async Task SendFileAsync(
        byte file, string path, Stream to, IncrementalHash hash, Action<long> report, CancellationToken token, bool isEmpty = false, SendingPace? pace = null,
        long most = long.MaxValue)
    {
        await using HostFile source = Host.Files.Open(path, OpenMode.Read);
        byte[] piece = new byte[HeaderBytes + MaxPiece];
        foreach ((long from, long end) in isEmpty ? [] : source.DataRanges().Select(range => (range.From, Math.Min(range.To, most))))
        {
            for (long at = from; at < end;)
            {
                int count = await source.ReadAtAsync(piece.AsMemory(HeaderBytes, (int)Math.Min(MaxPiece, end - at)), at, token);
                if (count == 0)
                {
                    throw new EndOfStreamException($"{path} became shorter while it was sent");
                }

                source.NoteCopied(count);
                WriteHeader(piece, file, at, count);
                hash.AppendData(piece, 0, HeaderBytes + count);
                await to.WriteAsync(piece.AsMemory(0, HeaderBytes + count), token);
                at += count;
                report(count);
                await (pace?.WaitAsync(count, token) ?? Task.CompletedTask);
            }
        }

        WriteHeader(piece, file, Math.Min(source.Length, most), 0);
        hash.AppendData(piece, 0, HeaderBytes);
        await to.WriteAsync(piece.AsMemory(0, HeaderBytes), token);
    }

    private static async Task CheckAsync(Stream from, IncrementalHash hash, int length, CancellationToken token)
    {
        if (length != SHA256.HashSizeInBytes)
        {
            throw new InvalidDataException($"the checksum has {length} bytes");
        }

        byte[] stated = new byte[SHA256.HashSizeInBytes];
        await from.ReadExactlyAsync(stated, token);
        if (!hash.GetHashAndReset().AsSpan().SequenceEqual(stated))
        {
            throw new InvalidDataException("the checksum does not match what was received");
        }
    }

    private static void WriteHeader(Span<byte> target, byte file, long offset, int length)
    {
        target[0] = file;
        BinaryPrimitives.WriteInt64BigEndian(target[1..], offset);
        BinaryPrimitives.WriteInt32BigEndian(target[9..], length);
    }
}
