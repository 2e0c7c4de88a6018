using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

public sealed class ArrivalRulesTests
{
    private static readonly VmRecord Arriving = VmSample.Record with { Phase = VmPhase.Arriving, Move = new VmMove(9, A, MoveStage.Copying) };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_copy_is_deleted_when_the_VM_is_usable_where_it_was(bool isWhole) => Assert.Equal(ArrivalFate.Forget, Judge(isWhole, VmState.Stopped));

    [Fact]
    public void Nothing_is_decided_while_the_other_node_calls_the_VM_moving() => Assert.Equal(ArrivalFate.Wait, Judge(isWhole: true, VmState.Moving));

    [Fact]
    public void Nothing_is_decided_about_the_VM_of_a_silent_node() => Assert.Equal(ArrivalFate.Wait, Judge(isWhole: true, VmState.Stopped, isHeard: false));

    [Fact]
    public void Nothing_is_decided_before_the_catalog_can_have_followed() =>
        Assert.Equal(ArrivalFate.Wait, Judge(isWhole: true, VmState.Stopped, silence: ArrivalRules.Timeout - TimeSpan.FromSeconds(1)));

    [Theory]
    [InlineData(true, (int)ArrivalFate.Keep)]
    [InlineData(false, (int)ArrivalFate.Forget)]
    public void The_last_copy_of_a_whole_disk_is_kept(bool isWhole, int fate) => Assert.Equal((ArrivalFate)fate, Judge(isWhole, null));

    [Theory]
    [InlineData(0ul, (int)Received.Guest, 29, (int)ArrivalFate.Wait)]
    [InlineData(0ul, (int)Received.Guest, 30, (int)ArrivalFate.Claim)]
    [InlineData(0ul, (int)Received.Disk, 30, (int)ArrivalFate.Wait)]
    [InlineData(20ul, (int)Received.Guest, 0, (int)ArrivalFate.Keep)]
    [InlineData(20ul, (int)Received.Disk, 0, (int)ArrivalFate.Keep)]
    [InlineData(20ul, (int)Received.Part, 30, (int)ArrivalFate.Wait)]
    public void The_owner_of_the_NICs_has_a_VM_that_runs_during_the_move(ulong handedOver, int received, int seconds, int fate)
    {
        var nic = new AttachmentRecord { Id = new AttachmentId(1), Network = new NetworkUid(5), NetworkName = "prod", Name = "web-01", Mac = Mac(1), Device = "tap-1", PreparedFor = new MoveId(70) };
        CatalogView view = CatalogViewBuilder.Build([Move(70, 5, begun: 10, handedOver), Vm(A, VmFact(7, "web-01", VmState.Moving))]);
        Assert.Equal((ArrivalFate)fate, ArrivalRules.JudgeLive(Arriving, view, B, nic, (Received)received, isHeard: _ => true, TimeSpan.FromSeconds(seconds)));
    }

    /// <summary>The other node was cut off from the log, so it could not end the move of the NIC.</summary>
    [Theory]
    [InlineData((int)Received.Part, (int)ArrivalFate.Forget)]
    [InlineData((int)Received.Disk, (int)ArrivalFate.Wait)]
    public void Parts_of_a_VM_that_runs_on_its_node_again_are_deleted_although_its_NIC_is_prepared(int received, int fate)
    {
        var nic = new AttachmentRecord { Id = new AttachmentId(1), Network = new NetworkUid(5), NetworkName = "prod", Name = "web-01", Mac = Mac(1), Device = "tap-1", PreparedFor = new MoveId(70) };
        CatalogView view = CatalogViewBuilder.Build([Move(70, 5, begun: 10), Vm(A, VmFact(7, "web-01", VmState.Running))]);
        Assert.Equal((ArrivalFate)fate, ArrivalRules.JudgeLive(Arriving, view, B, nic, (Received)received, isHeard: _ => true, ArrivalRules.Timeout));
    }

