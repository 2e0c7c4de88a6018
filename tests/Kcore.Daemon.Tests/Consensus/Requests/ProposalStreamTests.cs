using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Gossip;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Consensus.Requests;

/// <summary>Many requests on one stream.</summary>
public sealed class ProposalStreamTests : IAsyncLifetime
{
    private static readonly ClusterRef Cluster = new(Commands.Cluster, 1);
    private static readonly TimeSpan Timeout = Until.Timeout;

    private NetworkStream _server = null!;
    private ProposalStream _lane = null!;

    public async ValueTask InitializeAsync()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        Socket client = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        _server = new NetworkStream(await listener.AcceptSocketAsync(), ownsSocket: true);
        _lane = new ProposalStream(new NetworkStream(client, ownsSocket: true));
    }

    [Fact]
    public async Task Every_question_gets_its_own_answer_in_whatever_order_they_come()
    {
        Task<ConsensusReply>[] asked = [.. Enumerable.Range(0, 100).Select(i => AskAsync((byte)i))];
        List<ConsensusRequest> heard = [];
        while (heard.Count < asked.Length)
        {
            heard.Add(await HearAsync());
        }

        Assert.Equal(asked.Length, heard.Select(h => h.Number).Distinct().Count());
        heard.Reverse();
        foreach (ConsensusRequest request in heard)
        {
            await AnswerAsync(request.Number, request.Command);
        }

        for (int i = 0; i < asked.Length; i++)
        {
            Assert.Equal([(byte)i], (await asked[i].WaitAsync(Timeout)).Result.ToArray());
        }
    }

    [Fact]
    public async Task A_read_goes_among_the_commands_and_is_told_apart()
    {
        Task<ConsensusReply> command = AskAsync(1);
        ConsensusRequest first = await HearAsync();
        Task<ConsensusReply> read = _lane.AskAsync(new ConsensusRequest(Cluster, default), default, StreamKind.Read);
        ConsensusRequest second = await HearAsync(StreamKind.Read);
        Assert.True(second.Command.IsEmpty);
        await AnswerAsync(second.Number, new byte[] { 9 });
        Assert.Equal([9], (await read.WaitAsync(Timeout)).Result.ToArray());
        await AnswerAsync(first.Number, first.Command);
        Assert.Equal([1], (await command.WaitAsync(Timeout)).Result.ToArray());
    }

    [Fact]
    public async Task An_answer_nobody_waits_for_any_more_disturbs_nobody()
    {
        using var impatient = new CancellationTokenSource();
        Task<ConsensusReply> given = _lane.AskAsync(new ConsensusRequest(Cluster, new byte[] { 1 }), impatient.Token);
        ConsensusRequest first = await HearAsync();
        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given);

        Task<ConsensusReply> next = AskAsync(2);
        ConsensusRequest second = await HearAsync();
        await AnswerAsync(first.Number, first.Command);
        await AnswerAsync(12345, first.Command);
        await AnswerAsync(second.Number, second.Command);

        Assert.Equal([2], (await next.WaitAsync(Timeout)).Result.ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task When_the_stream_ends_or_carries_nonsense_nobody_waits(bool isNonsense)
    {
        Task<ConsensusReply>[] asked = [.. Enumerable.Range(0, 10).Select(i => AskAsync((byte)i))];
        await HearAsync();
        if (isNonsense)
        {
            await StreamFrame.WriteAsync(_server, new StreamFrame(StreamKind.Propose, false, new byte[] { 0xC1, 0xFF }), default);
        }
        else
        {
            await _server.DisposeAsync();
        }

        foreach (Task<ConsensusReply> one in asked)
        {
            await Assert.ThrowsAsync<IOException>(() => one.WaitAsync(Timeout));
        }

        Assert.True(_lane.IsBroken);
        await Assert.ThrowsAsync<IOException>(() => AskAsync(1).WaitAsync(Timeout));
    }

    [Fact]
    public async Task Closing_the_lane_fails_all_requests_that_wait()
    {
        Task<ConsensusReply> asked = AskAsync(1);
        await HearAsync();
        await _lane.DisposeAsync();
        await Assert.ThrowsAsync<IOException>(() => asked.WaitAsync(Timeout));
    }

    public async ValueTask DisposeAsync()
    {
        await _lane.DisposeAsync();
        await _server.DisposeAsync();
    }

    private Task<ConsensusReply> AskAsync(byte command) => _lane.AskAsync(new ConsensusRequest(Cluster, new[] { command }), default);

    private async Task<ConsensusRequest> HearAsync(StreamKind kind = StreamKind.Propose)
    {
        using var limit = new CancellationTokenSource(Timeout);
        StreamFrame frame = (await StreamFrame.ReadAsync(_server, limit.Token))!.Value;
        Assert.Equal(kind, frame.Kind);
        return ConsensusRequest.Decode(frame.Body);
    }

    private ValueTask AnswerAsync(ulong number, ReadOnlyMemory<byte> result) => StreamFrame.WriteAsync(
        _server, new StreamFrame(StreamKind.Propose, false, new ConsensusReply((ProposeFailure?)null, result, null, null, number).Encode()), default);
}
