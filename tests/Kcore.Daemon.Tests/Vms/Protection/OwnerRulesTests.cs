using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Ledger;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.Protection;

/// <summary>What node A does with its protected VM, and what it says about it.</summary>
public sealed class OwnerRulesTests
{
    private static readonly ProtectionFact Complete = new(9, "web-01", A, B, IsComplete: true, IsClaimed: false);
    private static readonly OwnerSituation Bound = new(
        A, Complete, IsAlone: false, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5), MirrorState.None, IsFrozen: false);
    private static readonly OwnerWork Off = new(GuestPresence.Off), Running = new(GuestPresence.Present);

    [Fact]
    public void A_VM_that_is_off_gets_a_copy_and_keeps_it()
    {
        Assert.Equal(OwnerStep.Synchronize, OwnerRules.Next(Bound with { IsAlone = true, Row = null }, Off));
        Assert.Equal(OwnerStep.Rest, OwnerRules.Next(Bound with { IsAlone = true }, new OwnerWork(GuestPresence.Unknown)));
        Assert.Equal(OwnerStep.Rest, OwnerRules.Next(Bound, Off));
        Assert.Equal(OwnerStep.DeclareComplete, OwnerRules.Next(Bound with { Row = Complete with { IsClaimed = true } }, Off));
        Assert.Equal(OwnerStep.DeclareIncomplete, OwnerRules.Next(Bound with { Row = Complete with { IsComplete = false } }, Off));
    }

    [Fact]
    public void The_copy_of_a_lost_disk_is_neither_written_nor_given_up()
    {
        Assert.Equal(OwnerStep.Rest, OwnerRules.Next(Bound with { IsAlone = true }, Off with { IsDiskLost = true }));
        Assert.Equal(OwnerStep.Rest, OwnerRules.Next(Bound with { IsAlone = true }, Running with { IsDiskLost = true }));
        Assert.Equal(OwnerStep.Rest, OwnerRules.Next(Bound with { Row = Complete with { IsClaimed = true } }, Off with { IsDiskLost = true }));
    }

    [Fact]
    public void A_VM_is_given_up_although_its_status_still_has_the_killed_hypervisor()
    {
        GuestPresence guest = ReplicaSource.PresenceOf(new VmStatus(VmState.Failed) { Process = new RunningProcess(int.MaxValue, 1) });
        Assert.Equal(OwnerStep.GiveUp, OwnerRules.Next(Bound with { Row = Complete with { Owner = B, Copy = A } }, new OwnerWork(guest)));
    }

    [Fact]
    public void A_node_that_may_have_been_replaced_runs_no_guest_unless_the_row_names_it()
    {
        ProtectionFact?[] rows = [null, Complete with { Owner = C, IsComplete = false }, Complete with { Ending = CopyEnding.Deleted, IsComplete = false }];
        var cases = from row in rows
                    from mirror in Enum.GetValues<MirrorState>()
                    from flags in Enumerable.Range(0, 16)
                    let work =
                        Running with { IsBusy = (flags & 1) > 0, IsReleasing = (flags & 2) > 0, IsYielding = (flags & 4) > 0, IsDiskLost = (flags & 8) > 0 }
                    select (Situation: Bound with { Row = row, Mirror = mirror, LeaseEnd = TimeSpan.Zero }, Work: work);
        Assert.All(cases, c =>
        {
            Assert.Equal(OwnerStep.Freeze, OwnerRules.Next(c.Situation, c.Work));
            OwnerStep expected = c.Situation.Row is not null ? OwnerStep.GiveUp : c.Work.IsYielding ? OwnerStep.Rest : OwnerStep.DeclareIncomplete;
            Assert.Equal(expected, OwnerRules.Next(c.Situation with { IsFrozen = true }, c.Work));
        });
    }

    [Fact]
    public void A_VM_is_protected_only_with_a_recent_confirmation_a_guard_and_a_majority_without_its_node()
    {
        VoterView a = new(A, "node-a", "alive"), b = new(B, "node-b", "alive"), c = new(C, "node-c", "alive");
        Member peer = Member(B) with { Name = "node-b" };
        var confirmation = new Confirmation(TimeSpan.Zero, peer.Epoch, null);
        var good = new ProtectionEvidence(
            A, Complete, peer, ProtectionVerdict.Interval, confirmation, Loss: null, IsMirrored: true, IsGuarded: true, [a, b, c]);
        Assert.Null(ProtectionVerdict.Doubt(good));
        Assert.Null(ProtectionVerdict.Doubt(good with { Voters = [b] }));
        (ProtectionEvidence Evidence, string Reason)[] bad =
        [
            (good with { Row = null }, "does not know the VM"),
            (good with { Row = Complete with { IsComplete = false } }, "does not count its replica"),
            (good with { Row = Complete with { IsClaimed = true } }, "failing over"),
            (good with { Peer = null }, "not in the cluster"),
            (good with { Peer = peer with { Epoch = peer.Epoch + 1 } }, "since the last start"),
            (good with { IsMirrored = false }, "do not reach node node-b"),
            (good with { Peer = peer with { Status = MemberStatus.Suspect } }, "node node-b with its replica does not answer"),
            (good with { Now = ProtectionVerdict.Recent }, "has not confirmed"),
            (good with { Confirmation = confirmation with { Obstacle = "no memory" } }, "no memory"),
            (good with { Confirmation = confirmation with { CommonServer = "on one NAS" } }, "on one NAS"),
            (good with { IsGuarded = false }, "fencing"),
            (good with { Voters = [a, b, c with { Status = "dead" }] }, "node-c (dead)"),
            (good with { Voters = [a] }, "no quorum"),
        ];
        Assert.All(bad, b => Assert.Contains(b.Reason, ProtectionVerdict.Doubt(b.Evidence), StringComparison.Ordinal));
    }
}
