using System.Collections.Immutable;
using System.Globalization;

namespace Kcore.Bench.Membership;

/// <summary>Options of the command line.</summary>
internal sealed record Options
{
    public const string Usage =
        """
        ./dev bench membership [--nodes 3,8,16,32] [--runs 3] [--quick] [--only kcore|serf] [--mdns]
        ./dev bench membership --nodes 100 [--only kcore|serf|filled]
        ./dev bench membership --power-cuts 5 [--nodes 16] [--only kcore|serf]
        ./dev bench membership --false-deaths 30m [--nodes 8] [--loss 20] [--only kcore|serf]
        ./dev bench membership --replay 60m [--nodes 4] [--one-stays-dead]
        ./dev bench membership --absence 11m [--nodes 4]
        ./dev bench membership --split 10m [--nodes 8] [--only kcore|serf]
        ./dev bench membership --updates 200 [--nodes 16,32] [--runs 1] [--only kcore|serf]
        ./dev bench membership --crashes 10 [--nodes 16,32] [--runs 1] [--only kcore|serf]
        ./dev bench membership --cost 120 [--nodes 8,16]
        """;

    /// <summary>Larger clusters get the course for scale.</summary>
    public const int LargestDetailed = 32;

    /// <summary>The side of the course for scale on which kcored has many overlays and guests.</summary>
    public const string Filled = "filled";

    public static readonly ImmutableArray<string> Sides = ["kcore", "serf"];

    public ImmutableArray<int> Nodes { get; init; } = [];

    /// <summary>Number of runs with each side, in turns. Null for three, or one of the course for scale.</summary>
    public int? Runs { get; init; }

    /// <summary>Number of starts of all agents with their stored state, without other measurements.</summary>
    public int? PowerCuts { get; init; }

    /// <summary>Whether to run fewer updates and crashes, in shorter times.</summary>
    public bool Quick { get; init; }

    /// <summary>The only side to measure. Null for both sides.</summary>
    public string? Only { get; init; }

    /// <summary>Whether kcored uses discovery, as in a normal installation. Serf has none by default.</summary>
    public bool Mdns { get; init; }

    /// <summary>Share of all frames to drop, in percent.</summary>
    public int Loss { get; init; } = 20;

    public TimeSpan? FalseDeaths { get; init; }

    public TimeSpan? Replay { get; init; }

    /// <summary>Whether the last node stays down during the replay.</summary>
    public bool OneStaysDead { get; init; }

    public TimeSpan? Absence { get; init; }

    public TimeSpan? Split { get; init; }

    /// <summary>Number of updates after the join, without other measurements. Null for the whole course.</summary>
    public int? Updates { get; init; }

    /// <summary>Number of crashes after the join, without other measurements. Null for the whole course.</summary>
    public int? Crashes { get; init; }

    /// <summary>Number of updates whose cost is measured, without other measurements.</summary>
    public int? Cost { get; init; }

    /// <exception cref="FormatException">The arguments are invalid. The message names the mistake.</exception>
    public static Options Parse(IReadOnlyList<string> arguments)
    {
        Options options = new();
        for (int i = 0; i < arguments.Count; i++)
        {
            string name = arguments[i];
            string Value() => ++i < arguments.Count ? arguments[i] : throw new FormatException($"{name} needs a value");
            options = name switch
            {
                "--nodes" => options with { Nodes = [.. Value().Split(',').Select(n => Number(n, 3, 250))] },
                "--runs" => options with { Runs = Number(Value(), 1, 1000) },
                "--quick" => options with { Quick = true },
                "--only" => options with { Only = Side(Value()) },
                "--power-cuts" => options with { PowerCuts = Number(Value(), 1, 1000) },
                "--mdns" => options with { Mdns = true },
                "--loss" => options with { Loss = Number(Value(), 0, 100) },
                "--false-deaths" => options with { FalseDeaths = Duration(Value()) },
                "--replay" => options with { Replay = Duration(Value()) },
                "--one-stays-dead" => options with { OneStaysDead = true },
                "--absence" => options with { Absence = Duration(Value()) },
                "--updates" => options with { Updates = Number(Value(), 1, 100_000) },
                "--crashes" => options with { Crashes = Number(Value(), 1, 10_000) },
                "--cost" => options with { Cost = Number(Value(), 1, 100_000) },
                "--split" => options with { Split = Duration(Value()) },
                _ => throw new FormatException($"unknown word '{name}'"),
            };
        }

        return options;
    }

    public bool Wants(string side) => Only is null || Only == side;

    private static string Side(string text) => text is "kcore" or "serf" or Filled ? text : throw new FormatException("--only takes kcore, serf or filled");

    private static int Number(string text, int least, int most) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int value) && value >= least && value <= most
            ? value
            : throw new FormatException($"'{text}' is not a number from {least} to {most}");

    private static TimeSpan Duration(string text)
    {
        double unit = text.Length == 0 ? 0 : text[^1] switch { 's' => 1, 'm' => 60, 'h' => 3600, _ => 0 };
        return unit > 0 && double.TryParse(text[..^1], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double value)
            ? TimeSpan.FromSeconds(value * unit)
            : throw new FormatException($"'{text}' is not a time such as 90s, 30m, 1h");
    }
}
