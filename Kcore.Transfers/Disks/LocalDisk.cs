using System.Globalization;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Transfers.Disks;

/// <summary>A disk file of this host, which qemu-nbd serves until the object is disposed.</summary>
internal sealed class LocalDisk : IDisposable
{
    /// <summary>QEMU reads a chain recursively, and crashes with about 1000 files. Older versions of Kcore have made such chains.</summary>
    public const int DepthMax = 256;

    private static readonly TimeSpan EndLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StartPoll = TimeSpan.FromMilliseconds(2);

    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly ChildProgram _server;
    private readonly NetworkStream _stream;
    private long _cached;

    /// <param name="place">The path of the socket, which is needed only until all clients have connected.</param>
    private LocalDisk(TransferContext context, string place, JsonObject node, params string[] options)
    {
        try
        {
            _server = new ChildProgram(
                context,
                "qemu-nbd",
                [.. options, "--export-name=disk", $"--socket={place}", "json:" + node.ToJsonString()],
                NbdClient.ServerEnvironment.Select(variable => KeyValuePair.Create(variable.Key, (string?)variable.Value)));
            while (!TryConnect(place))
            {
                context.Token.ThrowIfCancellationRequested();
                if (_server.EndsWithin(StartPoll))
                {
                    throw _server.Failure();
                }
            }

            _stream = new NetworkStream(_socket, ownsSocket: true);
            Nbd = Greet();
        }
        catch
        {
            _socket.Dispose();
            _server?.Dispose();
            throw;
        }
    }

    public NbdClient Nbd { get; }

    /// <summary>The files that this disk removes from the page cache.</summary>
    private string[] Files { get; init; } = [];

    /// <summary>How <see cref="Files"/> are opened. .NET locks a file that it only reads, so writes to it would fail on SMB.</summary>
    private FileAccess Access { get; init; } = FileAccess.Read;

    /// <summary>Serves the older files of a chain that has more than <see cref="DepthMax"/>.</summary>
    private LocalDisk? Rest { get; init; }

    /// <summary>Opens a qcow2 file for reading.</summary>
    /// <param name="hasBases">If false, the disk has only the data of this file.</param>
    /// <exception cref="IOException">The program cannot open the file.</exception>
    /// <exception cref="InvalidDataException">A file is damaged.</exception>
    public static LocalDisk Read(TransferContext context, string path, bool hasBases = true) =>
        Open(place => hasBases
            ? ReadChain(context, place, [.. DiskLayer.ChainOf(path)])
            : new LocalDisk(context, place, NodeOf(path, hasBases: false), "--read-only") { Files = [path] });

    /// <summary>Opens a disk of any format for reading.</summary>
    /// <param name="node">The options of QEMU for the file.</param>
    /// <exception cref="IOException">The program cannot open the file.</exception>
    public static LocalDisk Read(TransferContext context, string path, JsonObject node) =>
        Open(place => new LocalDisk(context, place, node, "--read-only") { Files = [path] });

    /// <summary>
    /// Lets a method write whole blocks to a file. QEMU compresses them, with up to four threads. It refuses to overwrite a block that the file has, unless
    /// zeros were written there first.
    /// </summary>
    /// <param name="size">The size of the disk afterwards. QEMU compresses only disks that consist of whole blocks, so it is rounded up meanwhile.</param>
    /// <exception cref="IOException">A program has failed.</exception>
    public static void Write(TransferContext context, string path, long size, Action<LocalDisk> write)
    {
        Resize(context, path, WholeBlocks(size));
        var node = new JsonObject { ["driver"] = "compress", ["file"] = NodeOf(path, hasBases: true) };
        using (LocalDisk disk = Open(
            place => new LocalDisk(context, place, node, "--discard=unmap") { Files = [path], Access = FileAccess.Write }))
        {
            write(disk);
            disk.Nbd.Flush();
        }

        Resize(context, path, size);
        Flush(path);
    }

    /// <summary>Rounds a number of bytes up to whole blocks.</summary>
    public static long WholeBlocks(long bytes) => (bytes + BlockSum.BlockBytes - 1) / BlockSum.BlockBytes * BlockSum.BlockBytes;

