using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;
using Kcore.Raft;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Node A gives up the VM 'db' of node B. The real state machine of the log applies the commands.</summary>
public sealed class AbandonRulesTests
{
    private static readonly NetworkUid Private = new(2);
    private static readonly IPAddress Address = IPAddress.Parse("10.88.0.9");
    private static readonly ProtectionFact Replicated = new(1, "db", Owner: B, Copy: C, IsComplete: false, IsClaimed: false);

    private readonly ConsensusState _log = new();
    private readonly List<CatalogEntry> _facts = [Vm(B, VmFact(1, "db", VmState.Running, 5)), Nic(B, NicFact(5, 2, "db", 1, "10.88.0.9"))];
    private readonly Dictionary<NodeId, MemberStatus> _members = new() { [A] = MemberStatus.Alive, [B] = MemberStatus.Dead, [C] = MemberStatus.Alive };

    public AbandonRulesTests()
    {
        Apply(new ConsensusCommand.Found(9, 1));
        Array.ForEach([A, B, C], node => Apply(new ConsensusCommand.NodeAdd(new MemberId(node.Value, 7), Member(node).Name)));
        Apply(new ConsensusCommand.CreatePool(Private, "private", 14416, IPNetwork.Parse("10.88.0.0/24"), IPAddress.Parse("10.88.0.1"), []));
        Apply(Allocation(5, "db", B));
    }

    private CatalogSnapshot Now => Snapshot(
        [
            .. _facts,
            .. from put in _log.EnumerateAll().OfType<ConsensusChange.Put>()
               let write = FactCodec.Publish(put.Fact)
               select Entry(NodeId.Raft, write.Key, (FactKind)write.Kind, write.Value),
        ],
        [.. _members.Select(member => Member(member.Key, member.Value))]);

    [Fact]
    public void The_VM_and_its_NIC_disappear_and_only_its_name_gets_the_address()
    {
        Assert.Equal(["PutProtection", "EndReplication", "Release"], Abandon());

        Assert.Empty(Now.View.Vms);
        Assert.Empty(Now.View.Nics);
        Assert.Equal(ReplicationEnd.DeletedKeepingDisks, Now.View.Protections[1].Ending);
        Assert.Empty(Abandon());
        Assert.IsType<ConsensusResult.Refused>(TryApply(Allocation(6, "web", C)));
        Assert.Equal(Address, Assert.IsType<ConsensusResult.Granted>(TryApply(Allocation(7, "db", C))).Address);
    }

    [Fact]
    public void A_complete_replica_on_a_second_dead_node_is_given_up_too()
    {
        Apply(new ConsensusCommand.PutProtection(Replicated with { IsComplete = true, IsClaimed = true }, 0));
        _members[C] = MemberStatus.Dead;

        Assert.Empty(AbandonRules.Holders(AbandonRules.Find("db", Now), Now));
        Assert.Equal(["PutProtection", "PutProtection", "EndReplication", "Release"], Abandon());
        Assert.Empty(Now.View.Vms);
    }

    [Fact]
    public void A_live_node_is_asked_for_its_replica_until_the_protection_has_ended()
    {
        Apply(new ConsensusCommand.PutProtection(Replicated, 0));
        Assert.Equal([C], AbandonRules.Holders(AbandonRules.Find("db", Now), Now));

        Apply(new ConsensusCommand.EndReplication(1, Now.View.Protections[1].ChangedIndex, ReplicationEnd.Unprotected));
        Assert.Empty(AbandonRules.Holders(AbandonRules.Find("db", Now), Now));
        Assert.Equal(["PutProtection", "EndReplication", "Release"], Abandon());
    }

    [Fact]
    public void A_node_with_an_unusable_replica_does_not_become_the_owner()
    {
        Apply(new ConsensusCommand.PutProtection(Replicated with { Copy = A }, 0));

        Abandon();

        Assert.Equal((C, B), (Now.View.Protections[1].Owner, Now.View.Protections[1].Copy));
    }

    [Theory]
    [InlineData(MemberStatus.Alive, "which is not off")]
    [InlineData(MemberStatus.Suspect, "silent only for a moment")]
    public void Only_a_dead_node_loses_its_VM(MemberStatus status, string cause)
    {
        _members[B] = status;

        Assert.Contains(cause, Refusal("db").Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_VM_that_has_arrived_on_a_live_node_stays()
    {
        _facts.Add(Vm(C, VmFact(1, "db")));

        Assert.Contains("is on node node-c", Refusal("db@node-b").Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_restored_VM_is_not_taken_for_the_old_one()
    {
        Abandon();
        _facts.Add(Vm(C, VmFact(2, "db")));

        Assert.Equal(ErrorCode.FailedPrecondition, Refusal("db").Code);
        _members[C] = MemberStatus.Dead;
        Assert.Equal(C, AbandonRules.Find("db", Now).Node);
    }

    [Fact]
    public void A_VM_that_no_dead_node_has_is_not_found()
    {
        Assert.Equal(ErrorCode.NotFound, Refusal("web").Code);

        Apply(new ConsensusCommand.NodeRemove(B, true));
        Assert.Equal(ErrorCode.NotFound, Refusal("db").Code);
    }

    private static ConsensusCommand.Allocate Allocation(UInt128 attachment, string name, NodeId node) =>
        new(new AttachmentId(attachment), Private, name, Mac(1), node, Address, ValidUntil: 1000);

    /// <summary>Finds the VM again before each command, as a request does that follows an interrupted one.</summary>
    private List<string> Abandon()
    {
        List<string> commands = [];
        while (commands.Count < 10 && AbandonRules.Next(AbandonRules.Find("db", Now), A, Now) is { } command)
        {
            Apply(command);
            commands.Add(command.GetType().Name);
        }

        return commands;
    }

    private Problem Refusal(string vm) => Assert.Throws<RefusedException>(() => AbandonRules.Find(vm, Now)).Problem;

    private ConsensusResult TryApply(ConsensusCommand command) => _log.Apply(_log.AppliedIndex + 1, CommandCodec.Encode(command)).Result;

    private void Apply(ConsensusCommand command) => Assert.Null((TryApply(command) as ConsensusResult.Refused)?.Text);
}
