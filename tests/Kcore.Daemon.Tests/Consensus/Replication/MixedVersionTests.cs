using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.Replication;

/// <summary>Three voters that are upgraded one after the other. The old version does not know one of the commands.</summary>
public sealed class MixedVersionTests
{
    private static readonly byte[] Added = CommandCodec.Encode(new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1))));

    private static readonly CommandLevels Levels = new([.. CommandLevels.Present.Rows.Where(r => r.Kind != Added[1]), new CommandLevel(Added[1], 1, "reclaiming")]);

    // The software that each member has announced. All members see the same catalog.
    private readonly ConcurrentDictionary<UInt128, NodeSoftware> _announced = [];

    [Fact]
    public async Task With_two_old_voters_of_three_a_new_command_is_refused_and_everything_goes_on_until_all_are_upgraded()
    {
        await using var group = new ConsensusGroup(i => Run(i, isNew: i == 1));
        await group.ThreeVotersAsync();
        foreach (int i in (int[])[1, 2, 3])
        {
            await group.DoAsync(new ConsensusCommand.NodeAdd(group.Members[i - 1].Id, $"node-{i}"));
        }

        Assert.Equal(
            "node node-2 runs version 0.0.0, which does not know reclaiming (feature level 0, needed: 1); upgrade it; "
            + "node node-3 runs version 0.0.0, which does not know reclaiming (feature level 0, needed: 1); upgrade it",
            (await RefusedAsync(group)).Text);
        Assert.IsType<ConsensusResult.Granted>(await group.DoAsync(Commands.Allocate(1)));

        await group.RestartAsync(2, Run(2, isNew: true));
        Assert.Contains("node node-3", (await RefusedAsync(group)).Text, StringComparison.Ordinal);
        Assert.IsType<ConsensusResult.Granted>(await group.DoAsync(Commands.Allocate(2)));

        // The command is also refused while the old member is stopped, because it would find the command in the log when it starts.
        await group.Members[2].DisposeAsync();
        Assert.Contains("node node-3", (await RefusedAsync(group)).Text, StringComparison.Ordinal);

        await group.RestartAsync(3, Run(3, isNew: true));
        Assert.IsType<ConsensusResult.Done>(await AskAsync(group));
        Assert.IsType<ConsensusResult.Granted>(await group.DoAsync(Commands.Allocate(3)));
        await group.SeenAsync("all have applied it", () => group.Members.All(m => m.State.TryGetLease(new AttachmentId(Commands.Id(3)), out _)));
        Assert.All(group.Members, m => Assert.Equal((ConsensusFault.None, 1), (m.Loop.Status.Fault, m.State.RequiredLevel)));
    }

    private static async Task<ConsensusResult.Refused> RefusedAsync(ConsensusGroup group) => Assert.IsType<ConsensusResult.Refused>(await AskAsync(group));

    /// <summary>Asks only leaders of the new version, because an old leader refuses an unknown command anyway.</summary>
    private static async Task<ConsensusResult> AskAsync(ConsensusGroup group)
    {
        using var limit = new CancellationTokenSource(ConsensusGroup.Timeout);
        while (true)
        {
            try
            {
                ConsensusMember? leader = group.Members.FirstOrDefault(m => m.IsRunning && m.Loop.Status.Role == RaftRole.Leader);
                if (leader is not null && await leader.Loop.ProposeAsync(Added, limit.Token) is var result && result is not ConsensusResult.Refused { Text: OldState.Unknown })
                {
                    return result;
                }

                if (leader is not null)
                {
                    await leader.Loop.HandOverAsync(group.Members[0].Id, TimeSpan.FromMinutes(1), limit.Token);
                }
            }
            catch (ProposeException)
            {
                // There is no leader yet, or it has changed.
            }

            await Task.Delay(5, limit.Token);
        }
    }

    private Software Run(int member, bool isNew)
    {
        _announced[Commands.Id((uint)member)] = isNew ? new NodeSoftware(1, "0.1.0") : new NodeSoftware(0, "0.0.0");
        var state = new ConsensusState(Levels, node => _announced.GetValueOrDefault(node.Value));
        return new Software(state, isNew ? state : new OldState(state));
    }

    /// <summary>The state of the old version, which stops when it reads the new command.</summary>
    private sealed class OldState(ConsensusState inner) : IStateMachine<ConsensusResult, ConsensusChange>
    {
        public const string Unknown = "the leader does not know this";

        public ApplyOutcome<ConsensusResult, ConsensusChange> Apply(ulong index, ReadOnlyMemory<byte> command) =>
            command.Span.SequenceEqual(Added) ? throw new NewerVersionException($"Entry {index} of the Raft log") : inner.Apply(index, command);

        public bool TryRefuse(ReadOnlyMemory<byte> command, int pending, [MaybeNullWhen(false)] out ConsensusResult refusal)
        {
            refusal = command.Span.SequenceEqual(Added) ? new ConsensusResult.Refused(ErrorCode.FailedPrecondition, Unknown) : null;
            return refusal is not null;
        }

        public byte[] TakeSnapshot() => inner.TakeSnapshot();

        public void Restore(ReadOnlyMemory<byte> snapshot) => inner.Restore(snapshot);

        public ImmutableArray<ConsensusChange> EnumerateAll() => inner.EnumerateAll();
    }
}
