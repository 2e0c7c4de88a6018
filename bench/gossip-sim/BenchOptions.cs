using Kcore.TestKit;
using static Kcore.TestKit.ProgramArguments;

namespace Kcore.Bench.GossipSim;

/// <summary>Options of the command line.</summary>
internal sealed class BenchOptions(ProgramArguments line)
{
    public bool Quick { get; } = line.Flag("--quick", "A tenth of the runs, and no cluster above 100 nodes");

    public IReadOnlyList<string> Goals { get; } = line.List("--goal", null, "Only these goals, such as G1,G2", goal => goal);

    public IReadOnlyList<int> Nodes { get; } =
        line.List("--nodes", null, "Only these cluster sizes. Each pair of nodes takes about 700 bytes of memory", Between(2, 10_000));

    public int? Runs { get; } = line.Optional("--runs", "Runs of each cell (seeds for G17, seconds for G13)", Between(1, int.MaxValue));

    public double? Hours { get; } = line.Optional("--hours", "Virtual hours of G9 and G14", Between(double.Epsilon, double.MaxValue));

    public ulong Seed { get; } = line.Value("--seed", "1", "The first seed", Between(0UL, ulong.MaxValue));

    public ulong? Replay { get; } = line.Optional("--replay", "Run a swarm seed twice and compare traces", Between(0UL, ulong.MaxValue));

    public string? Journal { get; } = line.Text("--journal", "File that gets a line for each event of the replay");

    public ulong? Swarm { get; } = line.Optional("--swarm", "Run so many swarm seeds and print failures", Between(0UL, ulong.MaxValue));

    public bool Wants(string goal) => Goals.Count == 0 || Goals.Contains(goal, StringComparer.OrdinalIgnoreCase);

    /// <summary>The cluster sizes for a goal: those of the command line, or else the default ones that the mode allows.</summary>
    public IEnumerable<int> Sizes(params int[] own) => Nodes.Count > 0 ? Nodes : own.Where(n => !Quick || n <= 100);

    public int RunsOf(int full) => Runs ?? (Quick ? Math.Max(1, full / 10) : full);
}
