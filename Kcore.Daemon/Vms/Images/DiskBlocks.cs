using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Images;

/// <summary>
/// The form in which nodes send each other a raw disk. Each block that is not zero follows its offset (8 bytes, big-endian). The size of the disk and the
/// SHA-256 of all bytes up to there end the stream. This digest does not depend on where a file has holes, and holes take no time.
/// </summary>
internal static class DiskBlocks
{
    private const int Block = SparseFile.BlockBytes;
    private const int Header = sizeof(long);

    /// <summary>Returns the space that a disk takes.</summary>
    public static long DataBytes(string disk)
    {
        using HostFile file = Host.Files.Open(disk, OpenMode.Read, followsLinks: true);
        return file.DataRanges().Sum(range => range.To - range.From);
    }

    /// <param name="report">Receives the bytes that were read, and those of the whole disk. Holes do not count.</param>
    /// <returns>The digest in hexadecimal digits.</returns>
    public static async Task<string> SendAsync(
        string disk, Stream target, Action<long, long>? report, CancellationToken token, SendingPace? pace = null)
    {
        using HostFile file = Host.Files.Open(disk, OpenMode.Read, followsLinks: true);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] frame = new byte[Header + Block];
        var data = new DataMap(file);
        long size = file.Length, at = 0;
        foreach ((long from, long to) in data.Ranges)
        {
            for (at = Math.Max(at, from / Block * Block); at < to; at += Block)
            {
                int length = (int)Math.Min(Block, size - at);
                file.Position = at;
                await file.ReadExactlyAsync(frame.AsMemory(Header, length), token);
                if (frame.AsSpan(Header, length).ContainsAnyExcept((byte)0))
                {
                    BinaryPrimitives.WriteInt64BigEndian(frame, at);
                    hash.AppendData(frame, 0, Header + length);
                    await target.WriteAsync(frame.AsMemory(0, Header + length), token);
                    await (pace?.WaitAsync(length, token) ?? Task.CompletedTask);
                }

                report?.Invoke(data.BytesBefore(at + length), data.Bytes);
            }
        }

        BinaryPrimitives.WriteInt64BigEndian(frame, size);
        hash.AppendData(frame, 0, Header);
        byte[] digest = hash.GetCurrentHash();
        await target.WriteAsync(frame.AsMemory(0, Header), token);
        await target.WriteAsync(digest, token);
        return Convert.ToHexStringLower(digest);
    }

    /// <summary>Writes a sparse file, and flushes it.</summary>
    /// <param name="report">Receives the bytes that have arrived. Holes do not count.</param>
    public static async Task<string> ReceiveAsync(Stream source, long size, string path, Action<long> report, CancellationToken token)
    {
        using var file = new SparseFile(path);
        file.Clear();
        long received = 0;
        string digest = await ReceiveAsync(source, size, Write, token);
        file.Flush();
        return digest;

        void Write(long at, ReadOnlyMemory<byte> block)
        {
            file.Skip(at - file.Length);
            file.Write(block.Span);
            received += block.Length;
            report(received);
        }
    }

    /// <param name="write">Receives the offset and the content of each block, in ascending order. The last block is empty, and marks the end.</param>
    /// <returns>The digest in hexadecimal digits.</returns>
    /// <exception cref="InvalidDataException">The stream is damaged.</exception>
    /// <exception cref="EndOfStreamException">The stream is incomplete.</exception>
    public static async Task<string> ReceiveAsync(Stream source, long size, Action<long, ReadOnlyMemory<byte>> write, CancellationToken token)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] frame = new byte[Header + Block];
        for (long end = 0, at = -1; at != size;)
        {
            await source.ReadExactlyAsync(frame.AsMemory(0, Header), token);
            at = BinaryPrimitives.ReadInt64BigEndian(frame);
            if (at < end || at > size)
            {
                throw new InvalidDataException("a block is at a wrong offset");
            }

            int length = (int)Math.Min(Block, size - at);
            await source.ReadExactlyAsync(frame.AsMemory(Header, length), token);
            hash.AppendData(frame, 0, Header + length);
            write(at, frame.AsMemory(Header, length));
            end = at + length;
        }

        byte[] sent = new byte[SHA256.HashSizeInBytes];
        await source.ReadExactlyAsync(sent, token);
        return sent.AsSpan().SequenceEqual(hash.GetCurrentHash())
            ? Convert.ToHexStringLower(sent)
            : throw new InvalidDataException("the data was damaged on its way");
    }
}
