using System.Diagnostics;
using System.Globalization;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Membership.Scale;

/// <summary>Measures what joins cost a large cluster, and how it gets through a crash, a power cut, overload and a split.</summary>
/// <param name="isFilled">Whether the cluster has many overlays and guests.</param>
internal sealed class ScaleCourse(IAgents agents, NodeLan lan, Results results, bool isFilled)
{
    private const int StartedTogether = 5;
    private const int BusyProcesses = 4;
    private static readonly TimeSpan Overload = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan SplitTime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Recovery = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Sample = TimeSpan.FromSeconds(10);

    private static readonly (string Metric, string Text)[] Work =
        [("kcore_catalog_views_total", "views"), ("kcore_reconcile_passes_total", "complete passes"), ("kcore_database_commits_total", "flushes")];

    private readonly Fleet _fleet = new(agents, lan);

    private int N => agents.Count;

    /// <param name="powerCuts">The number of power cuts, without other measurements. Null for the whole course.</param>
    /// <param name="isQuick">Ends the course after the crash.</param>
    public async Task RunAsync(int? powerCuts, bool isQuick)
    {
        int joins = powerCuts is null ? Math.Min(N / 2, isFilled ? 2 : 10) : 0;
        long begun = Stopwatch.GetTimestamp();
        await _fleet.GrowAsync(1);
        await agents.IsUpAsync(0);
        while (_fleet.Size < N - joins)
        {
            await _fleet.GrowAsync(Math.Min(StartedTogether, N - joins - _fleet.Size));
        }

        await _fleet.FullViewAsync(Stopwatch.GetTimestamp());
        Add("the empty cluster is formed, s", Stopwatch.GetElapsedTime(begun).TotalSeconds);
        if (powerCuts is { } count)
        {
            await IdleAsync();
            for (int i = 0; i < count; i++)
            {
                await PowerCutAsync();
            }

            return;
        }

        if (isFilled)
        {
            await new Filling(lan, _fleet, (question, value) => Add(question, value)).RunAsync();
        }

        await JoinsAsync(joins);
        await IdleAsync();
        await CrashAsync();
        if (isQuick)
        {
            return;
        }

        await PowerCutAsync();
        await using Workload? workload = agents is KcoreAgents ? await Workload.StartAsync(lan, _fleet) : null;
        await StormAsync("four busy processes", OverloadAsync, workload);
        await StormAsync("split in halves", SplitAsync, workload);
    }

    private async Task JoinsAsync(int joins)
    {
        int[] watched = [.. _fleet.All.Where(a => a % 10 == 9)];
        double[] work = await WorkAsync(watched);
        (int old, Usage before, long connections) = (_fleet.Size, _fleet.Usage, _fleet.Pids.Sum(Usage.Connections));
        for (int i = 0; i < joins; i++)
        {
            await _fleet.GrowAsync(1);
        }

        Usage after = _fleet.Usage;
        double ofOld = Usage.Take(agents, lan, old).Processor - before.Processor;
        Add("join: processor seconds of all agents", (after.Processor - before.Processor) / joins);
        Add("join: processor of each other agent, with its idle work, ms", 1000 * ofOld / joins / old);
        Add("join: seconds until calm", Stopwatch.GetElapsedTime(before.At, after.At).TotalSeconds / joins);
        Add("join: TCP connections of each other agent", (double)(_fleet.Pids.Take(old).Sum(Usage.Connections) - connections) / joins / old);
        await Task.Delay(Sample);
        foreach ((int i, double total) in (await WorkAsync(watched)).Index())
        {
            Add($"join: {Work[i].Text} of each other daemon", (total - work[i]) / joins / watched.Length);
        }

        await _fleet.FullViewAsync(before.At);
    }

    /// <summary>Returns the sums of the counters in <see cref="Work"/>. Empty for Serf.</summary>
    private async Task<double[]> WorkAsync(int[] watched)
    {
        if (agents is not KcoreAgents kcore || watched.Length == 0)
        {
            return [];
        }

        string[] pages = await Task.WhenAll(watched.Select(a => kcore.Client(a).GetStringAsync(new Uri(Routes.Metrics, UriKind.Relative))));
        ILookup<string, string> values = pages.SelectMany(p => p.Split('\n')).Select(l => l.Split(' '))
            .ToLookup(w => w[0], w => w[^1], StringComparer.Ordinal);
        return [.. Work.Select(w => values[w.Metric].Sum(v => double.Parse(v, CultureInfo.InvariantCulture)))];
    }