    /// <summary>Changes the size of a disk, if it has another one.</summary>
    public static void Resize(TransferContext context, string path, long size)
    {
        if (DiskLayer.Read(path).Bytes != size)
        {
            ChildProgram.Run(
                context, "qemu-img", "resize", "-q", "-f", "qcow2", "--shrink", NameOf(path), size.ToString(CultureInfo.InvariantCulture));
        }
    }

    /// <summary>Returns the argument of qemu-img for a qcow2 file that it changes.</summary>
    public static string NameOf(string path) => TakesLocks(path) ? path : "json:" + NodeOf(path, hasBases: true).ToJsonString();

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
        _ = _server.EndsWithin(EndLimit);
        _server.Dispose();
        Rest?.Dispose();
        Uncache();
    }

    private static LocalDisk Open(Func<string, LocalDisk> serve)
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-");
        try
        {
            return serve(Path.Combine(directory.FullName, "disk"));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    /// <param name="chain">The latest file first.</param>
    private static LocalDisk ReadChain(TransferContext context, string place, string[] chain)
    {
        JsonObject node = NodeOf(chain[0], hasBases: true);
        string restPlace = Path.Combine(Path.GetDirectoryName(place)!, chain.Length.ToString(CultureInfo.InvariantCulture));
        LocalDisk? rest = chain.Length > DepthMax ? ReadChain(context, restPlace, chain[DepthMax..]) : null;
        try
        {
            if (rest is not null)
            {
                // QEMU lets options replace a base only with another file. This one is empty, and has the other server as its base.
                string link = restPlace + ".qcow2", below = string.Concat(Enumerable.Repeat("backing.", DepthMax));
                string server = $"nbd+unix:///disk?socket={Uri.EscapeDataString(restPlace)}", size = rest.Nbd.Size.ToString(CultureInfo.InvariantCulture);
                ChildProgram.Run(context, "qemu-img", "create", "-q", "-u", "-f", "qcow2", "-b", server, "-F", "raw", link, size);
                (node[below + "driver"], node[below + "file.filename"]) = ("qcow2", link);
            }

            return new LocalDisk(context, place, node, "--read-only", "--shared=2") { Files = chain, Rest = rest };
        }
        catch
        {
            rest?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// On SMB, QEMU would conflict with its own locks. On NFS 3, they would outlast a dead host. The locks of the folder keep other
    /// commands away.
    /// </summary>
    private static bool TakesLocks(string path) => !FileLock.IsOnSmb(path) && !BackupMount.IsOnNfs3(path);

    private static JsonObject NodeOf(string path, bool hasBases)
    {
        var node = new JsonObject { ["driver"] = "qcow2", ["file"] = new JsonObject { ["driver"] = "file", ["filename"] = path } };
        if (!TakesLocks(path))
        {
            node["file"]!["locking"] = "off";
        }

        if (!hasBases)
        {
            node["backing"] = null;
        }

        return node;
    }

    private bool TryConnect(string place)
    {
        try
        {
            if (File.Exists(place))
            {
                _socket.Connect(new UnixDomainSocketEndPoint(place));
            }
        }
        catch (SocketException)
        {
            // The program does not listen yet, or has ended.
        }

        return _socket.Connected;
    }

    private NbdClient Greet()
    {
        try
        {
            return new NbdClient(_stream, "disk");
        }
        catch (IOException) when (_server.EndsWithin(EndLimit))
        {
            // The program listens before it opens its files.
            throw _server.Failure();
        }
    }

    private void NoteCopied(long bytes)
    {
        // A long chain has many files to open.
        if ((_cached += bytes) >= PageCache.BytesMax * (1 + (Files.Length / 8)))
        {
            _cached = 0;
            Uncache();
        }
    }

    /// <summary>Removes the files from the page cache.</summary>
    private void Uncache()
    {
        foreach (string path in Files)
        {
            try
            {
                using SafeFileHandle file = File.OpenHandle(path, access: Access, share: FileShare.ReadWrite);
                PageCache.Release(file);
            }
            catch (IOException)
            {
                // A merge has renamed the file. qemu-nbd still has it open.
            }
        }
    }
}
