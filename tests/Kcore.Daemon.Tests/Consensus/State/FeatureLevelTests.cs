using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>Which commands the leader accepts while nodes run different versions.</summary>
public sealed class FeatureLevelTests
{
    /// <summary>Represents a command that this version adds. All nodes need level 3 for it.</summary>
    private static readonly byte[] Newer = CommandCodec.Encode(new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1))));

    private static readonly CommandLevels Levels = new([.. CommandLevels.Present.Rows.Where(r => r.Kind != Newer[1]), new CommandLevel(Newer[1], 3, "reclaiming")]);

    private readonly Dictionary<UInt128, NodeSoftware> _software = [];

    [Fact]
    public void Every_command_states_its_level()
    {
        for (int kind = 0; kind <= byte.MaxValue; kind++)
        {
            byte[] command = [CommandCodec.Version, (byte)kind];
            CommandCodec.TryDecode(command, out _, out bool isNewer);

            // No released version uses the kinds 0, 3, 7 and 8.
            Assert.Equal(!isNewer && kind is not (0 or 3 or 7 or 8), CommandLevels.Present.TryFind(command, out CommandLevel? row));
            Assert.InRange(row?.Level ?? 0, 0, FeatureLevel.Current);
        }
    }

    /// <summary>With another level, this version would compute another state from the same log than a released node.</summary>
    [Fact]
    public void Released_commands_keep_their_levels() => Assert.Equal(
        [
            "0: 1 2 4 5 6 9 16 32 33 34 35 36 37 38 39 40 41 42 43 44 45 48 49 50 64 65 66 67",
            "2: 51 52 53 54", "3: 55 56", "4: 68 69 70 71", "10: 72", "13: 73", "16: 74", "19: 80", "20: 81 82",
        ],
        CommandLevels.Present.Rows.Where(
            r => r.Level < (int)KcoreRelease.Unreleased).GroupBy(r => r.Level, r => r.Kind).OrderBy(g => g.Key)
            .Select(g => $"{g.Key}: {string.Join(' ', g.Order())}"));

    [Theory]
    [InlineData(2, 9)]
    [InlineData(3, 10)]
    [InlineData(4, 11)]
    [InlineData(10, 12)]
    [InlineData(13, 12)]
    [InlineData(16, 12)]
    public void Each_level_of_a_released_log_keeps_its_format_of_snapshots(int level, byte format)
    {
        var state = new ConsensusState(new CommandLevels(new CommandLevel(Newer[1], level, "reclaiming")), _ => null);
        state.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
        state.Apply(10, Newer);

        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal((level, format), (restored.RequiredLevel, restored.TakeSnapshot()[0]));
    }

    [Fact]
    public void Commands_that_all_versions_know_need_no_announcement() =>
        Assert.False(Group(1, 2).TryRefuse(CommandCodec.Encode(Commands.Allocate(1)), pending: 0, out _));

    [Fact]
    public void A_newer_command_waits_for_the_last_node_and_its_refusal_names_it()
    {
        ConsensusState state = Group(1, 2, 3);
        Announce(1, 3);
        Announce(2, 2);
        Announce(3, 4);

        ConsensusResult.Refused refused = Refused(state);
        Assert.True(refused.IsUpgradeNeeded);
        Assert.Equal("node node-2 runs version 0.2.0, which does not know reclaiming (feature level 2, needed: 3); upgrade it", refused.Text);

        Announce(2, 3);
        Assert.False(state.TryRefuse(Newer, pending: 0, out _));
    }

    [Fact]
    public void A_node_that_has_not_announced_its_level_counts_as_older()
    {
        ConsensusState state = Group(1, 2);
        Announce(1, 3);

        Assert.Contains("node node-2 has not said yet which version it runs", Refused(state).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_removed_node_does_not_count()
    {
        ConsensusState state = Group(1, 2);
        Announce(1, 3);
        state.Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(2)), ReleaseLeases: false), 10);

        Assert.False(state.TryRefuse(Newer, pending: 0, out _));
    }

    [Fact]
    public void Of_many_older_nodes_the_refusal_names_some()
    {
        string text = Refused(Group([.. Enumerable.Range(1, 40).Select(i => (uint)i)])).Text;

        Assert.EndsWith("; and 35 more nodes", text, StringComparison.Ordinal);
        Assert.InRange(text.Length, 100, 1000);
    }

    [Fact]
    public void The_first_newer_command_raises_the_level_of_the_log_for_good()
    {
        ConsensusState state = Group(1, 2);
        Announce(1, 3);
        Announce(2, 3);
        byte format = state.TakeSnapshot()[0];
        Assert.False(state.TryRefuse(Newer, pending: 0, out _));

        // The command may be committed at any time, so older nodes may no longer receive the log.
        Assert.Equal(3, state.RequiredLevel);
        Assert.Equal(new LogLevelFact(3) { ChangedIndex = 10 }, Assert.Single(state.Apply(10, Newer).Changes.Facts<LogLevelFact>()));
        Assert.Empty(state.Apply(11, Newer).Changes);

        // A node that returns to an older version stops itself, but not the other nodes.
        Announce(2, 0);
        Assert.False(state.TryRefuse(Newer, pending: 0, out _));

        byte[] snapshot = state.TakeSnapshot();
        Assert.True(snapshot[0] > format, "versions before this one must not take the snapshot for one of theirs");
        var restored = new ConsensusState();
        restored.Restore(snapshot);
        Assert.Equal(3, restored.RequiredLevel);
        Assert.Contains(new LogLevelFact(3) { ChangedIndex = 10 }, restored.EnumerateAll().Facts<LogLevelFact>());
        Assert.Equal(snapshot, restored.TakeSnapshot());
    }

    [Fact]
    public void While_the_log_has_only_old_commands_old_versions_can_read_its_snapshots() => Assert.Equal(8, Group(1).TakeSnapshot()[0]);

    private static ConsensusResult.Refused Refused(ConsensusState state)
    {
        Assert.True(state.TryRefuse(Newer, pending: 0, out ConsensusResult? refusal));
        return Assert.IsType<ConsensusResult.Refused>(refusal);
    }

    private void Announce(uint node, int level) => _software[Commands.Id(node)] = new NodeSoftware(level, $"0.{level}.0");

    private ConsensusState Group(params uint[] nodes)
    {
        var state = new ConsensusState(Levels, node => _software.GetValueOrDefault(node.Value));
        state.Do(new ConsensusCommand.Found(Commands.Cluster, 1));
        foreach (uint node in nodes)
        {
            state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(node), Commands.Id(100 + node)), $"node-{node}"), 2);
        }

        state.Do(Commands.Pool(), 3);
        return state;
    }
}
