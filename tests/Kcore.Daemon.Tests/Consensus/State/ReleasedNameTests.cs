using Kcore.Contracts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>A released address that was requested can be requested again by a NIC with the same name, and by no other.</summary>
public sealed class ReleasedNameTests
{
    private readonly ConsensusState _state = Commands.Founded();
    private ulong _index = 10;

    public ReleasedNameTests() => Do(Commands.Pool());

    [Fact]
    public void Only_the_same_name_gets_a_requested_address_again_and_only_on_request()
    {
        Do(Web(1));
        Do(Commands.Release(1) with { Holder = NextHolder.SameName });

        Assert.Contains("'web'", Refused(Web(2) with { NicName = "db" }).Text, StringComparison.Ordinal);
        Assert.Equal("10.250.0.2", Do(Web(3) with { Wanted = null }).Address());
        Assert.Equal("10.250.0.50", Do(Web(4)).Address());

        // The address has a holder again, also after an ordinary release.
        Refused(Web(5));
        Do(Commands.Release(4));
        Refused(Web(6));
    }

    [Fact]
    public void The_guests_of_a_removed_node_get_their_addresses_again()
    {
        Do(new ConsensusCommand.NodeAdd(new Kcore.Raft.MemberId(Commands.Id(9), Commands.Id(90)), "node-a"));
        Do(new ConsensusCommand.NodeAdd(new Kcore.Raft.MemberId(Commands.Id(8), Commands.Id(80)), "node-b"));
        Do(Web(1));
        Do(new ConsensusCommand.NodeRemove(new NodeId(Commands.Id(9)), ReleaseLeases: true, NextHolder.SameName));

        Assert.Equal("10.250.0.50", Do(Web(2) with { NodeUid = new NodeId(Commands.Id(8)) }).Address());
    }

    [Fact]
    public void After_a_recovery_the_address_waits_because_the_lost_voters_may_have_granted_it_again()
    {
        Do(Web(1));
        Do(Commands.Release(1) with { Holder = NextHolder.SameName });
        Do(new ConsensusCommand.Recover(2));
        Assert.Contains("recover-finalize", Refused(Web(2)).Text, StringComparison.Ordinal);

        Do(new ConsensusCommand.FinishRecovery());
        Refused(Web(3) with { NicName = "db" });
        Assert.Equal("10.250.0.50", Do(Web(4)).Address());
    }

    [Fact]
    public void A_NIC_that_got_the_address_again_from_the_lost_voters_keeps_it()
    {
        Do(Web(1));
        Do(Commands.Release(1) with { Holder = NextHolder.SameName });
        Do(new ConsensusCommand.Recover(2));
        ConsensusCommand.Allocate again = Web(2);
        Assert.Equal("10.250.0.50", Do(new ConsensusCommand.AdoptLost(again.Attachment, again.Network, again.NicName, again.Mac, again.NodeUid, again.Wanted!)).Address());

        Do(new ConsensusCommand.FinishRecovery());
        Refused(Web(3));
    }

    private static ConsensusCommand.Allocate Web(uint attachment) => Commands.Allocate(attachment, wanted: "10.250.0.50") with { NicName = "web" };

    private Daemon.Consensus.Replication.ApplyOutcome<ConsensusResult, ConsensusChange> Do(ConsensusCommand command) => _state.Do(command, ++_index);

    private ConsensusResult.Refused Refused(ConsensusCommand command)
    {
        ConsensusResult.Refused refusal = Do(command).Refusal();
        Assert.Equal(ErrorCode.AlreadyExists, refusal.Code);
        return refusal;
    }
}
