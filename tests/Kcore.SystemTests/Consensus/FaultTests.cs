using Kcore.SystemTests.Lab;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Consensus;

/// <summary>A short version of <c>bench/consensus-faults</c>.</summary>
public sealed class FaultTests(ITestOutputHelper output)
{
    [Trait("Category", "slow")]
    [Fact]
    public async Task Under_faults_the_history_is_linearizable_and_no_address_is_duplicated_or_leaked()
    {
        Requires.Kernel();
        await using NodeLan lan = await NodeLan.CreateAsync(3);
        await using SmallDisks disks = await SmallDisks.MountAsync(lan);
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await FaultCourse.VotersAsync(lan, 3);
        await using var course = new FaultCourse(lan, disks.Disks, new Random(1), output.WriteLine);
        PhaseReport report = await course.RunAsync([Fault.Kill, Fault.FillDisk, Fault.Mute, Fault.Pause, Fault.HangDisk, .. FaultCourse.Possible.Where(f => f == Fault.SlowDisk)], TimeSpan.FromSeconds(2.5), clients: 8, operations: 200);
        output.WriteLine($"{report.Operations} operations, {report.Granted} addresses, {report.Late} of them learnt late, {report.Released} released");
        Assert.Empty(report.Violations);
        Assert.True(report.Granted >= 60, $"only {report.Granted} addresses were given");
        Assert.True(report.Released >= 20, $"only {report.Released} addresses were given back");
    }
}
