using System.Diagnostics;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Membership.Scale;

/// <summary>The agents of one side that have been started so far. Asking a hundred of them costs processor time, so that waits until they are calm.</summary>
internal sealed class Fleet(IAgents agents, NodeLan lan)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan Sample = TimeSpan.FromMilliseconds(500);

    /// <summary>Shares of all CPUs. Below the first, the agents are calm. Above the second, their work probably waits for a CPU.</summary>
    private const double CalmShare = 0.6, SaturatedShare = 0.9;

    /// <summary>The samples in each of the two periods that are compared. Queued work keeps a saturated load level for long.</summary>
    private const int ShortPeriod = 4, SaturatedPeriod = 30;

    public int Size { get; private set; }

    public IEnumerable<int> All => Enumerable.Range(0, Size);

    public IEnumerable<int> Pids => All.Select(agents.PidOf);

    public Usage Usage => Usage.Take(agents, lan, Size);

    /// <summary>Starts further agents at once and waits until all are calm.</summary>
    public async Task GrowAsync(int more)
    {
        foreach (int agent in Enumerable.Range(Size, more))
        {
            agents.Start(agent);
        }

        Size += more;
        await Task.Delay(Sample);
        await CalmAsync();
    }

    /// <summary>
    /// Waits until the agents leave a good part of the CPUs unused, or until their load has stopped falling. The idle work of a filled
    /// cluster alone can need most of the CPUs.
    /// </summary>
    public async Task CalmAsync()
    {
        List<double> shares = [];
        do
        {
            shares.Add(await ProcessorsAsync(Sample) / Environment.ProcessorCount);
        }
        while (shares[^1] >= CalmShare && !HasLevelledOff(shares));
    }

    private static bool HasLevelledOff(List<double> shares)
    {
        int period = shares.TakeLast(ShortPeriod).Average() > SaturatedShare ? SaturatedPeriod : ShortPeriod;
        if (shares.Count < 2 * period)
        {
            return false;
        }

        double earlier = shares.SkipLast(period).TakeLast(period).Average();
        return shares.TakeLast(period).Average() >= 0.95 * earlier;
    }

    /// <summary>Returns how many processors the agents use together, on average over the next period.</summary>
    public async Task<double> ProcessorsAsync(TimeSpan period)
    {
        Usage before = Usage;
        await Task.Delay(period);
        Usage after = Usage;
        return (after.Processor - before.Processor) / Stopwatch.GetElapsedTime(before.At, after.At).TotalSeconds;
    }

    /// <summary>Waits until every agent sees every other as alive. Returns the seconds from a timestamp until the last one did.</summary>
    public Task<double> FullViewAsync(long since) => KnownAsync([.. All], [.. All], Standing.Alive, since);

    /// <summary>Waits until the observers report this state of the subjects. Returns the seconds from a timestamp until the last one did.</summary>
    /// <exception cref="TimeoutException">They do not.</exception>
    public async Task<double> KnownAsync(int[] observers, int[] subjects, Standing standing, long since)
    {
        for (int[] asked = observers; Stopwatch.GetElapsedTime(since) < Timeout; await Task.Delay(TimeSpan.FromSeconds(2)))
        {
            await agents.CatchUpAsync(asked);
            asked = [.. observers.Where(o => Reports(o).Any(r => r.Standing != standing))];
            if (asked.Length == 0)
            {
                return Math.Max(0, Stopwatch.GetElapsedTime(since, observers.SelectMany(Reports).Max(r => r.At)).TotalSeconds);
            }
        }

        throw new TimeoutException($"not all agents reported {standing}");

        IEnumerable<(Standing Standing, long At)> Reports(int observer) =>
            subjects.Where(s => s != observer).Select(s => agents.Sightings.Of(agents.SpeakerOf(observer), agents.SubjectOf(s)));
    }

    /// <summary>Returns how many suspicions and deaths all agents have reported so far.</summary>
    public async Task<(long Suspicions, long Deaths)> AccusationsAsync()
    {
        await agents.CatchUpAsync(All);
        return (agents.Sightings.Count(Standing.Suspect), agents.Sightings.Count(Standing.Dead));
    }
}
