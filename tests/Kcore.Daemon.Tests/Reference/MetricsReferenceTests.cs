using System.Text.RegularExpressions;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Reference;

/// <summary>Generates the table of metrics from the sources, because a daemon serves a label only while the metric has a value.</summary>
public sealed partial class MetricsReferenceTests
{
    private static readonly ReferencePage Page = new("metrics");

    private static readonly Metric[] Metrics =
        [.. Repository.Sources("Kcore.Daemon/Operations/Metrics").Select(Repository.Read).SelectMany(In).OrderBy(m => m.Name, StringComparer.Ordinal)];

    [Fact]
    public void The_page_lists_all_metrics()
    {
        IEnumerable<string[]> rows =
            Metrics.Select(m => new[] { $"`{m.Name}`", m.Type, string.Join(", ", m.Labels.Select(label => $"`{label}`")), ReferencePage.Escaped(m.Help) });
        string? difference = Page.DifferenceFromGenerated(ReferencePage.Table(["Metric", "Type", "Labels", "Meaning"], rows));

        Assert.True(difference is null, difference);
    }

    [Fact]
    public void The_page_explains_all_labels()
    {
        string? difference = Page.Difference(Metrics.SelectMany(m => m.Labels), Page.Rows("Label").SelectMany(row => ReferencePage.CodeIn(row[0])));

        Assert.True(difference is null, difference);
    }

    private static IEnumerable<Metric> In(string source) => Declaration().Matches(source).Select(declaration =>
    {
        // A local function such as OfDisks may create the samples.
        string samples = declaration.Groups["samples"].Value;
        string function = samples.Split('(')[0];
        string code = samples + source.Split(';')
            .FirstOrDefault(statement => statement.Contains($"IEnumerable<Sample> {function}(", StringComparison.Ordinal));
        return new Metric(
            declaration.Groups["name"].Value,
            declaration.Groups["type"].Value == "Gauge" ? "gauge" : "counter",
            [.. Label().Matches(code).Select(label => label.Groups["name"].Value)],
            declaration.Groups["help"].Value);
    });

    [GeneratedRegex(
        """\.(?<type>Gauge|Counter)\(\s*"(?<name>\w+)",\s*"(?<help>[^"]+)",\s*(?<samples>[^;]+);""",
        RegexOptions.ExplicitCapture,
        matchTimeoutMilliseconds: 5000)]
    private static partial Regex Declaration();

    [GeneratedRegex("""(?s)(?<=new Sample\(.*|^Of\w+)\("(?<name>\w+)", """, RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Label();

    private sealed record Metric(string Name, string Type, string[] Labels, string Help);
}
