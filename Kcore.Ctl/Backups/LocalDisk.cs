using System.Collections.Immutable;
using System.Globalization;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Commands;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Ctl.Backups;

/// <summary>A disk file of this host, which qemu-nbd serves until the object is disposed.</summary>
internal sealed class LocalDisk : IDisposable
{
    private const int DontNeed = 4; // POSIX_FADV_DONTNEED
    private const long CachedBytesMax = 32 << 20;
    private const int EndMilliseconds = 30_000;

    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    /// <summary>qemu-nbd accepts only one client, so this second connection ends when the program does.</summary>
    private readonly Socket _watch = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly NetworkStream _stream;
    private readonly string[] _files;
    private long _cached;

    private LocalDisk(Session session, string[] files, JsonObject node, string access)
    {
        _files = files;
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kctl-");
        try
        {
            string place = Path.Combine(directory.FullName, "disk");
            Run(session, "qemu-nbd", ["--fork", access, "--export-name=disk", $"--socket={place}", "json:" + node.ToJsonString()]);
            _socket.Connect(new UnixDomainSocketEndPoint(place));
            _stream = new NetworkStream(_socket, ownsSocket: true);
            Nbd = new NbdClient(_stream, "disk");
            _watch.Connect(new UnixDomainSocketEndPoint(place));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    public NbdClient Nbd { get; }

    /// <summary>Opens a qcow2 file for reading.</summary>
    /// <param name="hasBases">If false, the disk has only the data of this file.</param>
    /// <exception cref="IOException">The program cannot open the file.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public static LocalDisk Read(Session session, string path, bool hasBases = true) =>
        new(session, hasBases ? [.. DiskLayer.ChainOf(path)] : [path], NodeOf(path, hasBases), "--read-only");

    /// <summary>Opens a disk of any format for reading.</summary>
    /// <param name="node">The options of QEMU for the file.</param>
    /// <exception cref="IOException">The program cannot open the file.</exception>
    public static LocalDisk Read(Session session, string path, JsonObject node) => new(session, [path], node, "--read-only");

    /// <summary>
    /// Lets a method write whole blocks to a file. QEMU compresses them, with up to four threads. It refuses to overwrite a block that the file has, unless
    /// zeros were written there first.
    /// </summary>
    /// <param name="size">The size of the disk afterwards. QEMU compresses only disks that consist of whole blocks, so it is rounded up meanwhile.</param>
    /// <exception cref="IOException">A program has failed.</exception>
    public static void Write(Session session, string path, long size, Action<LocalDisk> write)
    {
        Resize(session, path, WholeBlocks(size));
        var node = new JsonObject { ["driver"] = "compress", ["file"] = NodeOf(path, hasBases: true) };
        using (var disk = new LocalDisk(session, [path], node, "--discard=unmap"))
        {
            write(disk);
            disk.Nbd.Flush();
        }

        Resize(session, path, size);
        Flush(path);
    }

    /// <summary>Rounds a number of bytes up to whole blocks.</summary>
    public static long WholeBlocks(long bytes) => (bytes + BlockSum.BlockBytes - 1) / BlockSum.BlockBytes * BlockSum.BlockBytes;

    /// <summary>Changes the size of a disk, if it has another one.</summary>
    public static void Resize(Session session, string path, long size)
    {
        if (DiskLayer.Read(path).Bytes != size)
        {
            Run(session, "qemu-img", ["resize", "-q", "-f", "qcow2", "--shrink", path, size.ToString(CultureInfo.InvariantCulture)]);
        }
    }

    /// <exception cref="IOException">The program has failed.</exception>
    public static void Run(Session session, string program, ImmutableArray<string> arguments)
    {
        if (session.Surroundings.Run(new ProgramCall(program, arguments, Stream.Null) { Environment = NbdClient.ServerEnvironment }) is not 0 and var code)
        {
            throw new IOException($"{program} ended with {code}");
        }
    }

    /// <summary>Makes a file durable that a program has written.</summary>
    /// <exception cref="IOException">The file has not reached its disk.</exception>
    public static void Flush(string path)
    {
        // On NFS, an exclusive lock would conflict with the locks of a qemu-nbd that is still ending.
        using var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        FileSync.Flush(file);
    }

    /// <summary>Writes blocks without waiting for the result. Zeros fill the last block of a disk.</summary>
    public void WriteAhead(long at, ReadOnlySpan<byte> data)
    {
        int missing = (int)WholeBlocks(data.Length) - data.Length;
        Nbd.WriteAhead(at, missing == 0 ? data : [.. data, .. new byte[missing]]);
        NoteCopied(data.Length);
    }

    /// <inheritdoc cref="NbdClient.ReadBlocks"/>
    public IEnumerable<(long At, ReadOnlyMemory<byte> Data)> ReadBlocks(IEnumerable<long> blocks)
    {
        foreach ((long At, ReadOnlyMemory<byte> Data) piece in Nbd.ReadBlocks(blocks))
        {
            NoteCopied(piece.Data.Length);
            yield return piece;
        }
    }

    /// <summary>Waits until the program has released the locks of its files, because the next one may need them.</summary>
    public void Dispose()
    {
        _stream.Dispose();
        _ = _watch.Poll(TimeSpan.FromMilliseconds(EndMilliseconds), SelectMode.SelectRead);
        _watch.Dispose();
        Uncache();
    }

    private static JsonObject NodeOf(string path, bool hasBases)
    {
        var node = new JsonObject { ["driver"] = "qcow2", ["file"] = new JsonObject { ["driver"] = "file", ["filename"] = path } };
        if (!hasBases)
        {
            node["backing"] = null;
        }

        return node;
    }

    [DllImport("libc", EntryPoint = "posix_fadvise")]
    private static extern int Advise(SafeFileHandle file, long at, long length, int advice);

    private void NoteCopied(long bytes)
    {
        // A long chain has many files to open.
        if ((_cached += bytes) >= CachedBytesMax * (1 + (_files.Length / 8)))
        {
            _cached = 0;
            Uncache();
        }
    }

    /// <summary>Begins to write the files, and removes the rest of them from the page cache. They would push the data of guests out of it.</summary>
    private void Uncache()
    {
        foreach (string path in _files)
        {
            try
            {
                using SafeFileHandle file = File.OpenHandle(path, share: FileShare.ReadWrite);
                _ = Advise(file, 0, 0, DontNeed);
            }
            catch (IOException)
            {
                // A merge has renamed the file. qemu-nbd still has it open.
            }
        }
    }
}
