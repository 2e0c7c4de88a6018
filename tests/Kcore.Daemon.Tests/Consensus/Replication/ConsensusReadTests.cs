using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.Replication;

/// <summary>Linearizable reads on complete members.</summary>
public sealed class ConsensusReadTests
{
    private static readonly CancellationToken Forever = CancellationToken.None;

    [Fact]
    public async Task What_was_granted_a_moment_ago_is_seen_on_every_member()
    {
        await using var group = new ConsensusGroup();
        await group.ThreeVotersAsync();
        for (uint i = 1; i <= 20; i++)
        {
            Assert.IsType<ConsensusResult.Granted>(await group.DoAsync(Commands.Allocate(i)));
            var attachment = new AttachmentId(Commands.Id(i));
            bool[] seen = await Task.WhenAll(group.Members.Select(m => ConsensusGroup.ReadAsync(m, () => m.State.TryGetLease(attachment, out _))));
            Assert.Equal([true, true, true], seen);
        }
    }

    [Fact]
    public async Task A_leader_that_was_cut_off_confirms_nothing()
    {
        await using var group = new ConsensusGroup();
        await group.ThreeVotersAsync();
        ConsensusMember old = group.Leader;
        group.Cut(old);
        Task<ulong> asked = old.Loop.ReadCommittedAsync(() => old.State.AppliedIndex, Forever);
        Assert.Equal(RaftRole.Leader, old.Loop.Status.Role);
        await group.SeenAsync("the read is answered", () => asked.IsCompleted);
        Assert.Equal(ProposeFailure.NotLeader, (await Assert.ThrowsAsync<ProposeException>(() => asked)).Failure);

        // Without a leader, a read also fails without waiting.
        Assert.Equal(ProposeFailure.Unavailable, (await Assert.ThrowsAsync<ProposeException>(() => old.Loop.ReadCommittedAsync(() => 0, Forever))).Failure);

        Assert.IsType<ConsensusResult.Granted>(await group.DoAsync(Commands.Allocate(1), except: old));
        group.Heal();
        await group.SeenAsync("the old leader knows the new one", () => !old.Loop.Status.Leader.IsNone && old.Loop.Status.Role != RaftRole.Leader);
        Assert.True(await ConsensusGroup.ReadAsync(old, () => old.State.TryGetLease(new AttachmentId(Commands.Id(1)), out _)));
    }

    [Fact]
    public async Task All_who_ask_while_a_read_is_under_way_share_the_next_one()
    {
        await using var group = new ConsensusGroup();
        await group.ThreeVotersAsync();
        ConsensusMember follower = group.Members.First(m => m.Loop.Status.Role != RaftRole.Leader);
        group.Cut(follower);
        int Asked() => group.Sent.Count(m => m is RaftMessage.ReadRequest);
        Task<int> first = follower.Loop.ReadCommittedAsync(() => 0, Forever);
        await group.SeenAsync("the first read is sent", () => Asked() == 1 || first.IsCompleted);
        Task<int>[] others = [.. Enumerable.Range(1, 500).Select(i => follower.Loop.ReadCommittedAsync(() => i, Forever))];
        group.Heal();
        await group.SeenAsync("all are answered", () => first.IsCompleted && others.All(o => o.IsCompleted));

        // A read fails if its request was lost or if there was no leader. Each failure causes one more request.
        Assert.InRange(Asked(), 1, 3);
        Assert.All(others.Zip(Enumerable.Range(1, 500)), o => Assert.True(!o.First.IsCompletedSuccessfully || o.First.Result == o.Second));
        foreach (Task<int> refused in others.Append(first).Where(t => t.IsFaulted))
        {
            await Assert.ThrowsAsync<ProposeException>(() => refused);
        }
    }

    [Fact]
    public async Task A_cancelled_read_is_never_executed()
    {
        await using var group = new ConsensusGroup();
        await group.ThreeVotersAsync();
        ConsensusMember leader = group.Leader;
        group.Cut(leader);
        bool wasRead = false;
        using var impatient = new CancellationTokenSource();
        Task<bool>[] asked = [.. Enumerable.Range(0, 5).Select(_ => leader.Loop.ReadCommittedAsync(() => wasRead = true, impatient.Token))];
        await impatient.CancelAsync();
        foreach (Task<bool> one in asked)
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => one);
        }

        group.Heal();
        await group.SeenAsync("somebody leads", () => group.Members.Any(m => m.Loop.Status.Role == RaftRole.Leader));
        Assert.Equal(7, await ConsensusGroup.ReadAsync(group.Leader, () => 7));
        Assert.False(wasRead);
    }

    [Fact]
    public async Task The_fault_of_a_reader_is_told_to_the_reader_and_a_stopped_member_refuses()
    {
        await using var group = new ConsensusGroup();
        ConsensusMember founder = group.Members[0];
        await group.SeenAsync("the founder leads", () => founder.Loop.Status.Role == RaftRole.Leader);
        await Assert.ThrowsAsync<InvalidDataException>(() => founder.Loop.ReadCommittedAsync<int>(() => throw new InvalidDataException("mine"), Forever));
        Assert.Equal(1UL, await ConsensusGroup.ReadAsync(founder, () => founder.State.AppliedIndex));
        await group.KillAsync(founder);
        Assert.Equal(ProposeFailure.Stopped, (await Assert.ThrowsAsync<ProposeException>(() => founder.Loop.ReadCommittedAsync(() => 0, Forever))).Failure);
    }
}
