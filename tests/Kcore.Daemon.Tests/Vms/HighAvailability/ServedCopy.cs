using System.Net.Sockets;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Replication;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The node with the copy of a disk. The test interrupts its connections.</summary>
internal sealed class ServedCopy : IAsyncDisposable
{
    private readonly bool _isReadOnly;
    private CancellationTokenSource _end = new();
    private Task _serving = Task.CompletedTask;
    private Connection? _connection;
    private long _received;

    public ServedCopy(string path, long bytes)
    {
        Path = path;
        using FileStream file = File.Create(path);
        file.SetLength(bytes);
    }

    private ServedCopy(string path) => (Path, _isReadOnly) = (path, true);

    public string Path { get; }

    /// <summary>Called before each flush of the file. The flush waits for it.</summary>
    public Action? BeforeFlush { get; set; }

    /// <summary>Called before each read of the file, with its position.</summary>
    public Action<long>? BeforeRead { get; set; }

    /// <summary>The blocks that were saved durably, by their positions.</summary>
    public Dictionary<long, byte[]> Kept { get; private init; } = [];

    public bool IsReachable { get; set; } = true;

    /// <summary>Whether all writes to the copy fail.</summary>
    public bool IsBroken { get; set; }

    /// <summary>As for <see cref="ReplicationServer"/>.</summary>
    public bool IsSound { get; set; } = true;

    /// <summary>The name of the state that was flushed last.</summary>
    public string? Base { get; set; }

    /// <summary>Why the last connection ended. Null if the client has disconnected.</summary>
    public Exception? Failure { get; private set; }

    public long Received => Interlocked.Read(ref _received) + (_connection?.Received ?? 0);

    /// <summary>Returns a second server of the same file, as for a comparison.</summary>
    public ServedCopy ForChecksums() => new(Path) { Kept = Kept };

    public async Task<PeerConnection> ConnectAsync(CancellationToken token)
    {
        if (!IsReachable)
        {
            throw new IOException("no route to host");
        }

        await EndAsync();
        (Socket client, Socket server) = await SocketPair.OpenAsync(System.IO.Path.GetDirectoryName(Path)!, token);
        _connection = new Connection(server);
        _end = new CancellationTokenSource();
        _serving = ServeAsync(_connection, _end.Token);
        var stream = new NetworkStream(client, ownsSocket: true);
        return new PeerConnection(stream, stream);
    }

    /// <summary>Ends the present connection.</summary>
    public async Task EndAsync()
    {
        // The relay may connect again before this call continues. That connection stays.
        (CancellationTokenSource end, Task serving, Connection? connection) = (_end, _serving, _connection);
        await end.CancelAsync();
        await serving;
        if (connection is not null && Interlocked.CompareExchange(ref _connection, null, connection) == connection)
        {
            Interlocked.Add(ref _received, connection.Received);
        }
    }

    /// <summary>Ends the connection, and loses some of what was not flushed.</summary>
    /// <param name="flushed">What the copy had at the last flush or before.</param>
    public async Task LosePowerAsync(byte[] flushed, Random random)
    {
        const int Block = 4096;
        IsSound = false;
        await EndAsync();
        using SafeFileHandle disk = File.OpenHandle(Path, FileMode.Open, FileAccess.ReadWrite);
        for (int at = 0; at < flushed.Length; at += Block)
        {
            if (random.Next(2) == 0)
            {
                RandomAccess.Write(disk, flushed.AsSpan(at, Math.Min(Block, flushed.Length - at)), at);
            }
        }
    }

    /// <summary>Stops answering on the present connection, which stays open.</summary>
    public void Hang() => _connection!.IsHanging = true;

    public async ValueTask DisposeAsync() => await EndAsync();

    private async Task ServeAsync(Connection connection, CancellationToken token)
    {
        Failure = null;
        await using (connection)
        {
            using SafeFileHandle disk = File.OpenHandle(Path, FileMode.Open, IsBroken ? FileAccess.Read : FileAccess.ReadWrite, FileShare.ReadWrite);
            try
            {
                var file = new WatchedFile(new LinuxFile(disk), this);
                var server = new ReplicationServer(file, file.Length, IsSound)
                {
                    AfterFlush = state => Base = state,
                    IsReadOnly = _isReadOnly,
                    Keeper = new Keeper(Kept),
                };
                await server.ServeAsync(connection, token);
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                Failure = e;
            }
        }
    }

    private sealed class Keeper(Dictionary<long, byte[]> kept) : IBlockKeeper
    {
        private readonly Dictionary<long, byte[]> _unflushed = [];

        public void Add(ReadOnlySpan<byte> block, long at) => _unflushed.Add(at, block.ToArray());

        public bool TryAdd(ReadOnlySpan<byte> block, long at) => _unflushed.TryAdd(at, block.ToArray());

        public void Flush()
        {
            _unflushed.ToList().ForEach(block => kept.Add(block.Key, block.Value));
            _unflushed.Clear();
        }
    }

    private sealed class WatchedFile(HostFile file, ServedCopy owner) : HostFile
    {
        public override long Length => file.Length;

        public override void Sync(bool isDataOnly = false)
        {
            owner.BeforeFlush?.Invoke();
            file.Sync(isDataOnly);
        }

        public override void SetLength(long value) => file.SetLength(value);

        public override int ReadAt(Span<byte> buffer, long at)
        {
            owner.BeforeRead?.Invoke(at);
            return file.ReadAt(buffer, at);
        }

        public override ValueTask<int> ReadAtAsync(Memory<byte> buffer, long at, CancellationToken token) => file.ReadAtAsync(buffer, at, token);

        public override void WriteAt(ReadOnlySpan<byte> buffer, long at) => file.WriteAt(buffer, at);

        public override bool TryClear(long at, long bytes) => file.TryClear(at, bytes);

        public override bool TryShare(HostFile source, long at, long bytes) => file.TryShare(source, at, bytes);

        public override List<(long From, long To)> DataRanges() => file.DataRanges();

        public override bool IsHole(long at, long bytes) => file.IsHole(at, bytes);

        public override void SetLastWrite(DateTime utc) => file.SetLastWrite(utc);

        public override void Uncache() => file.Uncache();
    }

    private sealed class Connection(Socket socket) : NetworkStream(socket, ownsSocket: true)
    {
        public volatile bool IsHanging;

        public long Received { get; private set; }

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            int read = await base.ReadAsync(buffer, cancellationToken);
            if (IsHanging)
            {
                await Task.Delay(Timeout.Infinite, cancellationToken);
            }

            Received += read;
            return read;
        }
    }
}
