using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>The steps by which the NICs of a running VM move, with a real log.</summary>
public sealed class MoveServiceTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private uint _moves = 100;

    [Fact]
    public async Task The_answer_to_an_abort_says_which_node_has_the_NIC()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        var other = new NodeId(Commands.Id(8));
        await node.Proposals.ProposeAsync(new ConsensusCommand.NodeAdd(new MemberId(other.Value, 80), "node-b"), Timeout, default);
        await node.Proposals.ProposeAsync(Commands.Pool(), Timeout, default);
        ConsensusCommand.Allocate nic = Commands.Allocate(1) with { NodeUid = node.Self.Id };
        await node.Proposals.ProposeAsync(nic, Timeout, default);
        AttachmentTable table = node.Get<AttachmentTable>();
        table.Change(_ => AttachmentTableTests.Record(nic.Attachment.Value, nic.NicName) with { NetworkName = "private" });
        var moves = new MoveService(node.Self, node.Catalog, table, node.Proposals, node.Quorum, null!, node.Events, TimeProvider.System);
        MoveId first = await BeginAsync();

        Assert.True(await moves.AbortAsync(first, "nic-1", "private", default));
        Assert.True(await moves.AbortAsync(first, "nic-1", "private", default));
        Assert.Equal(ErrorCode.FailedPrecondition, (await Assert.ThrowsAsync<RefusedException>(() => moves.HandOverAsync([first], default))).Problem.Code);

        MoveId again = await BeginAsync();
        await moves.HandOverAsync([again], default);
        Assert.False(await moves.AbortAsync(again, "nic-1", "private", default));

        // The log may have forgotten a move that was completed long ago, and would abort it then. The missing record shows that the NIC has left.
        table.Remove(nic.Attachment);
        Assert.False(await moves.AbortAsync(new MoveId(99), "nic-1", "private", default));

        async Task<MoveId> BeginAsync()
        {
            var move = new MoveId(Commands.Id(++_moves));
            var moving = new MovingNic(nic.Attachment, nic.Network, nic.NicName, nic.Mac, IPAddress.Parse("10.250.0.2"), node.Self.Id, other, IsLeased: true);
            Assert.IsType<ConsensusResult.Done>(await node.Proposals.ProposeAsync(new ConsensusCommand.BeginMove(move, moving, 10_000), Timeout, default));
            return move;
        }
    }

    [Fact]
    public async Task A_NIC_is_not_handed_over_to_the_device_of_an_aborted_move()
    {
        await using var node = new LoneNode();
        NicFact outdated = TestFacts.NicFact(1, 5, "web-01", 1, "10.88.0.2") with { State = ObjectState.Prepared, PreparedFor = new(69) };
        var catalog = new GivenCatalog();
        catalog.Current.Replace(TestFacts.Snapshot(
            [
                TestFacts.Node(TestFacts.A), TestFacts.Node(TestFacts.B, "node-b", "192.0.2.11"), TestFacts.Nic(TestFacts.B, outdated),
                TestFacts.Claim(TestFacts.Created(TestFacts.A, "prod", 1, 5)), TestFacts.Move(70, 5, begun: 3),
            ],
            TestFacts.Member(TestFacts.A), TestFacts.Member(TestFacts.B)));
        Assert.Single(catalog.Current.Current.View.Arriving);
        var moves = new MoveService(node.Self, catalog, null!, node.Proposals, node.Quorum, null!, node.Events, TimeProvider.System);

        RefusedException refused = await Assert.ThrowsAsync<RefusedException>(
            () => moves.MoveAsync("prod", "web-01", new MoveNicRequest { Step = "complete" }, default));

        Assert.StartsWith("NIC 'web-01' is not prepared on node", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_device_is_open_after_the_pass_that_follows_the_hand_over()
    {
        await using var node = new LoneNode();
        AttachmentTable table = node.Get<AttachmentTable>();
        AttachmentRecord nic = AttachmentTableTests.Record(5);
        table.Change(_ => nic);
        var reports = new DataplaneReports(node.Self, node.Events, TimeProvider.System, NullLogger.Instance);
        var nics = new NicService(node.Self, node.Catalog, table, null!, node.Quorum, reports, null!, node.Identity, node.Events, TimeProvider.System);

        reports.Status.Replace(Status(isClosed: true));
        Assert.False(await nics.OpenedAsync(nic.Name, TimeSpan.FromMilliseconds(10), default));
        Task<bool> opened = nics.OpenedAsync(nic.Name, Timeout, default);
        reports.Status.Replace(Status(isClosed: false));
        Assert.True(await opened);

        ReconcileStatus Status(bool isClosed) => ReconcileStatus.None with
        {
            Networks = ReconcileStatus.None.Networks.Add(
                nic.NetworkName,
                new NetworkHealth(null, ImmutableSortedDictionary<string, NicHealth>.Empty.Add(
                    nic.Name, new NicHealth(nic.Key, null) { Move = isClosed ? new MoveId(70) : null }))),
        };
    }
}
