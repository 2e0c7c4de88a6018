using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>How the log handles the addresses that it grants to nodes in advance.</summary>
public sealed class EmergencyReserveTests
{
    private const ulong Minute = 60_000;
    private const uint A = 9;
    private const uint B = 8;

    private ulong _index = 10;
    private ulong _clock;

    [Fact]
    public void Every_node_gets_its_addresses_from_the_top_and_the_order_below_is_as_without()
    {
        ConsensusState state = Made(2);
        Assert.Equal(".254 .253", Parked(Ask(state, A)));
        Assert.Equal(".252 .251", Parked(Ask(state, B)));
        Assert.Equal("10.250.0.2", Do(state, Commands.Allocate(1)).Address());
        Assert.Equal("10.250.0.3", Do(state, Commands.Allocate(2)).Address());
        PoolFact now = state.Statistics(Network)!;
        Assert.Equal((253, 2, 4, 247), (now.Size, now.Used, now.Parked, now.Free));
    }

    [Fact]
    public void Asking_again_grants_nothing_more_and_tells_the_same()
    {
        ConsensusState state = Made(2);
        ConsensusResult first = Ask(state, A).Result;
        ApplyOutcome<ConsensusResult, ConsensusChange> again = Ask(state, A);
        Assert.Equal(first, again.Result);
        Assert.Empty(again.Changes);
    }

    [Fact]
    public void Excluded_held_and_wished_addresses_are_passed_over()
    {
        ConsensusState state = Made(3, exclusions: ["10.250.0.254", "10.250.0.251"]);
        Do(state, Commands.Allocate(1, wanted: "10.250.0.253"));
        Assert.Equal(".252 .250 .249", Parked(Ask(state, A)));
    }

    [Fact]
    public void What_is_parked_is_granted_to_nobody_also_when_nothing_else_is_left()
    {
        ConsensusState state = Made(1, "10.250.0.0/29");
        Assert.Equal(".6", Parked(Ask(state, A)));
        Assert.Equal(".5", Parked(Ask(state, B)));
        Assert.Contains("emergency reserve", Do(state, Commands.Allocate(1, wanted: "10.250.0.6")).Refusal().Text, StringComparison.Ordinal);
        Assert.Equal("10.250.0.2", Do(state, Commands.Allocate(1)).Address());
        Assert.Equal("10.250.0.3", Do(state, Commands.Allocate(2)).Address());
        Assert.Equal("10.250.0.4", Do(state, Commands.Allocate(3)).Address());
        Assert.Equal(ErrorCode.ResourceExhausted, Do(state, Commands.Allocate(4)).Refusal().Code);

        // The returned address is available again, as if it had never been granted.
        Do(state, Back(A, ".6", wasUsed: false, state));
        Assert.Equal("10.250.0.6", Do(state, Commands.Allocate(4)).Address());
        Assert.Equal(ErrorCode.ResourceExhausted, Do(state, Commands.Allocate(5)).Refusal().Code);
    }

    [Fact]
    public void All_nodes_together_park_at_most_half_of_the_addresses()
    {
        ConsensusState state = Made(2, "10.250.0.0/29");
        Assert.Equal(".6 .5", Parked(Ask(state, A)));
        Assert.Equal("", Parked(Ask(state, B)));
    }

