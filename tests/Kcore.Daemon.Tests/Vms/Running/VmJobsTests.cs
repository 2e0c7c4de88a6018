using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class VmJobsTests
{
    /// <summary>
    /// A row is the running job, and the columns are the new jobs in the same order. <c>.</c> begins at once, <c>w</c> waits, and <c>x</c> is refused.
    /// <c>c</c> cancels the running job and begins at once, and <c>r</c> cancels it and waits for its end.
    /// </summary>
    private const string Expected = """
        Read       w.w.....w....w.
        ServeFile  .w......w......
        Resize     w.ww....w....w.
        Snapshot   ..wx....w..w.w.
        Change     ....wxxxw......
        Replicate  ....c.c.w......
        Failover   ....xxxxw......
        BeginPhase ........w......
        Rename     xxxxxxxxxxxxxxx
        Restore    ........wx.....
        Receive    ........w.r....
        Adopt      ...w....w..w.w.
        Readdress  ........w...w..
        MoveDisk   w.ww...xw..w.x.
        Compare    ..............r
        """;

    [Fact]
    public async Task Each_pair_of_jobs_overlaps_as_the_table_says()
    {
        List<string> rows = [];
        foreach (Job first in Enum.GetValues<Job>())
        {
            rows.Add($"{first,-11}{string.Concat(await Task.WhenAll(Enum.GetValues<Job>().Select(second => OverlapAsync(first, second))))}");
        }

        Assert.Equal(Expected, string.Join('\n', rows));
    }

    private static async Task<char> OverlapAsync(Job first, Job second)
    {
        var jobs = new VmJobs(new SteppedTime());
        Task<RunningJob> next;
        char seen;
        using (RunningJob running = jobs.Begin("db", first, default))
        {
            Assert.NotNull(jobs.TryBegin("other", second, default));
            next = jobs.BeginAsync("db", second, default);
            seen = (next.Status, running.Token.IsCancellationRequested) switch
            {
                (TaskStatus.RanToCompletion, false) => '.',
                (TaskStatus.RanToCompletion, true) => 'c',
                (TaskStatus.Faulted, false) => 'x',
                (_, false) => 'w',
                (_, true) => 'r',
            };
        }

        await (seen == 'x' ? Assert.ThrowsAsync<RefusedException>(() => next) : (Task)next);
        Assert.Equal(seen != 'x', jobs.Has("db", second));
        return seen;
    }
}
