using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>Formats the path through the mesh to a node.</summary>
internal static class MeshPathText
{
    public static ImmutableArray<Column> Columns { get; } = [new("PATH"), new("ENDPOINT"), new("RTT", Right: true)];

    /// <summary>Returns one word for each of <see cref="Columns"/>, so that scripts can split a row at its blanks.</summary>
    public static ImmutableArray<string> Cells(MeshPath? path)
    {
        if (path is null)
        {
            return ["-", "-", "-"];
        }

        string kind = path.Relay is null ? path.Kind : $"via:{path.Relay}";
        return [IsSilent(path) ? $"{kind},silent" : kind, path.Endpoint ?? "-", RoundTrip(path, unit: "ms") ?? "-"];
    }

    public static string Line(MeshPath path)
    {
        string kind = path.Relay is null ? path.Kind : $"relayed by {path.Relay}";
        string endpoint = path.Endpoint is null ? "" : $" at {path.Endpoint}";
        if (IsSilent(path))
        {
            return $"{kind}{endpoint}, but kcored does not answer on this path";
        }

        string? roundTrip = RoundTrip(path, unit: " ms");
        return roundTrip is null ? $"{kind}{endpoint}" : $"{kind}{endpoint}, round trip {roundTrip}";
    }

    private static bool IsSilent(MeshPath path) => !path.Answers && path.Kind != MeshPath.None;

    private static string? RoundTrip(MeshPath path, string unit) =>
        path.RoundTripSeconds is null ? null : string.Create(CultureInfo.InvariantCulture, $"{path.RoundTripSeconds * 1000:0.0}{unit}");
}
