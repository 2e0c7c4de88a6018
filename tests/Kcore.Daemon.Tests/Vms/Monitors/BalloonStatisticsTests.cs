using System.Text.Json;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Tests.Vms.Monitors;

public sealed class BalloonStatisticsTests
{
    [Theory]
    [InlineData("""{"last-update":990,"stats":{"stat-total-memory":800,"stat-available-memory":500}}""", 300L)]
    [InlineData("""{"last-update":900,"stats":{"stat-total-memory":800,"stat-available-memory":500}}""", null)]
    [InlineData("""{"last-update":990,"stats":{"stat-total-memory":800,"stat-available-memory":18446744073709551615}}""", null)]
    [InlineData("""{"last-update":990,"stats":{"stat-total-memory":800,"stat-available-memory":-1}}""", null)]
    [InlineData("""{"last-update":990,"stats":{"stat-total-memory":800,"stat-available-memory":801}}""", null)]
    [InlineData("""{"last-update":990,"stats":[]}""", null)]
    [InlineData("7", null)]
    public void Only_a_recent_and_complete_report_counts(string report, long? used)
    {
        using var document = JsonDocument.Parse(report);

        Assert.Equal(used, BalloonStatistics.UsedIn(document.RootElement, DateTimeOffset.FromUnixTimeSeconds(1000)));
    }
}
