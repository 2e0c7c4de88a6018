using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class VmRulesTests
{
    private static readonly VmRun Running = new(new RunningProcess(1, 1), false, VmEnd.Unknown);

    [Fact]
    public void A_VM_that_runs_is_stopped_only_when_it_is_not_wanted()
    {
        Assert.Equal(VmStep.Nothing, VmRules.Next(VmSample.Record, Running, isAsked: false));
        Assert.Equal(VmStep.Stop, VmRules.Next(VmSample.Record with { IsWanted = false }, Running, isAsked: false));
    }

    [Fact]
    public void A_VM_that_is_off_and_not_wanted_stays_off() =>
        Assert.Equal(VmStep.Nothing, VmRules.Next(VmSample.Record with { IsWanted = false }, new VmRun(null, false, VmEnd.Unknown), isAsked: false));

    [Fact]
    public void A_restart_ends_the_hypervisor_and_then_starts_a_new_one_whatever_the_policy_is()
    {
        VmRecord restarting = VmSample.Record with { IsRestarting = true, Spec = VmSample.Spec with { Restart = VmRestart.Never } };

        Assert.Equal(VmStep.Stop, VmRules.Next(restarting, Running, isAsked: false));
        Assert.Equal(VmStep.AcceptRestart, VmRules.Next(restarting, new VmRun(null, false, VmEnd.GuestOff), isAsked: false));
        Assert.Equal(VmStep.Nothing, VmRules.Next(restarting with { IsWanted = false }, new VmRun(null, false, VmEnd.GuestOff), isAsked: false));
    }

    [Theory]
    [InlineData(VmRestart.OnFailure, VmEnd.Unknown, VmStep.Start)]
    [InlineData(VmRestart.OnFailure, VmEnd.Failed, VmStep.Start)]
    [InlineData(VmRestart.OnFailure, VmEnd.GuestOff, VmStep.AcceptEnd)]
    [InlineData(VmRestart.OnFailure, VmEnd.HostStopped, VmStep.Nothing)]
    [InlineData(VmRestart.OnFailure, VmEnd.GivenUp, VmStep.Nothing)]
    [InlineData(VmRestart.Always, VmEnd.GuestOff, VmStep.Start)]
    [InlineData(VmRestart.Always, VmEnd.HostStopped, VmStep.Nothing)]
    [InlineData(VmRestart.Never, VmEnd.Failed, VmStep.Nothing)]
    [InlineData(VmRestart.Never, VmEnd.GuestOff, VmStep.AcceptEnd)]
    [InlineData(VmRestart.Never, VmEnd.Unknown, VmStep.Start)]
    public void After_an_end_the_policy_decides(object restart, object end, object step) => Assert.Equal(
        (VmStep)step,
        VmRules.Next(
            VmSample.Record.With(s => s with { Restart = (VmRestart)restart }), new VmRun(null, false, (VmEnd)end), isAsked: false));

    [Theory]
    [InlineData(VmEnd.GuestOff)]
    [InlineData(VmEnd.HostStopped)]
    [InlineData(VmEnd.GivenUp)]
    public void A_start_by_command_counts_more_than_how_the_VM_ended(object end) =>
        Assert.Equal(VmStep.Start, VmRules.Next(VmSample.Record, new VmRun(null, false, (VmEnd)end), isAsked: true));

    [Fact]
    public void A_VM_that_systemd_is_starting_is_not_started_twice() =>
        Assert.Equal(VmStep.Nothing, VmRules.Next(VmSample.Record, new VmRun(null, true, VmEnd.Unknown), isAsked: true));

    [Fact]
    public void Starts_are_limited_within_five_minutes_and_free_again_afterwards()
    {
        var budget = new StartBudget();
        for (int i = 0; i < VmUnits.MaxStarts; i++)
        {
            Assert.False(budget.IsSpent(TimeSpan.FromSeconds(i)));
            budget.Note(TimeSpan.FromSeconds(i));
        }

        Assert.True(budget.IsSpent(TimeSpan.FromSeconds(VmUnits.StartsWithinSeconds - 1)));
        Assert.False(budget.IsSpent(TimeSpan.FromSeconds(VmUnits.StartsWithinSeconds)));
        budget.Note(TimeSpan.FromSeconds(VmUnits.StartsWithinSeconds));
        Assert.True(budget.IsSpent(TimeSpan.FromSeconds(VmUnits.StartsWithinSeconds)));
        budget.Reset();
        Assert.False(budget.IsSpent(TimeSpan.FromSeconds(VmUnits.StartsWithinSeconds)));
    }
}
