using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.State;

public sealed class ConsensusStateTests
{
    [Fact]
    public void Nothing_can_be_done_before_the_cluster_is_founded()
    {
        var state = new ConsensusState();
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Pool()).Refusal().Code);
        Assert.Equal(new ConsensusChange.Founded(Commands.Cluster, 1), Assert.Single(state.Do(new ConsensusCommand.Found(Commands.Cluster, 1)).Changes));
        Assert.Equal(Commands.Cluster, state.ClusterId);
        Assert.IsType<ConsensusResult.Done>(state.Do(new ConsensusCommand.Found(Commands.Cluster, 1)).Result);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(new ConsensusCommand.Found(Commands.Id(5), 1)).Refusal().Code);
    }

    [Fact]
    public void A_vni_clash_is_final_and_names_both_networks_and_the_vni()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool(1, "overlay", 13000, "10.1.0.1", "10.1.0.0/24"));
        ConsensusResult.Refused refusal = state.Do(Commands.Pool(2, "overlay0", 13000, "10.2.0.1", "10.2.0.0/24")).Refusal();
        Assert.Equal(ErrorCode.AlreadyExists, refusal.Code);
        Assert.Contains("'overlay'", refusal.Text, StringComparison.Ordinal);
        Assert.Contains("'overlay0'", refusal.Text, StringComparison.Ordinal);
        Assert.Contains("13000", refusal.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_name_clash_and_an_overlapping_subnet_are_refused()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool(1, "a", 1, "10.1.0.1", "10.1.0.0/16"));
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(Commands.Pool(2, "a", 2, "10.2.0.1", "10.2.0.0/24")).Refusal().Code);
        ConsensusResult.Refused overlap = state.Do(Commands.Pool(2, "b", 2, "10.1.9.1", "10.1.9.0/24")).Refusal();
        Assert.Equal(ErrorCode.FailedPrecondition, overlap.Code);
        Assert.Contains("10.1.0.0/16", overlap.Text, StringComparison.Ordinal);
        Assert.Contains("10.1.9.0/24", overlap.Text, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Pool(2, "b", 2, "10.0.0.1", "10.0.0.0/8")).Refusal().Code);
    }

    [Theory]
    [InlineData(0u, "10.1.0.1", "10.1.0.0/24")]
    [InlineData(16777216u, "10.1.0.1", "10.1.0.0/24")]
    [InlineData(1u, "10.1.0.0", "10.1.0.0/24")]
    [InlineData(1u, "10.1.0.255", "10.1.0.0/24")]
    [InlineData(1u, "10.2.0.1", "10.1.0.0/24")]
    [InlineData(1u, "10.1.0.1", "10.1.0.0/31")]
    [InlineData(1u, "10.1.0.1", "10.0.0.0/7")]
    public void A_pool_with_impossible_values_is_refused(uint vni, string gateway, string subnet) =>
        Assert.Equal(ErrorCode.InvalidArgument, Commands.Founded().Do(Commands.Pool(1, "a", vni, gateway, subnet)).Refusal().Code);

    [Fact]
    public void Creating_the_same_pool_again_is_success_and_another_one_under_its_uid_is_not()
    {
        ConsensusState state = Commands.Founded();
        Assert.Single(state.Do(Commands.Pool(exclusions: "10.250.0.9")).Changes);
        var again = state.Do(Commands.Pool(exclusions: "10.250.0.9"));
        Assert.IsType<ConsensusResult.Done>(again.Result);
        Assert.Empty(again.Changes);
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(Commands.Pool(exclusions: "10.250.0.8")).Refusal().Code);
    }

    [Fact]
    public void A_pool_goes_only_when_empty_and_its_uid_never_comes_back()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(Commands.Allocate(1));
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1)))).Refusal().Code);
        state.Do(Commands.Release(1));
        Assert.IsType<ConsensusChange.PoolRemoved>(Assert.Single(state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1)))).Changes));
        Assert.IsType<ConsensusResult.Done>(state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1)))).Result);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Pool()).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, state.Do(Commands.Allocate(2)).Refusal().Code);
        Assert.IsType<ConsensusResult.Done>(state.Do(Commands.Pool(network: 2)).Result);
    }

    [Fact]
    public void A_released_attachment_is_never_granted_again()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(Commands.Allocate(1));
        Assert.Single(state.Do(Commands.Release(1)).Changes.Gone<LeaseFact>());
        Assert.IsType<ConsensusResult.Done>(state.Do(Commands.Release(1)).Result);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Allocate(1)).Refusal().Code);
    }

    [Fact]
    public void Only_the_owning_node_releases()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(Commands.Allocate(1, node: 9));
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Release(1, node: 8)).Refusal().Code);
    }

    [Fact]
    public void One_mac_is_held_once_in_a_network()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(Commands.Allocate(1));
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(Commands.Allocate(2) with { Mac = Commands.Mac(1) }).Refusal().Code);
        Assert.Equal(ErrorCode.InvalidArgument, state.Do(Commands.Allocate(3) with { Mac = new([1, 0, 0x5E, 0, 0, 1]) }).Refusal().Code);
    }

    [Fact]
    public void A_virgin_cluster_dissolves_and_then_grants_nothing()
    {
        ConsensusState state = Commands.Founded();
        Assert.True(state.HasNeverAllocated);
        Assert.Equal(new DissolvedFact(Commands.Id(7)) { ChangedIndex = 1 }, Assert.Single(state.Do(new ConsensusCommand.Dissolve(Commands.Id(7))).Changes.Facts<DissolvedFact>()));
        Assert.Equal(Commands.Id(7), state.DissolvedInto);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Pool()).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.Dissolve(Commands.Id(8))).Refusal().Code);
    }

    [Fact]
    public void A_network_that_got_in_first_wins_over_a_dissolve_even_after_it_was_deleted()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1))));
        Assert.False(state.HasNeverAllocated);
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.Dissolve(Commands.Id(7))).Refusal().Code);
        Assert.Null(state.DissolvedInto);
    }

    [Fact]
    public void Node_names_are_unique_and_a_removed_node_gets_no_addresses()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(90)), "n1"));
        Assert.Equal(ErrorCode.AlreadyExists, state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(8), Commands.Id(80)), "n1")).Refusal().Code);
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(8), Commands.Id(80)), "n2"));
        Remove(state);
        Assert.True(state.WasRemoved(new NodeId(Commands.Id(9))));
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(Commands.Allocate(2, node: 9)).Refusal().Code);

        // The name of the removed node can be used again, but its identity cannot.
        Assert.Equal(ErrorCode.FailedPrecondition, state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(91)), "n1")).Refusal().Code);
        Assert.IsType<ConsensusResult.Done>(state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(7), Commands.Id(70)), "n1")).Result);
    }

    [Fact]
    public void A_removal_is_refused_while_leases_are_held_unless_it_ends_them_and_no_address_comes_back()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(90)), "n1"));
        Assert.Equal(ErrorCode.FailedPrecondition, Remove(state, releaseLeases: true).Refusal().Code);
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(8), Commands.Id(80)), "n2"));
        Assert.Equal("10.250.0.2", state.Do(Commands.Allocate(1, node: 9)).Address());
        Assert.Equal("10.250.0.3", state.Do(Commands.Allocate(2, node: 8)).Address());

        Assert.Equal(ErrorCode.FailedPrecondition, Remove(state).Refusal().Code);
        Assert.True(state.TryGetLease(new AttachmentId(Commands.Id(1)), out _));
        Assert.Collection(
            Remove(state, releaseLeases: true).Changes,
            c => Assert.Equal(new AttachmentId(Commands.Id(1)), Assert.IsType<LeaseFact>(Assert.IsType<ConsensusChange.Removed>(c).Fact).AttachmentId),
            c => Assert.Equal("n1", Assert.IsType<RemovalFact>(Assert.IsType<ConsensusChange.Put>(c).Fact).Name));
        Assert.Empty(Remove(state).Changes);
        Assert.Equal(1, state.Statistics(new NetworkUid(Commands.Id(1)))!.Used);
        Assert.Equal("10.250.0.4", state.Do(Commands.Allocate(3, node: 8)).Address());
        Assert.Equal(ErrorCode.NotFound, state.Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(77)), ReleaseLeases: true)).Refusal().Code);

        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal("n1", Assert.Single(restored.EnumerateAll().Facts<RemovalFact>()).Name);
        Assert.True(restored.WasRemoved(new NodeId(Commands.Id(9))));
        Assert.True(state.StateHash().SequenceEqual(restored.StateHash()));
    }

    private static Kcore.Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> Remove(ConsensusState state, bool releaseLeases = false) =>
        state.Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(9)), releaseLeases));

    [Fact]
    public void Everything_enumerated_is_what_the_changes_added_up_to()
    {
        ConsensusState state = Commands.Founded();
        var mirror = new List<ConsensusChange> { new ConsensusChange.Founded(Commands.Cluster, 1) };
        mirror.AddRange(state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(90)), "n1"), 2).Changes);
        mirror.AddRange(state.Do(Commands.Pool() with { Exclusions = [] }, 3).Changes);
        mirror.AddRange(state.Do(Commands.Allocate(1), 4).Changes);
        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal(mirror, restored.EnumerateAll());
        Assert.True(state.StateHash().SequenceEqual(restored.StateHash()));
    }

    [Fact]
    public void A_damaged_snapshot_is_refused_and_changes_nothing()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        state.Do(Commands.Allocate(1));
        byte[] snapshot = state.TakeSnapshot();
        for (int length = 0; length < snapshot.Length; length++)
        {
            Assert.Throws<InvalidDataException>(() => state.Restore(snapshot.AsMemory(0, length)));
        }

        var random = new Random(1);
        for (int i = 0; i < 5000; i++)
        {
            byte[] damaged = [.. snapshot];
            damaged[random.Next(damaged.Length)] ^= (byte)(1 << random.Next(8));
            try
            {
                new ConsensusState().Restore(damaged);
            }
            catch (Exception e) when (e is InvalidDataException or NewerVersionException)
            {
                // A changed value is not detected here, but by the checksum of the snapshot file.
            }
        }

        Assert.Equal(snapshot, state.TakeSnapshot());
    }

    [Fact]
    public void Commands_and_results_survive_their_encoding()
    {
        ConsensusCommand[] commands =
        [
            new ConsensusCommand.Found(Commands.Cluster, 3),
            new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(90)), "närrisch"),
            new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(9)), ReleaseLeases: false),
            new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(9)), ReleaseLeases: true),
            new ConsensusCommand.Dissolve(Commands.Id(7)),
            new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1))),
            Commands.Allocate(1),
            Commands.Allocate(1, wanted: "10.0.0.1"),
            Commands.Allocate(1) with { NodeUid = default },
            new ConsensusCommand.Keep(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(9)), new NetworkUid(Commands.Id(1))),
            Commands.Release(1),
            Commands.Pool(exclusions: "10.250.0.9"),
            Commands.AllocateUntil(1, ulong.MaxValue, wanted: "10.0.0.1"),
            Commands.ReleaseOn(1),
            Commands.Pool() with { Reuse = Kcore.Daemon.Catalog.Facts.AddressReuse.Quarantine },
            new ConsensusCommand.AdvanceClock(7, ulong.MaxValue),
            new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1))),
            new ConsensusCommand.Reclaim(new NetworkUid(Commands.Id(1)), IsImmediate: true),
            new ConsensusCommand.MarkOrphaned(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(9))),
            new ConsensusCommand.Adopt(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(9))),
            new ConsensusCommand.ReleaseOrphan(new AttachmentId(Commands.Id(1))),
            new ConsensusCommand.HashState(),
            new ConsensusCommand.CompareState(7, UInt128.MaxValue - 5),
            Commands.Pool() with { Reserve = 4 },
            Commands.Pool(exclusions: "10.250.0.9") with { Reserve = 64, Reuse = Kcore.Daemon.Catalog.Facts.AddressReuse.Quarantine },
            new ConsensusCommand.GrantReserve(new NetworkUid(Commands.Id(1)), new NodeId(Commands.Id(9)), Commands.Id(5), Commands.Id(6)),
            new ConsensusCommand.UseReserve(new AttachmentId(Commands.Id(1)), new NetworkUid(Commands.Id(1)), "nic-1", Commands.Mac(1), new NodeId(Commands.Id(9)), System.Net.IPAddress.Parse("10.0.0.254"), ulong.MaxValue),
            new ConsensusCommand.ReturnReserve(new NetworkUid(Commands.Id(1)), new NodeId(Commands.Id(9)), System.Net.IPAddress.Parse("10.0.0.254"), 7, WasUsed: true),
            new ConsensusCommand.ReturnReserve(new NetworkUid(Commands.Id(1)), new NodeId(Commands.Id(9)), System.Net.IPAddress.Parse("10.0.0.254"), 7, WasUsed: false),
            new ConsensusCommand.JoinMesh(new NodeId(Commands.Id(9))),
            new ConsensusCommand.Recover(2),
            new ConsensusCommand.AdoptLost(new AttachmentId(Commands.Id(1)), new NetworkUid(Commands.Id(1)), "nic-1", Commands.Mac(1), new NodeId(Commands.Id(9)), System.Net.IPAddress.Parse("10.0.0.9")),
            new ConsensusCommand.FinishRecovery(),
            new ConsensusCommand.HandOverAll([]),
            new ConsensusCommand.HandOverAll([.. Enumerable.Range(1, CommandCodec.MovesMax).Select(i => new MoveId(Commands.Id((uint)i)))]),
            new ConsensusCommand.PutProtection(new Kcore.Daemon.Catalog.Facts.ProtectionFact(Commands.Id(5), "web-01", new NodeId(Commands.Id(9)), new NodeId(Commands.Id(8)), true, false), 7),
            new ConsensusCommand.PutProtection(new Kcore.Daemon.Catalog.Facts.ProtectionFact(Commands.Id(5), "web-01", new NodeId(Commands.Id(9)), new NodeId(Commands.Id(8)), false, true), ulong.MaxValue),
            new ConsensusCommand.EndProtection(Commands.Id(5), 7),
            new ConsensusCommand.RenameLease(new AttachmentId(Commands.Id(1)), new NodeId(Commands.Id(9)), "www"),
            new ConsensusCommand.SetAddresses(new AttachmentId(1), new NodeId(9), Ipv4.ToAddress(2), Ipv4.ToAddress(3)),
            new ConsensusCommand.SetAddresses(new AttachmentId(1), new NodeId(9), Ipv4.ToAddress(2), null),
            new ConsensusCommand.RecordNodeKey(new NodeId(9), new PublicNodeKey(1, 2)),
            new ConsensusCommand.EndReplication(Commands.Id(5), 7, ReplicationEnd.Deleted),
            new ConsensusCommand.FailOver(Commands.Id(5), 7, []),
            new ConsensusCommand.FailOver(Commands.Id(5), 7, [.. Enumerable.Range(1, CommandCodec.MovesMax).Select(i => new MoveId(Commands.Id((uint)i)))]),
        ];
        foreach (ConsensusCommand command in commands)
        {
            Assert.True(CommandCodec.TryDecode(CommandCodec.Encode(command), out ConsensusCommand? decoded, out bool isNewer));
            Assert.Equal(command, decoded);
            Assert.False(isNewer);
        }

        ConsensusResult[] results =
        [
            ConsensusResult.Done.Instance,
            new ConsensusResult.Granted(System.Net.IPAddress.Parse("10.0.0.2"), 24, System.Net.IPAddress.Parse("10.0.0.1")),
            new ConsensusResult.Refused(ErrorCode.ResourceExhausted, "none left"),
            new ConsensusResult.Refused(ErrorCode.Unavailable, "too late"),
            new ConsensusResult.Hashed(7, UInt128.MaxValue - 5),
            new ConsensusResult.Parked(Commands.Id(5), []),
            new ConsensusResult.Parked(Commands.Id(5), [new ParkedAddress(System.Net.IPAddress.Parse("10.0.0.254"), 7), new ParkedAddress(System.Net.IPAddress.Parse("10.0.0.253"), ulong.MaxValue)]),
        ];
        foreach (ConsensusResult result in results)
        {
            Assert.True(ResultCodec.TryDecode(ResultCodec.Encode(result), out ConsensusResult? decoded));
            Assert.Equal(result, decoded);
        }
    }

    [Fact]
    public void Any_bytes_are_survived_as_a_command()
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool());
        var random = new Random(2);
        byte[][] seeds = [CommandCodec.Encode(Commands.Pool(2, "b", 9)), CommandCodec.Encode(Commands.Allocate(1)), CommandCodec.Encode(Commands.Release(1))];
        for (int i = 0; i < 20_000; i++)
        {
            byte[] bytes = [.. seeds[i % seeds.Length][..random.Next(seeds[i % seeds.Length].Length + 1)]];
            for (int flips = random.Next(4); flips > 0 && bytes.Length > 0; flips--)
            {
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            }

            // The log contains no entry that a leader refuses to write.
            Assert.NotNull(state.TryRefuse(bytes, pending: 0, out ConsensusResult? refusal) ? refusal : state.Apply((ulong)i, bytes).Result);
            ResultCodec.TryDecode(bytes, out _);
        }
    }

    [Theory]
    [InlineData(new byte[] { 1, 200 })]
    [InlineData(new byte[] { 1, 200, 7, 7 })]
    [InlineData(new byte[] { 2, 7, 1, 2, 3 })]
    [InlineData(new byte[] { 255 })]
    public void What_a_newer_version_wrote_is_neither_executed_nor_skipped(byte[] command)
    {
        ConsensusState state = Commands.Founded();
        state.Do(Commands.Pool(), 2);
        byte[] before = state.TakeSnapshot();
        NewerVersionException refused = Assert.Throws<NewerVersionException>(() => state.Apply(3, command));
        Assert.Contains("Entry 3 of the Raft log", refused.Message, StringComparison.Ordinal);
        Assert.Contains("upgrade kcored on this node", refused.Message, StringComparison.Ordinal);
        Assert.Equal(before, state.TakeSnapshot());

        Assert.True(state.TryRefuse(command, pending: 0, out ConsensusResult? answer));
        Assert.True(Assert.IsType<ConsensusResult.Refused>(answer).IsUpgradeNeeded);
        Assert.Equal(before, state.TakeSnapshot());
    }

    [Theory]
    [InlineData(new byte[] { })]
    [InlineData(new byte[] { 0 })]
    [InlineData(new byte[] { 1 })]
    [InlineData(new byte[] { 1, 0 })]
    [InlineData(new byte[] { 1, 3, 1 })]
    [InlineData(new byte[] { 1, 7, 1 })]
    [InlineData(new byte[] { 1, 40, 1 })]
    public void What_no_version_can_read_is_refused_alike_by_all(byte[] command)
    {
        ConsensusState state = Commands.Founded();
        Assert.False(state.TryRefuse(command, pending: 0, out _));
        Assert.Equal(ErrorCode.InvalidArgument, state.Apply(3, command).Refusal().Code);
        Assert.Equal(3UL, state.AppliedIndex);
    }

    [Fact]
    public void The_key_of_a_node_outlasts_a_new_store_and_a_snapshot()
    {
        ConsensusState state = Commands.Founded(), restored = new();
        var record = new ConsensusCommand.RecordNodeKey(new NodeId(Commands.Id(9)), new PublicNodeKey(1, 2));
        Assert.IsType<ConsensusResult.Refused>(state.Do(record).Result);
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(8), Commands.Id(80)), "n2"));
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(90)), "n1"));
        state.Do(record);
        state.Do(new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(9), Commands.Id(91)), "n1"));

        restored.Restore(state.TakeSnapshot());

        Assert.Equal(
            [null, record.Key],
            restored.EnumerateAll().OfType<ConsensusChange.Put>().Select(put => put.Fact).OfType<AdmissionFact>().Select(node => node.Key));
    }

    [Fact]
    public void A_snapshot_of_a_newer_version_is_told_from_a_damaged_one()
    {
        ConsensusState state = Commands.Founded();
        byte[] before = state.TakeSnapshot();
        Assert.Throws<NewerVersionException>(() => state.Restore((byte[])[(byte)(before[0] + 6), .. before[1..], 7]));
        Assert.Throws<InvalidDataException>(() => state.Restore((byte[])[.. before, 7]));
        Assert.Throws<InvalidDataException>(() => state.Restore(Array.Empty<byte>()));

        // No released version wrote a format below 8.
        Assert.Throws<InvalidDataException>(() => state.Restore((byte[])[7, .. before[1..]]));
        Assert.Equal(before, state.TakeSnapshot());
    }
}
