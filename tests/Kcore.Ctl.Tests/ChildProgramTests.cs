using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Tests;

public sealed class ChildProgramTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    /// <summary>The kernel treats the end of the thread like that of a killed process.</summary>
    [Fact]
    public void A_program_ends_with_its_parent_although_nothing_disposes_it()
    {
        string started = Path.Combine(Path.GetTempPath(), $"kcore-started-{Guid.NewGuid():n}");
        ChildProgram? program = null;
        bool ran = false;
        var parent = new Thread(() =>
        {
            program = new ChildProgram(new JobRecorder().Context(), "sh", ["-c", "touch \"$0\"; exec sleep 600", started]);
            ran = SpinWait.SpinUntil(() => File.Exists(started), _limit) && !program.EndsWithin(TimeSpan.Zero);
        });

        parent.Start();
        parent.Join();

        File.Delete(started);
        using (program)
        {
            Assert.True(ran);
            Assert.True(program!.EndsWithin(_limit));
        }
    }
}
