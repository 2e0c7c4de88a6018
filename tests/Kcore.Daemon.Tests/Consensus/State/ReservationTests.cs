using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>Addresses that belong to a NIC before it exists, and after it was detached.</summary>
public sealed class ReservationTests
{
    private readonly ConsensusState _state = Commands.Founded();

    public ReservationTests() => _state.Do(Commands.Pool());

    [Fact]
    public void A_reserved_address_goes_to_the_first_node_that_has_the_NIC()
    {
        Assert.Equal("10.250.0.7", _state.Do(Reserve(1, "10.250.0.7")).Address());
        Assert.Equal("10.250.0.2", _state.Do(Commands.Allocate(2)).Address());

        ConsensusCommand.Allocate attach = Commands.Allocate(3, node: 8) with { NicName = "nic-1", Mac = Commands.Mac(1) };
        Assert.Equal("10.250.0.7", _state.Do(attach, 5).Address());
        Assert.True(_state.TryGetLease(attach.Attachment, out LeaseFact? lease));
        Assert.Equal((attach.NodeUid, 5UL, false), (lease.Node, lease.Index, lease.IsReserved));
        Assert.False(_state.TryGetLease(new AttachmentId(Commands.Id(1)), out _));

        // The NIC exists now, so another one cannot have its MAC.
        Assert.Contains("in use", Refused(attach with { Attachment = new AttachmentId(Commands.Id(4)) }), StringComparison.Ordinal);
    }

    [Fact]
    public void Another_NIC_gets_neither_the_address_nor_the_MAC()
    {
        _state.Do(Reserve(1, "10.250.0.7"));
        Assert.Contains("reserved", Refused(Commands.Allocate(2) with { Mac = Commands.Mac(1) }), StringComparison.Ordinal);
        Refused(Commands.Allocate(2, wanted: "10.250.0.7"));
        Refused(Commands.Allocate(2, wanted: "10.250.0.9") with { NicName = "nic-1", Mac = Commands.Mac(1) });
    }

    [Fact]
    public void A_detached_NIC_can_keep_its_address()
    {
        string address = _state.Do(Commands.Allocate(1)).Address();
        Assert.IsType<ConsensusResult.Refused>(_state.Do(Keep(1, node: 8)).Result);
        LeaseFact kept = Assert.Single(_state.Do(Keep(1)).Changes.Facts<LeaseFact>());
        Assert.True(kept.IsReserved);
        Assert.Empty(_state.Do(Keep(1)).Changes);

        ConsensusCommand.Allocate again = Commands.Allocate(3, node: 7) with { NicName = "nic-1", Mac = Commands.Mac(1) };
        Assert.Equal(address, _state.Do(again).Address());
    }

    [Fact]
    public void A_NIC_that_gave_up_before_it_got_an_address_gets_none_later()
    {
        Assert.IsType<ConsensusResult.Done>(_state.Do(Keep(1)).Result);
        Refused(Commands.Allocate(1));
    }

    [Fact]
    public void A_reservation_ends_like_a_lease()
    {
        _state.Do(Reserve(1));
        Assert.Equal(ErrorCode.FailedPrecondition, Assert.IsType<ConsensusResult.Refused>(_state.Do(new ConsensusCommand.DeletePool(new NetworkUid(Commands.Id(1)))).Result).Code);
        Assert.IsType<ConsensusResult.Done>(_state.Do(Commands.Release(1) with { NodeUid = default }).Result);
        Assert.Equal(0, _state.Statistics(new NetworkUid(Commands.Id(1)))!.Used);
    }

    [Fact]
    public void A_snapshot_contains_the_reservations()
    {
        _state.Do(Reserve(1));
        var copy = new ConsensusState();
        copy.Restore(_state.TakeSnapshot());
        Assert.Equal(_state.TakeSnapshot(), copy.TakeSnapshot());
        Assert.True(copy.TryGetLease(new AttachmentId(Commands.Id(1)), out LeaseFact? lease) && lease.IsReserved);
    }

    private static ConsensusCommand.Allocate Reserve(uint attachment, string? wanted = null) => Commands.Allocate(attachment, wanted: wanted) with { NodeUid = default };

    private static ConsensusCommand.Keep Keep(uint attachment, uint node = 9) => new(new AttachmentId(Commands.Id(attachment)), new NodeId(Commands.Id(node)), new NetworkUid(Commands.Id(1)));

    private string Refused(ConsensusCommand command) => Assert.IsType<ConsensusResult.Refused>(_state.Do(command).Result).Text;
}