    [Theory]
    [InlineData(false, true, true)]
    [InlineData(true, true, false)]
    [InlineData(true, false, true)]
    public void A_late_request_does_not_replace_a_complete_guest(bool isReceived, bool hasNic, bool expected)
    {
        AttachmentRecord? nic = hasNic
            ? new AttachmentRecord { Id = new AttachmentId(1), Network = new NetworkUid(5), NetworkName = "prod", Name = "web-01", Mac = Mac(1), Device = "tap-1", PreparedFor = new MoveId(70) }
            : null;
        VmRecord vm = Arriving with { Move = Arriving.Move! with { IsLive = true, IsReceived = isReceived } };
        Assert.Equal(expected, ArrivalRules.MayReplace(vm, CatalogViewBuilder.Build([Move(70, 5, begun: 10)]), B, nic));
        Assert.False(ArrivalRules.MayReplace(vm with { Phase = VmPhase.Ready }, CatalogView.Empty, B, nic));
    }

    [Theory]
    [InlineData(false, (int)VmState.Running, (int)ArrivalFate.Forget)]
    [InlineData(false, (int)VmState.Moving, (int)ArrivalFate.Wait)]
    [InlineData(true, (int)VmState.Moving, (int)ArrivalFate.Keep)]
    public void Without_the_NICs_a_VM_stays_on_its_node_unless_that_was_removed(bool isRemoved, int there, int fate)
    {
        CatalogEntry[] removal = isRemoved ? [Removed(A, NodeId.Raft)] : [];
        CatalogView view = CatalogViewBuilder.Build([Vm(A, VmFact(7, "web-01", (VmState)there)), .. removal]);
        Assert.Equal((ArrivalFate)fate, ArrivalRules.JudgeLive(Arriving, view, B, nic: null, Received.Guest, isHeard: _ => true, ArrivalRules.Timeout));
    }

    /// <summary>The move to this node had failed while it could not be reached, so it has a copy. Then the VM moved to a third node.</summary>
    [Theory]
    [InlineData((int)VmState.Running, true, true, false, (int)ArrivalFate.Forget)]
    [InlineData((int)VmState.Moving, true, true, false, (int)ArrivalFate.Wait)]
    [InlineData((int)VmState.Running, false, true, false, (int)ArrivalFate.Wait)]
    [InlineData((int)VmState.Running, true, false, false, (int)ArrivalFate.Wait)]
    [InlineData((int)VmState.Running, false, true, true, (int)ArrivalFate.Keep)]
    public void An_old_copy_is_deleted_only_while_the_owner_of_the_VM_is_alive(int there, bool isHeard, bool isOwner, bool isRemoved, int fate)
    {
        CatalogEntry[] removal = isRemoved ? [Removed(C, NodeId.Raft)] : [];
        CatalogView view = CatalogViewBuilder.Build([Vm(C, VmFact(7, "web-01", (VmState)there, 1)), Lease(1, 5, "10.250.0.2", isOwner ? C : B), .. removal]);
        Assert.Equal((ArrivalFate)fate, ArrivalRules.Judge(Arriving, view, B, n => n == A || isHeard, isWhole: true, ArrivalRules.Timeout));
    }

    /// <summary>The other node may have an old copy, and then this one has the last present disk.</summary>
    [Fact]
    public void The_disk_stays_if_the_VM_has_no_NICs_on_another_node()
    {
        CatalogView view = CatalogViewBuilder.Build([Vm(C, VmFact(7, "web-01", VmState.Failed)), Removed(A, NodeId.Raft)]);
        Assert.Equal(ArrivalFate.Wait, ArrivalRules.Judge(Arriving, view, B, _ => true, isWhole: true, ArrivalRules.Timeout));
    }

    [Fact]
    public void The_move_is_part_of_the_stored_record() => Assert.Equal(Arriving, VmJson.Read(VmJson.Write(Arriving)));

    private static ArrivalFate Judge(bool isWhole, VmState? there, bool isHeard = true, TimeSpan? silence = null)
    {
        CatalogEntry[] stated = there is { } state ? [Vm(A, VmFact(7, "web-01", state))] : [];
        return ArrivalRules.Judge(Arriving, CatalogViewBuilder.Build(stated), B, _ => isHeard, isWhole, silence ?? ArrivalRules.Timeout);
    }
}
