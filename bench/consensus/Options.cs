using System.Collections.Immutable;
using Kcore.TestKit;
using static Kcore.TestKit.ProgramArguments;

namespace Kcore.Bench.Consensus;

/// <summary>Options of the command line.</summary>
internal sealed class Options(ProgramArguments line)
{
    private readonly int? _rounds = line.Optional("--rounds", "Measurements with new clusters [default: 5]", Between(1, 100));

    public ImmutableArray<int> Nodes { get; } = line.List("--nodes", "1,3", "Cluster sizes", Size);

    public ImmutableArray<int> Clients { get; } = line.List("--clients", "1,16,64,256", "Numbers of clients", Between(1, 1024));

    public int Kills { get; } = line.Number("--kills", 5, "Leaders killed with SIGKILL per round, with three nodes", 0, 1000);

    public int Transfers { get; } = line.Number("--transfers", 5, "Planned changes of leader per round, with three nodes", 0, 1000);

    public string? Only { get; } = line.Value("--only", null, "Measure only kcore or etcd", OneOf("kcore", "etcd"));

    public bool Quick { get; } = line.Flag("--quick", "One round of one third of the operations");

    public int Rounds => _rounds ?? (Quick ? 1 : 5);

    public bool Wants(string side) => Only is null || Only == side;

    /// <summary>Number of operations of one measurement. It is enough for a p99 and not above the leases of a large installation.</summary>
    public int OperationsOf(int clients) => Math.Clamp(clients * 60, 500, 6000) / (Quick ? 3 : 1);

    public int WarmUpOperations => Quick ? 1000 : 4000;

    private static int Size(string text) =>
        text is "2" ? throw new FormatException("two nodes have one voter and a learner; measure 1 or 3") : Between(1, 3)(text);
}
