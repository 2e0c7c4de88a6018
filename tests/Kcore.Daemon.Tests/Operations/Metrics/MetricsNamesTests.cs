using System.Text.RegularExpressions;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Operations.Metrics;

/// <summary>The documentation must list every metric, and the shipped alerts may use only metrics that exist.</summary>
public sealed partial class MetricsNamesTests
{
    private static readonly HashSet<string> Served =
        [.. Names("Kcore.Daemon/Operations/Metrics/NodeMetrics.cs"), .. Names("Kcore.Daemon/Operations/Metrics/GuestMetrics.cs")];

    [Fact]
    public void The_documentation_names_all_metrics_and_no_others() => Assert.Equal(Served, Names("docs/reference/metrics.md"));

    [Fact]
    public void The_shipped_alerts_ask_for_metrics_that_are_served() => Assert.Subset(Served, Names("packaging/prometheus/kcore.rules.yaml"));

    [Fact]
    public void The_dashboard_asks_for_metrics_that_are_served() => Assert.Subset(Served, Names("packaging/grafana/kcore.dashboard.json"));

    private static HashSet<string> Names(string path) => [.. Metric().Matches(Repository.Read(path)).Select(m => m.Value)];

    [GeneratedRegex(@"\b(kcore|process)_[a-z]+(_[a-z]+)*\b", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Metric();
}
