using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Operations.Health;

/// <summary>A user of node-b has acknowledged a warning that node-a and node-b have.</summary>
public sealed class AcknowledgementTests
{
    private const string Text = "/srv is 91 % full: 1.5 GiB are free", Slot = "acknowledged/7";

    [Theory]
    [InlineData("node-a", "warning", Text, "acknowledged")]
    [InlineData("node-a", "warning", "/srv is 95 % full: 800 MiB are free", "acknowledged")]
    [InlineData("node-a", "warning", "/srv cannot be looked at", "warning")]
    [InlineData("node-c", "warning", Text, "warning")]
    [InlineData("node-a", "failure", Text, "failure")]
    public void It_holds_until_more_than_the_numbers_change(string node, string severity, string text, string category)
    {
        var report =
            FindingReport.Of([On(node) with { Severity = severity, Text = text }], Cluster(MemberStatus.Dead), "node-a", _ => false);

        Assert.Equal(category, Assert.Single(report.Groups).Summary.Category);
    }

    [Fact]
    public void It_does_not_cover_further_VMs_that_the_text_only_counts()
    {
        Assert.NotEqual(MarkOf("test"), MarkOf("test", "db"), StringComparer.Ordinal);
        Assert.Equal(MarkOf("db", "test"), MarkOf("test", "db"));

        static string MarkOf(params string[] vms) => FindingMarks.OfContent(
            FindingInfos.Of(new Finding(new("backups", "late"), Severity.Warning, $"late for {vms.Length} VMs") { Vms = vms }, null));
    }

    [Fact]
    public void The_stored_mark_of_a_warning_never_changes() => Assert.Equal("3k4a", FindingMarks.OfContent(On("node-a")));

    [Fact]
    public void It_ends_when_the_warning_has_been_gone_for_some_time()
    {
        var expiry = new AcknowledgementExpiry();
        CatalogSnapshot now = Cluster(MemberStatus.Alive);
        TimeSpan grace = AcknowledgementExpiry.Grace;

        Assert.Empty(expiry.Next(now, B, () => [], TimeSpan.Zero));
        Assert.Empty(expiry.Next(now, B, () => [On("node-a"), On("node-b")], grace));
        Assert.Empty(expiry.Next(now, B, () => [], 2 * grace));
        Assert.Equal([(Slot, "")], expiry.Next(now, B, () => [], 3 * grace));
        Assert.Empty(expiry.Next(now, A, () => [], 4 * grace));
    }

    [Fact]
    public void A_survivor_ends_it_for_the_live_nodes_only()
    {
        var expiry = new AcknowledgementExpiry();
        CatalogSnapshot now = Cluster(MemberStatus.Dead);
        expiry.Next(now, A, () => [], TimeSpan.Zero);

        Assert.Equal([(Slot, ValueFor("node-b"))], expiry.Next(now, A, () => [], AcknowledgementExpiry.Grace));
    }

    [Fact]
    public void Their_number_is_bounded_and_one_has_room_for_500_nodes()
    {
        IEnumerable<CatalogEntry> all =
            Enumerable.Range(0, Acknowledgements.Capacity).Select(i => Setting(A, ValueFor("node-a"), 1, $"acknowledged/{i}"));
        var full = new Acknowledgements(Snapshot([Node(A), .. all]).View);

        Assert.Null(full.SettingFor("kvm-emulated"));
        Assert.NotNull(full.SettingFor("disk-nearly-full"));
        Assert.InRange(ValueFor([.. Enumerable.Range(0, 500).Select(i => $"n{i}")]).Length, 1, SettingFact.ValueBytesMax);
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("[")]
    [InlineData("null")]
    public void An_unreadable_one_is_ignored(string value) =>
        Assert.Empty(new Acknowledgements(Snapshot([Node(A), Setting(A, value, 1, Slot)]).View).All);

    private static FindingInfo On(string node) => new("disk", "warning", Text) { Kind = "nearly-full", Node = node };

    private static string ValueFor(params string[] nodes) => new Acknowledgement(
        "disk-nearly-full", FindingMarks.Joined(nodes.Select(On).Select(FindingMarks.OfContent)), "root", default, "node-b").ToValue();

    private static CatalogSnapshot Cluster(MemberStatus b)
    {
        var node = new NodeFact("n", IPAddress.Loopback, false, "", 1500, "", false);
        var last = new FindingFact(0, "disk", Severity.Warning, Text, null) { Kind = "nearly-full" };
        return Snapshot(
            [
                .. new[] { A, B }.Select(id => Entry(id, FactKeys.Node, FactKind.Node, FactCodec.Encode(node))),
                Entry(B, FactKeys.Finding(0), FactKind.Finding, FactCodec.Encode(last)),
                Setting(B, ValueFor("node-a", "node-b"), 1, Slot),
            ],
            Member(A),
            Member(B, b));
    }
}
