using Kcore.Daemon.Reconciliation;
using Kcore.Transfers.Formats;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <summary>A read, a write, a zeroing or a flush on its way through the block nodes.</summary>
internal sealed record BlockRequest(CopyCommand Command, long At, int Length, byte[] Data)
{
    public static BlockRequest Flush { get; } = new(CopyCommand.Flush, 0, 0, []);

    public bool IsChange => Command is CopyCommand.Write or CopyCommand.WriteZeroes;

    public static BlockRequest Read(long at) => new(CopyCommand.Read, at, FileContent.PageBytes, []);

    public static BlockRequest Write(long at, byte[] data) => new(CopyCommand.Write, at, data.Length, data);

    public static BlockRequest Zero(long at) => new(CopyCommand.WriteZeroes, at, FileContent.PageBytes, []);
}

/// <summary>The NBD client of QEMU (block/nbd.c). It has up to 16 requests in flight, and reconnects only for a request.</summary>
/// <param name="reconnectSeconds">How long a request waits for a new connection before it fails.</param>
internal sealed class NbdTarget(SimulatedProcess qemu, string socket, string export, int reconnectSeconds) : IDisposable
{
    private const int Slots = 16;

    /// <summary>A cookie names a slot. Newer versions count from 1, and older ones derive it from an address.</summary>
    private readonly ulong _firstCookie = qemu.Machine.QemuVersion >= new Version(8, 1) ? 1 : 1UL << 40;

    /// <summary>Each gets the errno of its reply, or null if the connection ends.</summary>
    private readonly TaskCompletionSource<uint?>?[] _replies = new TaskCompletionSource<uint?>?[Slots];
    private readonly SemaphoreSlim _free = new(Slots);
    private Task<bool>? _reconnection;
    private Stream? _server;
    private bool _isClosed;

    public long Bytes { get; private set; }

    /// <summary>Set by the forced end of a job. It does not end the wait for a server that is connected.</summary>
    public bool IsCancelled { get; set; }

    public async Task ConnectAsync()
    {
        Stream server = await qemu.ConnectAsync(socket, CancellationToken.None);
        try
        {
            Bytes = await CopyProtocol.ChooseAsync(server, export, CancellationToken.None);
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }

        _server = server;
        qemu.Spawn(() => ReadRepliesAsync(server));
    }

    /// <exception cref="IOException">The server has answered with an error, or there is no connection.</exception>
    public async Task SendAsync(BlockRequest request)
    {
        using Turn turn = await Turn.TakeAsync(_free);
        while (_server is not null || await (_reconnection = _reconnection is { IsCompleted: false } ? _reconnection : ReconnectAsync()))
        {
            switch (_server is null ? null : await Send(_server, request))
            {
                case 0:
                    return;
                case { } error:
                    throw new IOException("the NBD server reports an error", (int)error);
            }
        }

        throw new IOException("the NBD connection has ended", Volume.InputOutputError);
    }

    public void Dispose()
    {
        _isClosed = true;
        Disconnect(_server);
    }

    private Task<uint?> Send(Stream server, BlockRequest request)
    {
        int slot = Array.IndexOf(_replies, null);
        var reply = new TaskCompletionSource<uint?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _replies[slot] = reply;
        byte[] message = [.. new byte[CopyRequest.HeaderBytes], .. request.Data];
        new CopyRequest(request.Command, 0, _firstCookie + (ulong)slot, (ulong)request.At, (uint)request.Length).Write(message);
        try
        {
            server.Write(message);
        }
        catch (IOException)
        {
            Disconnect(server);
        }

        return reply.Task;
    }

    private async Task ReadRepliesAsync(Stream server)
    {
        byte[] header = new byte[CopyReply.HeaderBytes];
        while (await server.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false) == header.Length && server == _server)
        {
            var reply = CopyReply.Read(header);
            ulong slot = reply.Cookie - _firstCookie;
            TaskCompletionSource<uint?> waiting = (slot < Slots ? _replies[slot] : null) ?? throw new InvalidDataException("QEMU gets a reply to no request");
            _replies[slot] = null;
            waiting.SetResult(reply.Error);
        }

        Disconnect(server);
    }

    private async Task<bool> ReconnectAsync()
    {
        for (int waited = 0, pause = 1, next = 0; waited < reconnectSeconds && !IsCancelled && !_isClosed; waited++)
        {
            try
            {
                if (waited == next)
                {
                    await ConnectAsync();
                    return true;
                }
            }
            catch (Exception e) when (e is IOException or InvalidDataException)
            {
                (next, pause) = (waited + pause, Math.Min(2 * pause, 16));
            }

            await Task.Delay(TimeSpan.FromSeconds(1), qemu);
        }

        return false;
    }

    private void Disconnect(Stream? server)
    {
        if (server is not null && server == _server)
        {
            _server = null;
            server.Dispose();
            Array.ForEach(_replies, reply => reply?.SetResult(null));
            Array.Clear(_replies);
        }
    }
}
