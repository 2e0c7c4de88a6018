using System.Buffers.Binary;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Raft;
using Kcore.TestKit;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Consensus;

/// <summary>Linearizable reads of the catalog, on a single node with its real loops, log and database.</summary>
public sealed class ConfirmedCatalogTests : IAsyncLifetime
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly LoneNode _node = new();

    private ConsensusLoop<ConsensusResult, ConsensusChange> Log => _node.Consensus.Open!.Loop;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task What_was_committed_a_moment_ago_is_in_the_answer()
    {
        await _node.StartAsync();
        await DoAsync(Commands.Pool());
        for (uint i = 1; i <= 30; i++)
        {
            await DoAsync(Commands.Allocate(i));
            ulong index = await AppliedAsync();
            ConfirmedView view = await _node.Confirmed.ReadAsync(Timeout, default);
            Assert.Null(view.Doubt);
            Assert.Equal(i, (uint)view.Snapshot.View.Leases.Count);
            Assert.Equal(index, view.LogIndex);
        }
    }

    [Fact]
    public async Task What_changes_nothing_does_not_keep_a_reader_waiting()
    {
        await _node.StartAsync();
        await DoAsync(Commands.Pool());
        Assert.IsType<ConsensusResult.Done>(await Log.ProposeAsync(CommandCodec.Encode(Commands.Release(77)), default));
        Assert.IsType<ConsensusResult.Refused>(await Log.ProposeAsync(new byte[] { 1, 1 }, default));

        // This entry contains no command.
        Assert.Equal(ProposeOutcome.Appended, await Log.ReconfigureAsync(Configuration.Of([Log.Status.Self], learners: [Nobody]), default));
        await Until.SeenAsync(Timeout, "it is committed", () => Task.FromResult(Log.Status is { IsJoint: false, Learners.Length: 1 } s && s.CommitIndex == s.LastIndex ? null : "not yet"));
        Assert.Null((await _node.Confirmed.ReadAsync(Timeout, default)).Doubt);
    }

    [Fact]
    public async Task Without_a_quorum_what_is_known_is_answered_in_time_and_said_to_be_doubtful()
    {
        await _node.StartAsync();
        await DoAsync(Commands.Pool());
        await DoAsync(Commands.Allocate(1));
        ConfirmedView before = await _node.Confirmed.ReadAsync(Timeout, default);
        await LoseQuorumAsync();

        // At first, this node still considers itself the leader.
        ConfirmedView stale = await _node.Confirmed.ReadAsync(TimeSpan.FromMilliseconds(300), default);
        Assert.Contains("no quorum of the voters confirmed it within 0.3 s", stale.Doubt, StringComparison.Ordinal);
        Assert.Single(stale.Snapshot.View.Leases);
        Assert.Equal(before.LogIndex, stale.LogIndex);

        await Until.SeenAsync(Timeout, "it steps down", () => Task.FromResult(Log.Status.Role == RaftRole.Leader ? "it leads" : null));
        Assert.NotNull((await _node.Confirmed.ReadAsync(TimeSpan.FromMilliseconds(300), default)).Doubt);

        using var gone = new CancellationTokenSource();
        Task<ConfirmedView> given = _node.Confirmed.ReadAsync(Timeout, gone.Token);
        await gone.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given);
    }

    [Fact]
    public async Task A_node_in_no_cluster_says_so_at_once()
    {
        ConfirmedView view = await _node.Confirmed.ReadAsync(Timeout, default);
        Assert.Equal(("this node is in no cluster yet", 0UL), (view.Doubt, view.LogIndex));
    }

    [Fact]
    public async Task Only_what_the_log_decides_is_confirmed_and_who_wants_no_confirmation_gets_none()
    {
        await _node.StartAsync();
        using (NetworkService networks = _node.Networks(vxlanDisabled: false))
        {
            await networks.CreateAsync(new CreateNetworkRequest { Name = "prod", Type = "vxlan", GatewayIp = "10.88.0.1" }, updates: false, default);
            await networks.CreateAsync(new CreateNetworkRequest { Name = "lan", Type = "nat", GatewayIp = "10.77.0.1" }, updates: false, default);
        }

        var answers = new AddressAnswers(_node.Catalog, _node.Confirmed, _node.Self);
        Assert.Equal(ErrorCode.Unavailable, (await Assert.ThrowsAsync<RefusedException>(() => answers.AnswerAsync("prod", false, default))).Problem.Code);
        UInt128 uid = ((_node.Catalog.Current.Current.View.Copies("prod")[0].Uid).Value);
        await DoAsync(new ConsensusCommand.CreatePool(new NetworkUid(uid), "prod", 14416, IPNetwork.Parse("10.88.0.0/24"), IPAddress.Parse("10.88.0.1"), []));

        // The question follows immediately after the creation of the pool.
        NetworkAddresses confirmed = await answers.AnswerAsync("prod", false, default);
        Assert.Equal((true, null, "10.88.0.2"), (confirmed.Confirmed, confirmed.Unconfirmed, confirmed.Next));
        Assert.Equal(await AppliedAsync(), confirmed.LogIndex);
        NetworkAddresses known = await answers.AnswerAsync("prod", true, default);
        Assert.Equal((false, true), (known.Confirmed, known.Unconfirmed is { Length: > 0 }));
        NetworkAddresses local = await answers.AnswerAsync("lan", false, default);
        Assert.Equal((null, null, null), (local.Confirmed, local.Unconfirmed, local.LogIndex));
        Assert.Equal(ErrorCode.NotFound, (await Assert.ThrowsAsync<RefusedException>(() => answers.AnswerAsync("none", false, default))).Problem.Code);
        Assert.Equal(ErrorCode.InvalidArgument, (await Assert.ThrowsAsync<RefusedException>(() => answers.AnswerAsync(" ", false, default))).Problem.Code);
    }

    [Fact]
    public async Task Only_the_leader_tells_a_node_without_a_log_how_far_the_log_is()
    {
        await _node.StartAsync();
        await DoAsync(Commands.Pool());
        using var stop = new CancellationTokenSource();
        IPEndPoint endpoint = TestPorts.ReserveOnLoopback();
        using var ring = new KeyRing(new ClusterSecret([.. Enumerable.Repeat((byte)1, ClusterSecret.Size)]));
        using var serving = new ClusterTls(ring, _node.Self.Id.Value, TimeProvider.System);
        using var asking = new ClusterTls(ring, 0xB, TimeProvider.System);
        var streams = new ConsensusStreams(_node.Consensus, TimeProvider.System);
        Task listening = new PeerListener(endpoint, serving, new Dictionary<StreamKind, StreamHandler>(), TimeProvider.System, NullLogger.Instance, new Dictionary<StreamKind, SessionHandler>
        {
            [StreamKind.Propose] = streams.HandleProposalsAsync,
            [StreamKind.Read] = streams.HandleReadsAsync,
        }).RunAsync(stop.Token);
        await using (var lane = new ProposalStream(
            await new PeerConnector(asking, TimeProvider.System).OpenAsync(endpoint, _node.Self.Id, Until.Timeout, default)))
        {
            ClusterRef here = _node.Cluster.State.Current.Cluster!.Value;
            ConsensusReply read = await lane.AskAsync(new ConsensusRequest(here, default), default, StreamKind.Read).WaitAsync(Timeout);
            Assert.Null(read.Failure);
            ulong before = BinaryPrimitives.ReadUInt64BigEndian(read.Result.Span);
            Assert.Equal(await AppliedAsync(), before);

            // A read adds no entry to the log, and can share a stream with writes.
            Assert.Null((await lane.AskAsync(new ConsensusRequest(here, CommandCodec.Encode(Commands.Allocate(1))), default).WaitAsync(Timeout)).Failure);
            read = await lane.AskAsync(new ConsensusRequest(here, default), default, StreamKind.Read).WaitAsync(Timeout);
            Assert.Equal(before + 1, BinaryPrimitives.ReadUInt64BigEndian(read.Result.Span));

            ConsensusReply other = await lane.AskAsync(new ConsensusRequest(here with { Epoch = here.Epoch + 1 }, default), default, StreamKind.Read).WaitAsync(Timeout);
            Assert.Equal(ProposeFailure.Stopped, other.Failure);
            await LoseQuorumAsync();
            ConsensusReply stale = await lane.AskAsync(new ConsensusRequest(here, default), default, StreamKind.Read).WaitAsync(Timeout);
            Assert.Contains(stale.Failure, (ProposeFailure?[])[ProposeFailure.NotLeader, ProposeFailure.Unavailable]);
        }

        await stop.CancelAsync();
        await listening.WaitAsync(Timeout);
    }

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    private static MemberId Nobody => new(Commands.Id(40), Commands.Id(41));

    private async Task DoAsync(ConsensusCommand command) =>
        Assert.IsNotType<ConsensusResult.Refused>(await Log.ProposeAsync(CommandCodec.Encode(command), default));

    // Reads the state itself, because the published status is updated shortly after the answer.
    private Task<ulong> AppliedAsync() => Log.ReadAsync(() => _node.Consensus.Open!.State.AppliedIndex, default);

    // Adds a second voter that does not exist.
    private async Task LoseQuorumAsync()
    {
        ProposeOutcome outcome = await Log.ReconfigureAsync(Configuration.Of([Log.Status.Self, Nobody]), default);
        Assert.Equal(ProposeOutcome.Appended, outcome);
    }
}
