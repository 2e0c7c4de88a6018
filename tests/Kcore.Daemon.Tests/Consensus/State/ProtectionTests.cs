using FsCheck;
using FsCheck.Fluent;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>The log decides which of two hosts may run a protected VM. A delayed command never undoes a newer one.</summary>
public sealed class ProtectionTests
{
    private static readonly UInt128 Vm = Commands.Id(5);
    private static readonly NodeId A = new(Commands.Id(9)), B = new(Commands.Id(8)), C = new(Commands.Id(7));

    private static readonly ProtectionFact Copying = new(Vm, "web-01", A, B, false, false);
    private static readonly ProtectionFact Complete = Copying with { IsComplete = true };
    private static readonly ProtectionFact Claimed = Complete with { IsClaimed = true };

    [Fact]
    public void A_command_is_refused_if_the_row_has_changed_since_its_proposer_read_it()
    {
        ConsensusState state = Group();
        Assert.Equal([Copying with { ChangedIndex = 10 }], state.Do(Put(Copying, 0), 10).Changes.Facts<ProtectionFact>());
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Copying, 0), 11).Refusal().Code);
        Assert.Single(state.Do(Put(Complete, 10), 12).Changes);

        // Equal content counts as a change. So a proposer can be certain that no earlier command of it arrives any more.
        Assert.Equal([Complete with { ChangedIndex = 13 }], state.Do(Put(Complete, 12), 13).Changes.Facts<ProtectionFact>());
        foreach (ConsensusCommand late in (ConsensusCommand[])[Put(Copying, 12), new ConsensusCommand.EndProtection(Vm, 12), new ConsensusCommand.FailOver(Vm, 12, [])])
        {
            Assert.Equal(ErrorCode.FailedPrecondition, state.Do(late, 14).Refusal().Code);
        }

        Assert.Contains(Complete with { ChangedIndex = 13 }, state.EnumerateAll().Facts<ProtectionFact>());
    }

    [Fact]
    public void An_ended_protection_is_not_restored_by_a_delayed_command()
    {
        ConsensusState state = Group();
        state.Do(Put(Copying, 0), 10);
        Assert.Equal([Copying with { ChangedIndex = 10 }], state.Do(new ConsensusCommand.EndProtection(Vm, 10), 11).Changes.Gone<ProtectionFact>());
        Assert.Empty(state.Do(new ConsensusCommand.EndProtection(Vm, 10), 12).Changes);
        state.Restore(state.TakeSnapshot());
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Copying, 0), 13).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Copying, 10), 13).Refusal().Code);

        // A proposer whose catalog contains the end can protect the VM again.
        Assert.Single(state.Do(Put(Copying, 13), 14).Changes);
    }

    [Theory]
    [InlineData(ReplicationEnd.Unprotected)]
    [InlineData(ReplicationEnd.Deleted)]
    [InlineData(ReplicationEnd.DeletedKeepingDisks)]
    public void The_row_outlasts_the_protection_and_a_tombstone_never_changes(ReplicationEnd ending)
    {
        ConsensusState state = Group();
        state.Do(Put(Complete, 0), 10);
        Assert.Empty(state.Do(new ConsensusCommand.EndReplication(Vm, 9, ending), 11).Changes.Facts<ProtectionFact>());
        Assert.Equal(ErrorCode.InvalidArgument, state.Do(new ConsensusCommand.EndReplication(Vm, 10, ReplicationEnd.None), 11).Refusal().Code);
        state.Do(new ConsensusCommand.EndReplication(Vm, 10, ending), 12);
        state.Restore(state.TakeSnapshot());
        Assert.Equal([Copying with { Ending = ending, ChangedIndex = 12 }], state.EnumerateAll().Facts<ProtectionFact>());

        state.Do(Put(Copying, 12), 13);
        state.Do(new ConsensusCommand.EndProtection(Vm, 12), 14);
        ProtectionFact expected = ending == ReplicationEnd.Unprotected ? Copying with { ChangedIndex = 13 } : Copying with { Ending = ending, ChangedIndex = 12 };
        Assert.Equal([expected], state.EnumerateAll().Facts<ProtectionFact>());
    }

    [Fact]
    public void After_a_recovery_no_copy_counts_until_its_owner_says_so_again()
    {
        ConsensusState state = Group();
        state.Do(Put(Complete, 0), 10);
        state.Do(Put(Claimed, 10), 11);
        Assert.Equal([Copying with { ChangedIndex = 12 }], state.Do(new ConsensusCommand.Recover(2), 12).Changes.Facts<ProtectionFact>());
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.FailOver(Vm, 12, []), 13).Refusal().Code);
    }

    [Fact]
    public void Only_the_host_of_a_complete_copy_that_claimed_it_takes_the_VM_over()
    {
        ConsensusState state = Group();
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.FailOver(Vm, 9, []), 9).Refusal().Code);
        state.Do(Put(Copying, 0), 10);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.FailOver(Vm, 10, []), 11).Refusal().Code);
        state.Do(Put(Complete, 10), 12);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.FailOver(Vm, 12, []), 13).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Complete with { Owner = B, Copy = A }, 12), 13).Refusal().Code);
        state.Do(Put(Claimed, 12), 14);
        Assert.Equal([Copying with { Owner = B, Copy = A, ChangedIndex = 15 }], state.Do(new ConsensusCommand.FailOver(Vm, 14, []), 15).Changes.Facts<ProtectionFact>());
    }

    [Fact]
    public void A_takeover_hands_over_the_NICs_of_the_VM_in_the_same_entry_or_changes_nothing()
    {
        ConsensusState state = Group();
        state.Do(Commands.Allocate(1, node: 9), 4);
        state.Do(Move(70, A, B), 5);
        state.Do(Move(71, C, B) with { Nic = Move(71, C, B).Nic with { Attachment = new(Commands.Id(2)), Network = new(Commands.Id(6)), IsLeased = false } }, 6);
        state.Do(Put(Claimed, 0), 10);
        Assert.Equal(ErrorCode.InvalidArgument, state.Do(FailOver(70, 71), 11).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, state.Do(FailOver(70, 72), 11).Refusal().Code);
        Assert.True(state.TryGetLease(new AttachmentId(Commands.Id(1)), out LeaseFact? lease) && lease.Node == A);

        Assert.Equal(3, state.Do(FailOver(70), 12).Changes.Length);
        Assert.True(state.TryGetLease(new AttachmentId(Commands.Id(1)), out lease) && lease.Node == B);

        static ConsensusCommand.FailOver FailOver(params uint[] moves) => new(Vm, 10, [.. moves.Select(m => new MoveId(Commands.Id(m)))]);
    }

    [Fact]
    public void A_row_names_two_different_nodes_of_the_cluster()
    {
        ConsensusState state = Group();
        foreach (ProtectionFact row in (ProtectionFact[])[Copying with { Copy = A }, Copying with { Vm = 0 }, Copying with { Name = "" }, Copying with { IsClaimed = true }])
        {
            Assert.Equal(ErrorCode.InvalidArgument, state.Do(Put(row, 0), 10).Refusal().Code);
        }

        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Copying with { Copy = new(77) }, 0), 10).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Copying with { Owner = new(77) }, 0), 10).Refusal().Code);
    }

    [Fact]
    public void After_the_removal_of_one_host_the_other_can_still_change_the_row()
    {
        ConsensusState state = Group();
        state.Do(Put(Complete, 0), 10);
        byte[] before = state.TakeSnapshot();
        Assert.Empty(state.Do(new ConsensusCommand.NodeRemove(B, ReleaseLeases: true), 11).Changes.Facts<ProtectionFact>());
        Assert.Single(state.Do(Put(Copying, 10), 12).Changes);
        Assert.Single(state.Do(Put(Copying with { Copy = C }, 12), 13).Changes);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Put(Copying, 13), 14).Refusal().Code);

        state.Restore(before);
        state.Do(new ConsensusCommand.NodeRemove(A, ReleaseLeases: true), 11);
        Assert.Single(state.Do(Put(Claimed, 10), 12).Changes);
        Assert.Single(state.Do(new ConsensusCommand.FailOver(Vm, 12, []), 13).Changes);
    }

    [Fact]
    public void A_cluster_with_a_protected_VM_does_not_dissolve()
    {
        ConsensusState state = Commands.Founded();
        Admit(state);
        state.Do(Put(Copying, 0), 10);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.Dissolve(Commands.Id(7)), 11).Refusal().Code);
    }

    [Fact]
    public void Snapshots_contain_the_rows_only_in_a_format_that_older_nodes_do_not_get()
    {
        ConsensusState state = Commands.Founded();
        Admit(state);
        state.Do(new ConsensusCommand.NodeRemove(C, ReleaseLeases: false, NextHolder.SameName), 8);
        Assert.Equal(10, state.TakeSnapshot()[0]);
        state.Do(Put(Claimed, 0), 9);
        state.Do(new ConsensusCommand.EndProtection(Commands.Id(6), 0), 10);
        byte[] snapshot = state.TakeSnapshot();
        Assert.Equal(11, snapshot[0]);

        var restored = new ConsensusState();
        restored.Restore(snapshot);
        Assert.Equal(string.Join('\n', state.EnumerateAll()), string.Join('\n', restored.EnumerateAll()));
        Assert.Equal(snapshot, restored.TakeSnapshot());
    }

    /// <summary>Any commands with current, old or missing log indexes, and a snapshot after each of them.</summary>
    [Fact]
    public void A_command_succeeds_exactly_if_its_proposer_knew_the_latest_row()
    {
        Prop.ForAll(Gen.ArrayOf(Gen.Choose(0, 35), 60).ToArbitrary(), steps =>
        {
            ConsensusState state = Group();
            ProtectionFact? row = null;
            ulong changed = 0, index = 10;
            foreach (int step in steps)
            {
                index++;
                ulong seen = (step % 3) switch { 0 => changed, 1 => changed / 2, _ => index - 1 };
                bool isKnown = row is null ? seen >= changed : seen == changed;
                bool isOwnerKept = row is not { IsComplete: true } || row.Owner == A;
                (ConsensusCommand command, bool isAllowed, ProtectionFact? next) = (step / 3) switch
                {
                    < 2 => (new ConsensusCommand.EndProtection(Vm, seen), true, null),
                    < 5 => (new ConsensusCommand.FailOver(Vm, seen, []), row is { IsClaimed: true }, Copying with { Owner = row?.Copy ?? A, Copy = row?.Owner ?? B }),
                    < 7 => ((ConsensusCommand)Put(Copying, seen), isOwnerKept, Copying),
                    < 9 => (Put(Complete, seen), isOwnerKept, Complete),
                    _ => (Put(Claimed, seen), isOwnerKept, Claimed),
                };
                bool isDone = isAllowed && (isKnown || (row is null && command is ConsensusCommand.EndProtection));
                Assert.Equal(isDone, state.Do(command, index).Result is ConsensusResult.Done);
                (row, changed) = isDone ? (next, index) : (row, changed);
                state.Restore(state.TakeSnapshot());
                Assert.Equal(row is null ? [] : [row with { ChangedIndex = changed }], state.EnumerateAll().Facts<ProtectionFact>());
            }
        }).QuickCheckThrowOnFailure();
    }

    private static ConsensusCommand.PutProtection Put(ProtectionFact row, ulong seen) => new(row, seen);

    private static ConsensusCommand.BeginMove Move(uint move, NodeId from, NodeId to) => new(
        new MoveId(Commands.Id(move)),
        new MovingNic(new AttachmentId(Commands.Id(1)), new NetworkUid(Commands.Id(1)), "nic-1", Commands.Mac(1), System.Net.IPAddress.Parse("10.250.0.2"), from, to, IsLeased: true),
        1000);

    private static ConsensusState Group()
    {
        ConsensusState state = Commands.Founded();
        Admit(state);
        state.Do(Commands.Pool(), 3);

        // Raises the level of the log, so that refused commands change nothing.
        state.Do(new ConsensusCommand.HandOverAll([]), 3);
        return state;
    }

    private static void Admit(ConsensusState state)
    {
        foreach (NodeId node in (NodeId[])[A, B, C])
        {
            state.Do(new ConsensusCommand.NodeAdd(new MemberId(node.Value, 1), $"node-{node}"), 2);
        }
    }
}
