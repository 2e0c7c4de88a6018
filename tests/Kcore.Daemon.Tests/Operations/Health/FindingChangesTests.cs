using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed class FindingChangesTests
{
    private const string Full = "the disk of /var/lib/kcore is nearly full: 15 MiB are free";

    private readonly FindingChanges _changes = new([]);

    [Fact]
    public void A_finding_is_reported_once_when_it_has_lasted_and_once_when_it_is_gone()
    {
        Assert.Empty(At(0, Full));
        Assert.Empty(At(19, Full));
        Assert.Equal([$"ProblemFound log {Full}"], At(20, Full));
        Assert.Empty(At(100, Full));
        Assert.Empty(At(105));
        Assert.Empty(At(124));
        Assert.Equal([$"ProblemSolved log {Full}"], At(125));
        Assert.Empty(At(200));
    }

    [Fact]
    public void A_finding_that_comes_and_goes_is_not_reported()
    {
        for (int second = 0; second < 200; second += 5)
        {
            Assert.Empty(second % 15 == 0 ? At(second) : At(second, Full));
        }
    }

    [Fact]
    public void A_finding_is_the_same_as_long_as_its_key_is()
    {
        At(0, Full, "VM web-01 is Failed");

        Assert.Equal(2, At(20, Full.Replace("15", "14", StringComparison.Ordinal), "VM web-01 is Failed").Length);
        Assert.Empty(At(40, Full.Replace("15", "3", StringComparison.Ordinal), "VM web-02 is Failed"));
        Assert.Equal(["ProblemFound log VM web-02 is Failed", "ProblemSolved log VM web-01 is Failed"], At(60, Full, "VM web-02 is Failed"));
    }

    [Fact]
    public void A_restart_of_the_daemon_repeats_nothing()
    {
        var changes = new FindingChanges([Event("ProblemFound", Full), Event("ProblemFound", "another problem"), Event("ProblemSolved", "another problem"), Event("VmFailed", "x")]);

        Assert.Empty(At(changes, 0, Full));
        Assert.Empty(At(changes, 30, Full));
        Assert.Empty(At(changes, 31));
        Assert.Equal([$"ProblemSolved log {Full}"], At(changes, 51));
    }

    private static EventInfo Event(string type, string message) => new(
        1, DateTimeOffset.UnixEpoch, type, null, "node-a", null, message, ImmutableSortedDictionary<string, string>.Empty.Add("check", "log"));

    private string[] At(int second, params string[] findings) => At(_changes, second, findings);

    private static string[] At(FindingChanges changes, int second, params string[] findings) =>
    [
        .. changes.Next(findings.Select(f => FindingKinds.LogStopped.For(f.Split(':')[0], f)), TimeSpan.FromSeconds(second))
            .Select(c => string.Create(CultureInfo.InvariantCulture, $"{c.Type.Name} {c.Key.Check} {c.Text}")),
    ];
}
