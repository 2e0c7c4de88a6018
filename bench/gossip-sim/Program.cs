using Kcore.Bench.GossipSim;
using Kcore.Bench.GossipSim.Goals;
using Kcore.TestKit;

// Measures which of its goals the gossip core reaches, with the real core in virtual time. Prints a table in Markdown.
BenchOptions options = ProgramArguments.Read(args, "Measures the goals of gossip in a simulation.", line => new BenchOptions(line));
if (options.Replay is { } seed)
{
    return SwarmGoals.Replay(seed, options.Journal);
}

Console.WriteLine(Row.Head);
if (options.Swarm is { } count)
{
    Console.WriteLine(SwarmGoals.Swarm(options, count, out int failures));
    return failures == 0 ? 0 : 1;
}

int missed = 0;
foreach (IEnumerable<Row> rows in (IEnumerable<Row>[])
    [
        SpreadGoals.Measure(options), DetectionGoals.Measure(options), FalseDeathGoals.Measure(options), LoadGoals.Measure(options),
        HealGoals.Measure(options), SwarmGoals.Measure(options),
    ])
{
    foreach (Row row in rows)
    {
        Console.WriteLine(row);
        missed += row.Verdict == "reached" ? 0 : 1;
    }
}

Console.WriteLine();
Goal.AtMost("rows that miss their target", missed, 0);
return 0;
