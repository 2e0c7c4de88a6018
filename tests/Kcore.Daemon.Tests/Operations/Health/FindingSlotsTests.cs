using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Tests.Catalog;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed class FindingSlotsTests
{
    private readonly FindingSlots _slots = new();
    private ImmutableArray<FindingFact> _published = [];

    [Fact]
    public void A_finding_is_published_when_it_lasts_and_keeps_its_slot_until_it_is_gone()
    {
        Assert.Empty(At(20, Warning("a"), Warning("b"), Warning("brief")));
        Assert.Equal(["0 a", "1 b"], At(22, Warning("a"), Warning("b")));
        Assert.Equal(["1 b"], At(24, Warning("c"), Warning("b")));
        Assert.Equal(["0 c", "1 b"], At(26, Warning("c"), Warning("b")));
    }

    [Fact]
    public void A_finding_that_every_node_derives_is_not_published() => Assert.Empty(Lasting(Warning("no quorum") with { IsClusterWide = true }));

    [Fact]
    public void Changing_numbers_are_published_every_five_minutes()
    {
        Lasting(Warning("91 % full"));

        Assert.Equal(["0 91 % full"], At(298, Warning("92 % full")));
        Assert.Equal(["0 93 % full"], At(300, Warning("93 % full")));
        Assert.Equal(["0 93 % full"], At(302, Warning("94 % full")));
    }

    [Fact]
    public void Of_too_many_findings_the_failures_are_published_and_the_rest_is_counted()
    {
        Finding[] many = [.. Enumerable.Range(0, 99).Select(i => Warning($"vm-{i}")), new(new("log", "full"), Severity.Failure, "full")];

        string[] published = Lasting(many);

        Assert.Equal((20, "0 full", "19 81 more findings are shown only on that node"), (published.Length, published[0], published[^1]));
        Assert.Equal(published, At(24, [.. Enumerable.Reverse(many)]));
    }

    [Fact]
    public void A_restart_keeps_warnings_until_the_host_was_examined()
    {
        _published = [Stored(3, "stays"), Stored(4, "solved")];

        Assert.Equal(["3 stays", "4 solved"], At(0));
        Assert.Equal(["3 stays"], At(10, Warning("stays")));

        static FindingFact Stored(int slot, string text) =>
            new(slot, "host", Severity.Warning, text, null) { Kind = "advisory", Object = text };
    }

    [Fact]
    public void A_long_text_is_cut_and_a_long_command_is_replaced()
    {
        Lasting(Warning(new string('ü', 5000)) with { Next = Remedy.Run("ls " + new string('x', 5000)) });

        FindingFact fact = Assert.Single(_published);
        Assert.True(FactCodec.TryDecode(TestFacts.Entry(TestFacts.A, "g0", FactKind.Finding, FactCodec.Encode(fact)), out FindingFact? read));
        Assert.Equal((fact, "kctl doctor"), (read, read.Remedy));
    }

    private static Finding Warning(string text) => FindingKinds.HostAdvisory.For(FindingText.WithoutNumbers(text), text);

    private string[] Lasting(params Finding[] findings)
    {
        At(20, findings);
        return At(22, findings);
    }

    private string[] At(int second, params Finding[] findings)
    {
        _published = _slots.Next(findings, _published, TimeSpan.FromSeconds(second));
        return [.. _published.OrderBy(f => f.Slot).Select(f => $"{f.Slot} {f.Text}")];
    }
}
