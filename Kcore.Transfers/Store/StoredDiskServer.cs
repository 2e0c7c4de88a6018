using System.Buffers;
using System.Net.Sockets;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Store;

/// <summary>Lets NBD clients read a disk of a backup in place. A read of data that does not match its checksum fails.</summary>
internal sealed class StoredDiskServer : IDisposable
{
    /// <summary>EPERM, EIO and EINVAL.</summary>
    private const uint NotPermitted = 1, Unreadable = 5, Invalid = 22;

    private readonly TransferContext _context;
    private readonly string _file;
    private readonly StoredDisk _disk;
    private readonly Socket _listener;
    private readonly CancellationTokenSource _ending = new();
    private readonly Lock _reading = new();
    private readonly Task _serving;

    /// <param name="file">As from <see cref="BackupFolder.DiskOf"/>. The caller holds its folder.</param>
    /// <param name="socket">A path in a directory that only the clients can enter.</param>
    /// <inheritdoc cref="StoredDisk(TransferContext, string, string, bool)" path="/exception"/>
    public StoredDiskServer(TransferContext context, string file, string socket)
    {
        (_context, _file, _disk) = (context, file, new StoredDisk(context, file));
        try
        {
            _listener = UnixListener.Open(socket);
        }
        catch
        {
            _disk.Dispose();
            throw;
        }

        _serving = AcceptAsync(_ending.Token);
    }

    /// <summary>Why a read has failed first. Null if none has.</summary>
    public string? Fault { get; private set; }

    public void Dispose()
    {
        _ending.Cancel();
        _serving.GetAwaiter().GetResult();
        _listener.Dispose();
        _ending.Dispose();
        _disk.Dispose();
    }

    private async Task AcceptAsync(CancellationToken token)
    {
        List<Task> clients = [];
        try
        {
            while (true)
            {
                Socket client = await _listener.AcceptAsync(token);
                clients.RemoveAll(served => served.IsCompleted);
                clients.Add(Task.Run(() => ServeAsync(client, token), CancellationToken.None));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(clients);
        }
    }

    private async Task ServeAsync(Socket socket, CancellationToken token)
    {
        await using var client = new NetworkStream(socket, ownsSocket: true);
        try
        {
            byte[] header = new byte[CopyRequest.HeaderBytes];
            for (bool isWanted = await CopyProtocol.OfferReadOnlyAsync(client, _disk.Size, token); isWanted;)
            {
                await client.ReadExactlyAsync(header, token);
                var request = CopyRequest.Read(header);

                // A client that sends data to a read-only disk breaks the protocol.
                isWanted = request is { Command: not CopyCommand.Disconnect, DataLength: 0 };
                await (isWanted ? client.WriteAsync(ReplyTo(request), token) : ValueTask.CompletedTask);
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or OperationCanceledException)
        {
            // The client has left, or the server ends.
        }
    }

    private ReadOnlyMemory<byte> ReplyTo(CopyRequest request)
    {
        bool isInside = request.At <= (ulong)_disk.Size && request.Length <= (ulong)_disk.Size - request.At;
        byte[] data = new byte[request.Command == CopyCommand.Read && isInside ? request.Length : 0];
        uint error = request.Command switch
        {
            CopyCommand.Read when !isInside => Invalid,
            CopyCommand.Read => TryRead((long)request.At, data) ? 0 : Unreadable,
            CopyCommand.Flush => 0,
            _ => NotPermitted,
        };
        var reply = new ArrayBufferWriter<byte>(CopyReply.HeaderBytes + data.Length);
        new CopyReply(error, request.Cookie).Write(reply);
        reply.Write(error == 0 ? data : []);
        return reply.WrittenMemory;
    }

    private bool TryRead(long at, Span<byte> into)
    {
        lock (_reading)
        {
            try
            {
                _disk.ReadAt(at, into);
                return true;
            }
            catch (Exception e) when (e is IOException or InvalidDataException)
            {
                if (Fault is null && e is InvalidDataException)
                {
                    // The note makes the next backup a full one.
                    new BackupDamage().Note(_context, _file, e.Message);
                }

                Fault ??= e.Message;
                return false;
            }
        }
    }
}
