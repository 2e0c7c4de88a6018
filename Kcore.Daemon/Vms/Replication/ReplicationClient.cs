using System.Text;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Replication;

/// <param name="Reply">Filled when the reply arrives.</param>
internal sealed record AskedSums(ulong Cookie, byte[] Reply);

/// <summary>
/// Writes a copy on another node (<see cref="ReplicationServer"/>). A call returns when its request is sent, so that many small requests do not wait for each other's replies.
/// Only one call may run at a time.
/// </summary>
internal sealed class ReplicationClient
{
    /// <summary>The number of requests without a reply. Their replies fit into the buffers of a connection.</summary>
    private const int AheadMax = 32;

    /// <summary>The longest range of a request without data.</summary>
    private const long RangeMax = 1 << 30;

    private readonly Stream _server;
    private readonly byte[] _header = new byte[CopyRequest.HeaderBytes];

    /// <summary>The requests for checksums that have no reply yet. The server answers them in order.</summary>
    private readonly Queue<AskedSums> _asked = [];

    private ulong _sent;
    private ulong _answered;

    private ReplicationClient(Stream server, long bytes) => (_server, Bytes) = (server, bytes);

    /// <summary>The size of the copy.</summary>
    public long Bytes { get; }

    /// <exception cref="IOException">The connection has ended, or the other node does not serve a copy.</exception>
    public static async Task<ReplicationClient> ConnectAsync(Stream server, CancellationToken token)
    {
        try
        {
            return new ReplicationClient(server, await CopyProtocol.ChooseAsync(server, CopyProtocol.Synchronized, token));
        }
        catch (InvalidDataException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    /// <param name="data">At most <see cref="CopyProtocol.DataMax"/> bytes.</param>
    public Task WriteAsync(long at, ReadOnlyMemory<byte> data, CancellationToken token) => SendAsync(CopyCommand.Write, at, (uint)data.Length, data, token);

    public async Task WriteZeroesAsync(long at, long length, CancellationToken token)
    {
        for (; length > 0; at += RangeMax, length -= RangeMax)
        {
            await SendAsync(CopyCommand.WriteZeroes, at, (uint)Math.Min(length, RangeMax), default, token);
        }
    }

    /// <summary>Asks for the checksums of the blocks in a range, as they are after all earlier requests.</summary>
    public async Task<AskedSums> AskSumsAsync(UInt128 key, long at, int length, CancellationToken token)
    {
        await SendAsync(CopyCommand.Sums, at, (uint)length, BlockSum.BytesOf(key), token);
        var asked = new AskedSums(_sent, new byte[ReplicationServer.SumBytesOf(length)]);
        _asked.Enqueue(asked);
        return asked;
    }

    /// <summary>Waits for the reply to <see cref="AskSumsAsync"/>.</summary>
    /// <returns>One <see cref="BlockSum"/> after the other.</returns>
    public async Task<byte[]> SumsAsync(AskedSums asked, CancellationToken token)
    {
        while (_answered < asked.Cookie)
        {
            await AnswerAsync(token);
        }

        return asked.Reply;
    }

    /// <summary>Returns when the other node has durably saved what its copy has in these ranges.</summary>
    /// <param name="ranges">Whole blocks. On a connection for checksums, each range is one block.</param>
    /// <param name="isOptional">As <see cref="BlockSaving.Optional"/>. Needs <see cref="CopyBases.HasEarlierState"/>.</param>
    public async Task KeepAsync(DiskRange[] ranges, bool isOptional, CancellationToken token)
    {
        ushort kind = isOptional ? CopyRequest.Optional : default;
        foreach (DiskRange range in ranges)
        {
            for (long at = range.From; at < range.To; at += RangeMax)
            {
                long length = Math.Min(RangeMax, range.To - at);
                ushort flags = at + length == ranges[^1].To ? (ushort)(kind | CopyRequest.Flushes) : kind;
                await SendAsync(CopyCommand.Keep, at, (uint)length, default, token, flags);
            }
        }

        await SettleAsync(token);
    }

    /// <summary>Returns when the copy has everything that was sent, and it survives a power failure.</summary>
    /// <param name="state">Names the content of the copy in its label.</param>
    public async Task CheckpointAsync(string state, CancellationToken token)
    {
        byte[] name = Encoding.UTF8.GetBytes(state);
        await SettleAsync(token);
        await SendAsync(CopyCommand.Checkpoint, 0, (uint)name.Length, name, token);
        await SettleAsync(token);
    }

    /// <summary>Returns when all requests have their replies.</summary>
    public async Task SettleAsync(CancellationToken token)
    {
        while (_answered < _sent)
        {
            await AnswerAsync(token);
        }
    }

    private async Task SendAsync(
        CopyCommand command, long at, uint length, ReadOnlyMemory<byte> data, CancellationToken token, ushort flags = 0)
    {
        if (_sent - _answered == AheadMax)
        {
            await AnswerAsync(token);
        }

        new CopyRequest(command, flags, ++_sent, (ulong)at, length).Write(_header);
        await _server.WriteAsync(_header, token);
        await _server.WriteAsync(data, token);
        await _server.FlushAsync(token);
    }

    private async Task AnswerAsync(CancellationToken token)
    {
        Memory<byte> reply = _header.AsMemory(0, CopyReply.HeaderBytes);
        await _server.ReadExactlyAsync(reply, token);
        _answered++;
        if (CopyReply.Read(reply.Span).Error is not 0 and var error)
        {
            throw new IOException($"the copy reports error {error}");
        }

        if (_asked.TryPeek(out AskedSums? asked) && asked.Cookie == _answered)
        {
            await _server.ReadExactlyAsync(_asked.Dequeue().Reply, token);
        }
    }
}
