using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Running;

public sealed class VmJobsTests
{
    [Fact]
    public async Task Each_pair_of_jobs_overlaps_as_the_table_says()
    {
        foreach ((Job first, Job second) in Enum.GetValues<Job>().SelectMany(_ => Enum.GetValues<Job>(), (one, other) => (one, other)))
        {
            var jobs = new VmJobs(new SteppedTime());
            Overlap overlap = JobRules.Of(first, second);
            Task<RunningJob> next;
            using (RunningJob running = jobs.Begin("db", first, default))
            {
                Assert.NotNull(jobs.TryBegin("other", second, default));
                next = jobs.BeginAsync("db", second, default);
                Assert.Equal(
                    (first, second, overlap is Overlap.Allow or Overlap.Cancel, overlap == Overlap.Refuse, overlap is Overlap.Cancel or Overlap.Replace),
                    (first, second, next.IsCompletedSuccessfully, next.IsFaulted, running.Token.IsCancellationRequested));
            }

            await (overlap == Overlap.Refuse ? Assert.ThrowsAsync<RefusedException>(() => next) : (Task)next);
            Assert.Equal(overlap != Overlap.Refuse, jobs.Has("db", second));
        }
    }
}
