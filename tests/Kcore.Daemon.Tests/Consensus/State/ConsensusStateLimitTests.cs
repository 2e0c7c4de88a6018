using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;
using static Kcore.Daemon.Tests.Consensus.State.Commands;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>The leader refuses a command that would make the state too large, before it is committed.</summary>
public sealed class ConsensusStateLimitTests
{
    private static readonly ConsensusCommand.NodeAdd _node = new(new MemberId(Id(9), Id(90)), "node-9");
    private static readonly ConsensusCommand.GrantReserve _reserve = new(new NetworkUid(Id(1)), new NodeId(Id(9)), Id(5), 0);

    [Fact]
    public void The_count_of_facts_is_that_of_the_catalog()
    {
        ConsensusState state = With(new ConsensusLimits(), Pool() with { Reserve = 3 }, _node, _reserve, Allocate(1), Allocate(2), Release(2));
        state.Do(new ConsensusCommand.JoinMesh(new NodeId(Id(9))));

        Assert.Equal(7, state.FactCount);
        Assert.Equal(state.EnumerateAll().Count(change => change is ConsensusChange.Put or ConsensusChange.PoolPut), state.FactCount);
    }

    [Fact]
    public void A_full_log_refuses_new_objects_with_the_cause_until_an_address_is_released()
    {
        ConsensusState state = With(new ConsensusLimits { FactsForNew = 3, FactsForReserves = 3 }, Pool(), Allocate(1), Allocate(2));
        ProtectionFact row = new(Id(7), "db", new NodeId(Id(8)), new NodeId(Id(9)), false, false);

        Assert.All<ConsensusCommand>([Allocate(3), Pool(network: 2), _node, _reserve, new ConsensusCommand.PutProtection(row, 0)], command =>
        {
            ConsensusResult.Refused? refused = RefusalOf(state, command);
            Assert.Equal(ErrorCode.ResourceExhausted, refused?.Code);
            Assert.Contains("has 3 facts", refused!.Text, StringComparison.Ordinal);
        });
        Assert.All<ConsensusCommand>([Allocate(2), Pool(), Release(2)], command => Assert.Null(RefusalOf(state, command)));

        state.Do(Release(2));
        Assert.Null(RefusalOf(state, Allocate(3)));
    }

    [Fact]
    public void Entries_that_are_not_applied_yet_count()
    {
        ConsensusState state = With(new ConsensusLimits { FactsForNew = 3 }, Pool());

        Assert.Null(RefusalOf(state, Allocate(1), pending: 1));
        Assert.Equal(ErrorCode.Unavailable, RefusalOf(state, Allocate(1), pending: 2)?.Code);
    }

    [Fact]
    public void An_entry_that_an_older_leader_has_committed_is_applied_beyond_the_limits()
    {
        ConsensusState full = With(new ConsensusLimits { FactsForNew = 1, StateBytes = 1 }, Pool(), Allocate(1));

        Assert.Equal(With(new ConsensusLimits(), Pool(), Allocate(1)).TakeSnapshot(), full.TakeSnapshot());
    }

    [Fact]
    public void Nodes_have_a_limit()
    {
        ConsensusState state = With(new ConsensusLimits { Nodes = 1 }, _node);

        Assert.Null(RefusalOf(state, _node));
        ConsensusResult.Refused? refused = RefusalOf(state, new ConsensusCommand.NodeAdd(new MemberId(Id(8), Id(80)), "node-8"));
        Assert.Contains("limit of 1 nodes", refused?.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_state_that_would_outgrow_a_snapshot_refuses_new_objects_until_a_network_is_deleted()
    {
        ConsensusState state = With(new ConsensusLimits { StateBytes = 1000 }, Pool());
        for (uint i = 1; i <= 50; i++)
        {
            state.Do(Allocate(i));
            state.Do(Release(i));
        }

        int bytes = state.TakeSnapshot().Length;
        Assert.Contains($"has {bytes} bytes", RefusalOf(state, Pool(network: 2))?.Text, StringComparison.Ordinal);

        state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Id(1))));
        Assert.Null(RefusalOf(state, Pool(network: 2)));
    }

    private static ConsensusState With(ConsensusLimits limits, params ConsensusCommand[] commands)
    {
        var state = new ConsensusState { Limits = limits };
        state.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
        Assert.All(commands, command => Assert.IsNotType<ConsensusResult.Refused>(state.Do(command).Result));
        return state;
    }

    private static ConsensusResult.Refused? RefusalOf(ConsensusState state, ConsensusCommand command, int pending = 0) =>
        state.TryRefuse(CommandCodec.Encode(command), pending, out ConsensusResult? refusal) ? (ConsensusResult.Refused)refusal : null;
}
