using System.Globalization;
using Kcore.Bench.Membership;
using Kcore.Bench.Membership.Links;
using Kcore.Bench.Membership.Scale;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

// Compares the membership of real kcored daemons with real Serf agents. Both run in turns on the same machine, namespaces and switch.
Options options = ProgramArguments.Read(args, "Compares the membership of kcored with Serf.", line => new Options(line));

if (options.Replay is { } recorded)
{
    return await ReplayRun.RunAsync(options, recorded) ? 0 : 1;
}

if (options.Absence is { } absent)
{
    return await AbsenceRun.RunAsync(options, absent) ? 0 : 1;
}

if (options.Cost is { } updates)
{
    await CostRun.RunAsync(options, updates);
    return 0;
}

foreach ((string peer, bool isNeeded) in new[] { ("serf", options.Wants("serf")), ("corosync", options.Links is not null) })
{
    if (!isNeeded || (await Command.RunAsync("sh", ["-c", $"command -v {peer}"])).ExitCode == 0)
    {
        continue;
    }

    Console.Error.WriteLine($"installing the Debian package {peer}");
    (await Command.RunAsync(
        "apt-get", ["-qq", "-y", "-o", "DPkg::Lock::Timeout=120", "install", "--no-install-recommends", peer],
        new Dictionary<string, string>(StringComparer.Ordinal) { ["DEBIAN_FRONTEND"] = "noninteractive" }, limit: TimeSpan.FromMinutes(5))).OrThrow();
}

if (options.FalseDeaths is { } watched)
{
    return await FalseDeathsRun.RunAsync(options, watched) ? 0 : 1;
}

Results results = new();
string serf = options.Wants("serf") ? (await Command.OutputAsync("serf", "version")).Split('\n')[0] : "no Serf";
results.Note(string.Create(
    CultureInfo.InvariantCulture,
    $"{Environment.ProcessorCount} cores, kernel {Environment.OSVersion.Version}, {serf}, load average before: {File.ReadAllText("/proc/loadavg").Trim()}"));
int[] sizes = options.Nodes.IsEmpty ? [3, 8, 16, 32] : [.. options.Nodes];
if (SharedLimits.Lack(sizes.Max(), lans: options.Links is null ? 1 : 3) is { } lack)
{
    Console.Error.WriteLine(lack);
    return 1;
}

foreach (int nodes in sizes)
{
    bool isLarge = !options.FirstStart && (nodes > Options.LargestDetailed || options.Only == Options.Filled);
    bool isPart = (options.PowerCuts ?? options.Links) is not null;
    int runs = options.Runs ?? (isLarge || isPart ? 1 : 3);
    for (int run = 0; run < runs; run++)
    {
        foreach (string side in (isLarge && !isPart ? Options.Sides.Add(Options.Filled) : Options.Sides).Where(options.Wants))
        {
            Console.Error.WriteLine($"N = {nodes}, run {run + 1} of {runs}: {side}");
            try
            {
                await MeasureAsync(side, nodes, isScale: isLarge || isPart);
            }
            catch (Exception e) when (e is not OutOfMemoryException)
            {
                // Keep the values measured so far. If a daemon has crashed, the removal of the LAN reports that as the cause.
                results.Note($"N = {nodes}, run {run + 1}, {side}: incomplete: {e.Message}");
                Goal.Check($"N = {nodes}, run {run + 1}, {side}: complete, and no daemon has crashed", isReached: false);
            }
        }
    }
}

results.Note($"load average after: {File.ReadAllText("/proc/loadavg").Trim()}");
results.Print();

// With fewer updates, the 99th percentile is their maximum.
foreach (int nodes in sizes.Where(_ => options.Updates >= 100))
{
    results.AtMost(nodes, Course.Update, share: 0.99, goal: 15);
}

return 0;

async Task MeasureAsync(string side, int nodes, bool isScale)
{
    await using NodeLan lan = await NodeLan.CreateAsync(nodes);
    await using Interruption interruption = new(lan);
    await using IAgents agents = side == "serf" ? new SerfAgents(lan, isScale) : new KcoreAgents(lan, options.Mdns, isScale);
    await (options.Links is { } failures ? new LinkCourse(agents, lan, results).RunAsync(failures)
        : isScale ? new ScaleCourse(agents, lan, results, isFilled: side == Options.Filled).RunAsync(options.PowerCuts, options.Quick)
        : new Course(agents, lan, options, results).RunAsync());
}