    [Fact]
    public void The_use_of_a_parked_address_becomes_a_lease_and_makes_room_for_another()
    {
        ConsensusState state = Made(2);
        Ask(state, A);
        ConsensusCommand.UseReserve use = Use(1, A, ".254", state);
        ApplyOutcome<ConsensusResult, ConsensusChange> used = Do(state, use);
        Assert.Equal("10.250.0.254", used.Address());
        Assert.Contains(used.Changes.Facts<LeaseFact>(), l => l.NicName == "nic-1");
        Assert.Single(used.Changes.Gone<ParkedFact>());

        // The node did not receive the answers, so it repeats its requests.
        Assert.Equal("10.250.0.254", Do(state, use).Address());
        Assert.Equal(".253 .252", Parked(Ask(state, A)));
        Assert.Equal((1, 2), (state.Statistics(Network)!.Used, state.Statistics(Network)!.Parked));
        Do(state, Commands.ReleaseOn(1));
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, use).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, Do(state, Commands.Allocate(2, wanted: "10.250.0.254")).Refusal().Code);
    }

    [Fact]
    public void Only_the_node_may_use_what_it_was_granted_and_only_as_it_was_granted_last()
    {
        ConsensusState state = Made(1);
        Ask(state, A);
        ConsensusCommand.UseReserve right = Use(1, A, ".254", state);
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, right with { NodeUid = new NodeId(Commands.Id(B)) }).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, right with { GrantIndex = right.GrantIndex - 1 }).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, right with { Address = IPAddress.Parse("10.250.0.253") }).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, Do(state, right with { NodeUid = new NodeId(Commands.Id(77)) }).Refusal().Code);
        Assert.Equal(ErrorCode.NotFound, Do(state, right with { Network = new NetworkUid(Commands.Id(77)) }).Refusal().Code);

        // The address is returned and granted again. Late duplicates of the old requests must not affect the new grant.
        ConsensusCommand.ReturnReserve back = Back(A, ".254", wasUsed: false, state);
        Do(state, back);
        Ask(state, A);
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, right).Refusal().Code);
        Assert.Empty(Do(state, back).Changes);
        Assert.Equal(1, state.Statistics(Network)!.Parked);
    }

    [Fact]
    public void An_attachment_that_holds_an_address_gets_no_second_one()
    {
        ConsensusState state = Made(1);
        Ask(state, A);
        Do(state, Commands.Allocate(1));
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, Use(1, A, ".254", state)).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, Do(state, Use(2, A, ".254", state) with { Mac = Commands.Mac(1) }).Refusal().Code);
        Assert.Equal(1, state.Statistics(Network)!.Parked);

        // After the previous NIC is released, the new one can use the address.
        Do(state, Commands.ReleaseOn(1));
        Assert.Equal("10.250.0.254", Do(state, Use(2, A, ".254", state) with { Mac = Commands.Mac(1) }).Address());
    }

    [Fact]
    public void An_address_that_was_used_and_detached_before_the_log_heard_of_it_is_burned()
    {
        ConsensusState state = Made(1);
        Ask(state, A);
        ConsensusCommand.UseReserve use = Use(1, A, ".254", state);
        Do(state, Back(A, ".254", wasUsed: true, state));
        Do(state, Commands.ReleaseOn(1));
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, use).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, Do(state, Commands.Allocate(2, wanted: "10.250.0.254")).Refusal().Code);
        Assert.Equal(".253", Parked(Ask(state, A)));
    }

    [Fact]
    public void Where_addresses_are_reused_a_burned_one_rests_and_is_given_again()
    {
        ConsensusState state = Made(1, "10.250.0.0/29", AddressReuse.Quarantine);
        Ask(state, A);
        Do(state, Back(A, ".6", wasUsed: true, state));
        for (uint i = 1; i <= 4; i++)
        {
            Do(state, Commands.Allocate(i));
        }

        Assert.Equal(ErrorCode.ResourceExhausted, Do(state, Commands.Allocate(9)).Refusal().Code);
        Advance(state, 1);
        Advance(state, 10);

        // After the quarantine, the address can be reserved again. When it is returned, a new quarantine starts, because a guest may have used it before.
        Assert.Equal(".6", Parked(Ask(state, A)));
        Assert.Equal(ErrorCode.ResourceExhausted, Do(state, Commands.Allocate(9)).Refusal().Code);
        Do(state, Back(A, ".6", wasUsed: false, state));
        Assert.Equal(1, state.Statistics(Network)!.Resting);
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal("10.250.0.6", Do(state, Commands.Allocate(9)).Address());
    }

    [Theory]
    [InlineData(AddressReuse.Never)]
    [InlineData(AddressReuse.Quarantine)]
    public void What_a_removed_node_had_in_reserve_is_given_to_nobody_until_an_operator_says_so(AddressReuse reuse)
    {
        ConsensusState state = Made(1, "10.250.0.0/29", reuse);
        Ask(state, A);
        ConsensusCommand.UseReserve use = Use(1, A, ".6", state);
        ApplyOutcome<ConsensusResult, ConsensusChange> removed = Do(state, new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(A)), ReleaseLeases: true));
        Assert.NotEmpty(removed.Changes.Gone<ParkedFact>());

        // The removed node used the address while it was disconnected.
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, use).Refusal().Code);
        Assert.Equal(ErrorCode.FailedPrecondition, Ask(state, A).Refusal().Code);
        Advance(state, 1);
        Advance(state, 30);
        for (uint i = 1; i <= 4; i++)
        {
            Assert.NotEqual("10.250.0.6", Do(state, Commands.Allocate(i, node: B)).Address());
        }

        Assert.Equal(ErrorCode.ResourceExhausted, Do(state, Commands.Allocate(5, node: B)).Refusal().Code);
        Do(state, new ConsensusCommand.Reclaim(Network));
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal("10.250.0.6", Do(state, Commands.Allocate(5, node: B)).Address());
    }

    [Fact]
    public void A_node_that_lost_its_record_gets_other_addresses_and_nobody_gets_the_old_ones()
    {
        ConsensusState state = Made(2);
        Ask(state, A);
        ConsensusCommand.UseReserve old = Use(1, A, ".254", state);
        ConsensusResult.Parked refused = Assert.IsType<ConsensusResult.Parked>(Ask(state, A, holder: 51).Result);
        Assert.Equal((Commands.Id(50), 0), (refused.Holder, refused.Addresses.Length));
        Assert.Equal(".252 .251", Parked(Ask(state, A, holder: 51, instead: 50)));
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, old).Refusal().Code);
        Assert.Equal(ErrorCode.AlreadyExists, Do(state, Commands.Allocate(5, wanted: "10.250.0.254")).Refusal().Code);

        // A late duplicate from before the loss changes nothing.
        Assert.Equal(Commands.Id(51), Assert.IsType<ConsensusResult.Parked>(Ask(state, A, holder: 50).Result).Holder);
        Assert.Equal(".252 .251", Parked(Ask(state, A, holder: 51)));
    }

    [Fact]
    public void Reclaiming_leaves_what_is_parked()
    {
        ConsensusState state = Made(1, "10.250.0.0/29", AddressReuse.Quarantine);
        Ask(state, A);
        Do(state, Back(A, ".6", wasUsed: true, state));
        for (uint i = 1; i <= 4; i++)
        {
            Do(state, Commands.Allocate(i));
        }

        Advance(state, 1);
        Advance(state, 10);
        Ask(state, A);
        Do(state, new ConsensusCommand.Reclaim(Network));
        Advance(state, 1);
        Advance(state, 10);
        Assert.Equal(ErrorCode.ResourceExhausted, Do(state, Commands.Allocate(9)).Refusal().Code);
    }

    [Fact]
    public void A_snapshot_keeps_the_reserves_and_who_holds_them()
    {
        ConsensusState state = Made(2);
        Ask(state, A);
        Ask(state, B);
        Do(state, Use(1, A, ".254", state));
        var restored = new ConsensusState();
        restored.Restore(state.TakeSnapshot());
        Assert.Equal(state.TakeSnapshot(), restored.TakeSnapshot());
        Assert.True(state.StateHash().SequenceEqual(restored.StateHash()));
        Assert.Equal(state.EnumerateAll().ToArray(), restored.EnumerateAll().ToArray());
        Assert.Equal(3, restored.EnumerateAll().Facts<ParkedFact>().Count());
        Assert.Equal(".253 .250", Parked(Ask(restored, A)));
        Assert.Equal("10.250.0.2", Do(restored, Commands.Allocate(2)).Address());
    }

    [Fact]
    public void A_snapshot_in_which_nobody_holds_what_is_parked_is_refused()
    {
        ConsensusState state = Made(1);
        Ask(state, A);
        byte[] whole = state.TakeSnapshot();

        // In the first snapshot, the only holder is missing. In the second one, the holder is a node that does not exist.
        Assert.Throws<InvalidDataException>(() => new ConsensusState().Restore((byte[])[.. whole[..^56], 0, 0, 0, 0, .. whole[^20..]]));
        Assert.Throws<InvalidDataException>(() => new ConsensusState().Restore((byte[])[.. whole[..^52], .. Uid.Bytes(Commands.Id(77)), .. whole[^36..]]));
    }

    [Theory]
    [InlineData(65, "10.250.0.0/24")]
    [InlineData(3, "10.250.0.0/29")]
    [InlineData(1, "10.250.0.0/30")]
    public void A_reserve_out_of_bounds_or_larger_than_half_of_the_subnet_is_refused(int reserve, string subnet)
    {
        ConsensusState state = Commands.Founded();
        Assert.Equal(ErrorCode.InvalidArgument, Do(state, Commands.Pool(subnet: subnet) with { Reserve = reserve }).Refusal().Code);
    }

    [Fact]
    public void A_deleted_network_takes_its_reserves_along()
    {
        ConsensusState state = Made(2);
        Ask(state, A);
        Assert.Equal(2, Do(state, new ConsensusCommand.DeletePool(Network)).Changes.Gone<ParkedFact>().Count());
        Assert.Equal(ErrorCode.NotFound, Ask(state, A).Refusal().Code);
        Assert.IsType<ConsensusResult.Done>(Do(state, new ConsensusCommand.ReturnReserve(Network, new NodeId(Commands.Id(A)), IPAddress.Parse("10.250.0.254"), 12, WasUsed: true)).Result);
    }

    /// <summary>
    /// The lost voters knew that A had used .254 and returned .253, and that B had then used .253. The copy does not know this. Both NICs keep their addresses.
    /// Nobody else receives them until an operator allows it.
    /// </summary>
    [Fact]
    public void A_recovery_ends_all_reserves_and_holds_back_what_was_in_them_and_what_may_have_been()
    {
        ConsensusState state = Made(2);
        Ask(state, A);
        ApplyOutcome<ConsensusResult, ConsensusChange> recovered = Do(state, new ConsensusCommand.Recover(2));
        Assert.Equal(2, recovered.Changes.Gone<ParkedFact>().Count());
        Assert.Equal(0, state.Statistics(Network)!.Parked);

        // Held back are the 2 reserved addresses, 2 more for each of the 2 nodes below them, and half of the rest from the bottom.
        Assert.Equal(2 + 4 + 124, state.HeldBack);
        foreach (string top in new[] { "254", "253", "252", "251", "250", "249" })
        {
            Assert.Contains("recover-finalize", Do(state, Commands.Allocate(1, wanted: $"10.250.0.{top}")).Refusal().Text, StringComparison.Ordinal);
        }

        Assert.Equal("", Parked(Ask(state, A)));
        Assert.Equal("10.250.0.254", Do(state, Adopt(60, A, ".254")).Address());
        Assert.Equal("10.250.0.253", Do(state, Adopt(61, B, ".253")).Address());
        byte[] snapshot = state.TakeSnapshot();
        var restored = new ConsensusState();
        restored.Restore(snapshot);
        Assert.Equal(snapshot, restored.TakeSnapshot());

        Do(state, new ConsensusCommand.FinishRecovery());
        Assert.Equal(".248 .247", Parked(Ask(state, A)));
    }

    [Fact]
    public void A_reserve_that_was_granted_before_a_recovery_is_invalid_after_it()
    {
        ConsensusState state = Made(1);
        Ask(state, A);
        ConsensusCommand.UseReserve use = Use(1, A, ".254", state);
        ConsensusCommand.ReturnReserve back = Back(A, ".254", wasUsed: false, state);
        Do(state, new ConsensusCommand.Recover(2));
        Assert.Equal(ErrorCode.FailedPrecondition, Do(state, use).Refusal().Code);
        Assert.Empty(Do(state, back).Changes);

        // The address of the NIC becomes a lease, like any other lease that the copy lacks. After that, the original request counts as a repetition.
        Assert.Equal("10.250.0.254", Do(state, Adopt(1, A, ".254")).Address());
        Assert.Equal("10.250.0.254", Do(state, use).Address());
    }

    private static ConsensusCommand.AdoptLost Adopt(uint attachment, uint node, string address) =>
        new(new AttachmentId(Commands.Id(attachment)), Network, $"nic-{attachment}", Commands.Mac(attachment), new NodeId(Commands.Id(node)), IPAddress.Parse("10.250.0" + address));

    private static NetworkUid Network => new(Commands.Id(1));

    private static string Parked(ApplyOutcome<ConsensusResult, ConsensusChange> outcome) => string.Join(
        ' ', Assert.IsType<ConsensusResult.Parked>(outcome.Result).Addresses.Select(p => p.Address.ToString().Replace("10.250.0", "", StringComparison.Ordinal)));

    private ConsensusState Made(int reserve, string subnet = "10.250.0.0/24", AddressReuse reuse = AddressReuse.Never, params string[] exclusions)
    {
        ConsensusState state = Commands.Founded();
        Do(state, new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(A), Commands.Id(90)), "node-a"));
        Do(state, new ConsensusCommand.NodeAdd(new MemberId(Commands.Id(B), Commands.Id(80)), "node-b"));
        Assert.IsType<ConsensusResult.Done>(Do(state, Commands.Pool(subnet: subnet, exclusions: exclusions) with { Reserve = reserve, Reuse = reuse }).Result);
        return state;
    }

    private ApplyOutcome<ConsensusResult, ConsensusChange> Do(ConsensusState state, ConsensusCommand command) => state.Do(command, ++_index);

    private ApplyOutcome<ConsensusResult, ConsensusChange> Ask(ConsensusState state, uint node, uint? holder = null, uint? instead = null) => Do(
        state,
        new ConsensusCommand.GrantReserve(Network, new NodeId(Commands.Id(node)), Commands.Id(holder ?? (node == A ? 50u : 40u)), instead is { } before ? Commands.Id(before) : UInt128.Zero));

    private static ulong GrantOf(uint node, string address, ConsensusState state) =>
        state.ParkedFor(Network, new NodeId(Commands.Id(node))).Single(p => p.Address.ToString() == "10.250.0" + address).GrantIndex;

    private static ConsensusCommand.UseReserve Use(uint attachment, uint node, string address, ConsensusState state) => new(
        new AttachmentId(Commands.Id(attachment)), Network, $"nic-{attachment}", Commands.Mac(attachment), new NodeId(Commands.Id(node)), IPAddress.Parse("10.250.0" + address), GrantOf(node, address, state));

    private static ConsensusCommand.ReturnReserve Back(uint node, string address, bool wasUsed, ConsensusState state) =>
        new(Network, new NodeId(Commands.Id(node)), IPAddress.Parse("10.250.0" + address), GrantOf(node, address, state), wasUsed);

    private void Advance(ConsensusState state, ulong minutes) => Do(state, new ConsensusCommand.AdvanceClock(_index, _clock += minutes * Minute));
}
