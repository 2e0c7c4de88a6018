using System.Collections.Immutable;
using System.Globalization;
using Kcore.TestKit;
using static Kcore.TestKit.ProgramArguments;

namespace Kcore.Bench.Membership;

/// <summary>Options of the command line.</summary>
internal sealed class Options(ProgramArguments line)
{
    /// <summary>Larger clusters get the course for scale.</summary>
    public const int LargestDetailed = 32;

    /// <summary>The side of the course for scale on which kcored has many overlays and guests.</summary>
    public const string Filled = "filled";

    public static readonly ImmutableArray<string> Sides = ["kcore", "serf"];

    public ImmutableArray<int> Nodes { get; } = line.List("--nodes", null, "Cluster sizes, such as 3,8,16,32", Between(3, 250));

    public int? Runs { get; } = line.Optional("--runs", "Runs with each side [default: 3, or 1 above 32 nodes]", Between(1, 1000));

    public bool Quick { get; } =
        line.Flag("--quick", "Fewer updates and crashes, in shorter times. Large clusters get no power cut or storm");

    public string? Only { get; } = line.Value("--only", null, "Measure only kcore, serf or filled", OneOf([.. Sides, Filled]));

    public bool Mdns { get; } = line.Flag("--mdns", "Let kcored use discovery, as in a normal installation. Serf has none by default");

    public bool FirstStart { get; } = line.Flag("--first-start", "Only start all agents at once for the first time");

    public int? PowerCuts { get; } = line.Optional("--power-cuts", "Only start all agents from stored state, so often", Between(1, 1000));

    public TimeSpan? FalseDeaths { get; } = line.Optional("--false-deaths", "Only count false deaths, for a time such as 30m", Duration);

    public int Loss { get; } = line.Number("--loss", 20, "Percent of all frames to drop with --false-deaths", 0, 100);

    public TimeSpan? Replay { get; } = line.Optional("--replay", "Only record datagrams for this time, and replay them", Duration);

    public bool OneStaysDead { get; } = line.Flag("--one-stays-dead", "Keep the last node down during the replay");

    public TimeSpan? Absence { get; } = line.Optional("--absence", "Only check the return of a node after this time", Duration);

    public TimeSpan? Split { get; } = line.Optional("--split", "Only measure how a partition of this duration heals", Duration);

    public int? Updates { get; } = line.Optional("--updates", "Only measure so many updates after the join", Between(1, 100_000));

    public int? Crashes { get; } = line.Optional("--crashes", "Only measure so many crashes after the join", Between(1, 10_000));

    public int? Cost { get; } = line.Optional("--cost", "Only measure the cost of so many updates", Between(1, 100_000));

    public int? Links { get; } = line.Optional("--links", "Only measure further links, with so many failures", Between(0, 1000));

    public bool Wants(string side) => Only is null || Only == side;

    private static TimeSpan Duration(string text)
    {
        double unit = text.Length == 0 ? 0 : text[^1] switch { 's' => 1, 'm' => 60, 'h' => 3600, _ => 0 };
        return unit > 0 && double.TryParse(text[..^1], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double value)
            ? TimeSpan.FromSeconds(value * unit)
            : throw new FormatException($"'{text}' is not a time such as 90s, 30m, 1h");
    }
}