    private async Task IdleAsync()
    {
        await Task.Delay(2 * Sample);
        Add("idle: processor per agent, % of one core", 100 * await _fleet.ProcessorsAsync(Sample) / N);
        Add("idle: resident memory, MiB", _fleet.Pids.Select(pid => Usage.Memory(pid).Resident));
        Add("idle: threads", _fleet.Pids.Select(pid => (double)Usage.Threads(pid)));
    }

    private async Task CrashAsync()
    {
        int victim = N - 1;
        long killed = Stopwatch.GetTimestamp();
        await agents.KillAsync(victim);
        await Task.Delay(Sample);
        Add("crash (SIGKILL) known by all, s", await _fleet.KnownAsync([.. _fleet.All.Take(victim)], [victim], Standing.Dead, killed));
        long started = Stopwatch.GetTimestamp();
        agents.Start(victim);
        await Task.Delay(Sample);
        await _fleet.FullViewAsync(started);
    }

    private async Task PowerCutAsync()
    {
        (_, long deaths) = await _fleet.AccusationsAsync();
        await Task.Delay(Sample / 4);
        await Task.WhenAll(_fleet.All.Select(agents.KillAsync));
        (long begun, DateTimeOffset at) = (Stopwatch.GetTimestamp(), TimeProvider.System.GetUtcNow());
        foreach (int agent in _fleet.All)
        {
            agents.Start(agent);
        }

        await _fleet.CalmAsync();
        Add("power cut: all started at once to calm, s", Stopwatch.GetElapsedTime(begun).TotalSeconds);
        await Task.WhenAll(_fleet.All.Select(agents.IsUpAsync));
        Add("power cut: all started at once to full view, s", await _fleet.FullViewAsync(begun));
        Add("power cut: reports of deaths", (await _fleet.AccusationsAsync()).Deaths - deaths);
        if (agents is KcoreAgents kcore)
        {
            await Until.SeenAsync("a leader", async () =>
            {
                await (kcore.Elections.Any(e => e > at) ? Task.CompletedTask : agents.CatchUpAsync(_fleet.All));
                return kcore.Elections.Any(e => e > at) ? null : "there is none";
            });
            Add("power cut: all started at once to a leader, s", (kcore.Elections.Where(e => e > at).Min() - at).TotalSeconds);
        }
    }

    private async Task StormAsync(string name, Func<Task> storm, Workload? workload)
    {
        (long Suspicions, long Deaths) before = await _fleet.AccusationsAsync();
        await storm();
        long ended = Stopwatch.GetTimestamp();
        Add($"{name}: threads at its end", _fleet.Pids.Select(pid => (double)Usage.Threads(pid)));
        await Task.Delay(Recovery - Sample);
        Add($"{name}: processor per agent 20 to 30 s later, % of one core", 100 * await _fleet.ProcessorsAsync(Sample) / N);
        Add($"{name}: end to full view, s", await _fleet.FullViewAsync(ended));
        (long Suspicions, long Deaths) after = await _fleet.AccusationsAsync();
        Add($"{name}: suspicions per agent", (double)(after.Suspicions - before.Suspicions) / N);
        Add($"{name}: reports of deaths per agent", (double)(after.Deaths - before.Deaths) / N);
        if (workload is not null)
        {
            (int connections, bool hasFailedOver) = (await workload.EndedConnectionsAsync(), await workload.HasFailedOverAsync());
            Add($"{name}: ended connections of guests", connections);
            Add($"{name}: failovers", hasFailedOver ? 1 : 0);
            Goal.Check($"{name}: no connection of guests ends, and no VM fails over", connections == 0 && !hasFailedOver);
        }
    }

    private static Task OverloadAsync() => Task.WhenAll(Enumerable.Range(0, BusyProcesses).Select(_ => Command.RunAsync(
        "timeout", [Overload.TotalSeconds.ToString(CultureInfo.InvariantCulture), "sh", "-c", "while :; do :; done"], limit: 2 * Overload)));

    private async Task SplitAsync()
    {
        await lan.SplitAsync([.. lan.Nodes.Take(N / 2)], [.. lan.Nodes.Skip(N / 2)]);
        await Task.Delay(SplitTime);
        await lan.HealAsync();
    }

    private void Add(string question, params IEnumerable<double> values) =>
        results.Add(N, agents.Name, isFilled ? $"{Options.Filled}: {question}" : question, values);
}
