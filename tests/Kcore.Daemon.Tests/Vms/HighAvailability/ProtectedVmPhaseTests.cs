using Kcore.Contracts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.HighAvailability;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class ProtectedVmPhaseTests
{
    private readonly ProtectedVm _vm = new();

    private Synchronization Attempts => _vm.Synchronization;

    [Theory]
    [InlineData(400)]
    [InlineData(-400)]
    public void A_wrong_clock_of_the_other_node_neither_suspends_nor_repeats_the_comparison(int days)
    {
        var answer = new ReplicaAnswer(null, DateTimeOffset.UnixEpoch.AddDays(days));
        _vm.Confirm(_vm.Confirmation, answer);
        Assert.Equal(TimeSpan.FromDays(400), _vm.SinceComparison(DateTimeOffset.UnixEpoch, TimeSpan.Zero));

        _vm.NoteComparison(TimeSpan.FromHours(1));
        _vm.Confirm(_vm.Confirmation, answer);
        Assert.Equal(TimeSpan.FromHours(2), _vm.SinceComparison(DateTimeOffset.UnixEpoch, TimeSpan.FromHours(3)));
    }

    [Fact]
    public void Only_failures_after_a_node_has_accepted_the_replica_count_against_it()
    {
        for (int i = 0; i < 3; i++)
        {
            Attempts.Fail("no quorum");
            Assert.Empty(Attempts.Refused);
            _vm.BeginTransfer(B);
            Attempts.Report(new TransferProgress("disk", 1, 2));
            Assert.True(Attempts is { Problem: null, Progress.DoneBytes: 1 });
            Attempts.Fail("disk full");
            Attempts.End();
            Assert.True(Attempts is { Problem: "disk full", Progress: null });
        }

        Assert.Equal(B, Assert.Single(Attempts.Refused));
    }

    [Fact]
    public void Retries_that_fail_quickly_do_not_change_the_state()
    {
        Attempts.Begin(B, TimeSpan.Zero);
        Assert.True(Attempts.IsUnderWay(TimeSpan.Zero));
        Attempts.Fail("disk full");
        Attempts.Begin(B, TimeSpan.FromSeconds(20));
        Assert.False(Attempts.IsUnderWay(TimeSpan.FromSeconds(21)));
        Assert.True(Attempts.IsUnderWay(TimeSpan.FromSeconds(30)));

        Attempts.Succeed();
        Attempts.End();
        Assert.True(Attempts.IsUnderWay(TimeSpan.FromSeconds(31)));
        _vm.NoteDegrading(HaCause.DiskChange);
        Assert.False(Attempts.IsUnderWay(TimeSpan.FromSeconds(32)));
    }

    [Fact]
    public void A_node_that_is_not_ready_is_given_up_after_20_seconds()
    {
        foreach (int second in (int[])[100, 120, 121])
        {
            Assert.Empty(Attempts.Refused);
            Attempts.NoteRefusal(B, ErrorCode.Unavailable, TimeSpan.FromSeconds(second));
            Attempts.Fail("not ready");
        }

        Attempts.NoteRefusal(C, ErrorCode.Unavailable, TimeSpan.FromSeconds(122));
        Assert.Equal(B, Assert.Single(Attempts.Refused));
    }

    [Fact]
    public void A_mirror_is_whole_only_for_its_hypervisor_and_until_its_end_begins()
    {
        RunningProcess first = new(1, 1), next = new(1, 2);
        _vm.CompleteTransfer(first);
        Assert.Equal((MirrorState.InSync, MirrorState.None), (_vm.MirrorOf(first), _vm.MirrorOf(next)));
        _vm.DistrustMirror();
        Assert.Equal(MirrorState.Copying, _vm.MirrorOf(first));
    }
}
