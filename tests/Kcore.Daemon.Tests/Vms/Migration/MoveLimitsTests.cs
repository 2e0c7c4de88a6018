using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Tests.Vms.Migration;

public sealed class MoveLimitsTests
{
    [Theory]
    [InlineData(0L, null)]
    [InlineData(long.MaxValue, null)]
    [InlineData(null, 0)]
    [InlineData(null, int.MaxValue)]
    public void Limits_that_no_move_can_keep_are_refused(long? rate, int? seconds) => Assert.Equal(
        ErrorCode.InvalidArgument,
        Assert.Throws<RefusedException>(() => MoveLimits.Of(new MoveVmRequest { BytesPerSecond = rate, TimeoutSeconds = seconds })).Problem.Code);

    [Fact]
    public void The_limits_outlast_a_restart_of_the_daemon()
    {
        MoveLimits? limits = MoveLimits.Of(new MoveVmRequest { BytesPerSecond = 1 << 20, TimeoutSeconds = 60 });
        VmRecord leaving = VmSample.Record with { Move = new VmMove(1, default, MoveStage.Copying) { Limits = limits } };
        Assert.Equal(new MoveLimits(1 << 20, 60), VmJson.Read(VmJson.Write(leaving))!.Move!.Limits);
    }

    [Fact]
    public async Task A_sender_waits_for_its_bytes_and_saves_no_time_up_during_a_pause()
    {
        var time = new SteppedTime();
        var pace = new SendingPace(1000, time);
        foreach (int pause in (int[])[0, 60])
        {
            time.Advance(TimeSpan.FromSeconds(pause));
            Task wait = pace.WaitAsync(2000, default);
            time.Advance(TimeSpan.FromSeconds(1.8));
            Assert.False(wait.IsCompleted);
            time.Advance(TimeSpan.FromSeconds(0.2));
            await wait.WaitAsync(TimeSpan.FromMinutes(1));
        }
    }
}
