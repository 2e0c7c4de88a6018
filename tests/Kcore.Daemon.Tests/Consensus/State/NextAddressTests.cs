using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>A NIC reserves its next address, and switches to it later.</summary>
public sealed class NextAddressTests
{
    private const string Old = "10.250.0.20", New = "10.250.0.2", Third = "10.250.0.22";

    private readonly ConsensusState _state = Commands.Founded();
    private readonly ConsensusCommand.Allocate _nic = Commands.Allocate(1, wanted: Old);

    public NextAddressTests()
    {
        _state.Do(Commands.Pool());
        _state.Do(_nic);
    }

    private long Used => _state.Statistics(_nic.Network)!.Used;

    [Fact]
    public void No_other_NIC_gets_either_address_and_the_switch_keeps_the_id_and_the_MAC()
    {
        Assert.True(Assert.Single(Set(Old, New).Facts<LeaseFact>()).IsNextAddress);
        Assert.Empty(Set(Old, New));
        Assert.Equal(ErrorCode.AlreadyExists, Refused(Commands.Allocate(2, wanted: New)));
        Assert.Equal(ErrorCode.AlreadyExists, Refused(Commands.Allocate(2, wanted: Old)));
        Assert.Equal("10.250.0.3", _state.Do(Commands.Allocate(2)).Address());

        LeaseFact lease = Assert.Single(Set(New, null).Facts<LeaseFact>());

        Assert.Equal((_nic.Attachment, _nic.Mac, New, 2), (lease.AttachmentId, lease.Mac, $"{lease.Address}", Used));
        Assert.Empty(Set(New, null));
    }

    [Fact]
    public void A_taken_or_foreign_address_leaves_the_earlier_reservation()
    {
        _state.Do(Commands.Allocate(2, wanted: Third));
        Set(Old, New);

        Assert.Equal(ErrorCode.AlreadyExists, Refused(Command(Old, Third)));
        Assert.Equal(ErrorCode.InvalidArgument, Refused(Command(Old, "10.9.9.9")));
        Assert.Equal(ErrorCode.NotFound, Refused(Command(Old, null) with { NodeUid = default }));
        Assert.Empty(Set(Old, New));
    }

    [Fact]
    public void A_delayed_duplicate_does_not_bring_the_former_address_back_but_a_new_request_does()
    {
        Set(Old, New);
        Set(New, null);

        Assert.Equal(ErrorCode.NotFound, Refused(Command(Old, New)));
        Set(New, Old);
        Set(Old, New);
        Set(Old, Third);
        Assert.Equal(2, Used);
        Set(Old, null);
        Assert.Equal(1, Used);
    }

    [Fact]
    public void The_reservation_ends_with_its_NIC()
    {
        Set(Old, New);

        _state.Do(Commands.Release(1));

        Assert.Equal(0, Used);
        AssertSnapshot();
    }

    private ConsensusCommand.SetAddresses Command(string address, string? next) =>
        new(_nic.Attachment, _nic.NodeUid, IPAddress.Parse(address), next is null ? null : IPAddress.Parse(next));

    private ConsensusChange[] Set(string address, string? next)
    {
        var outcome = _state.Do(Command(address, next));
        Assert.IsType<ConsensusResult.Done>(outcome.Result);
        AssertSnapshot();
        return [.. outcome.Changes];
    }

    private void AssertSnapshot()
    {
        var restored = new ConsensusState();
        restored.Restore(_state.TakeSnapshot());
        Assert.Equal(_state.TakeSnapshot(), restored.TakeSnapshot());
    }

    private ErrorCode Refused(ConsensusCommand command) => Assert.IsType<ConsensusResult.Refused>(_state.Do(command).Result).Code;
}
