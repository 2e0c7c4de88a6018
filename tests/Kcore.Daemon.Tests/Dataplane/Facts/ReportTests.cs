using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Gossip;
using Kcore.Gossip.Wire;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Facts;

/// <summary>A node states its networks in one report.</summary>
public sealed class ReportTests
{
    private static readonly LocalNode Self = new(A, "node-a", false, "0.1.0");
    private static readonly Underlay Underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("192.0.2.10"), "eth0", "a test"), 1500);

    private readonly Dictionary<string, CatalogEntry> _own = [];

    [Fact]
    public void Only_the_exceptions_have_facts_of_their_own()
    {
        UInt128[] networks = [1, 2, 3];
        ParticipationFact[] parts = [Ready(1), new(new NetworkUid(2), ObjectState.Failed, "no device"), Ready(3)];

        Assert.Equal(parts, PartsIn(State(networks, CurrentNode(B)), networks));
        Assert.Equal([FactKind.Node, FactKind.Participation, FactKind.Report], Kinds());
    }

    [Fact]
    public void Networks_with_the_same_tag_and_those_beyond_the_limit_have_facts_of_their_own()
    {
        NetworkUid[] networks = [.. Enumerable.Range(1, 300).Select(i => new NetworkUid(uint.MaxValue - (uint)i))];
        NetworkUid twin = new(networks[^1].Value + (UInt128.One << 64));

        object[] facts = [.. ReportFact.Summarise([.. networks.Select(ReportFact.Ready)], [.. networks, twin])];

        ReportFact report = Assert.IsType<ReportFact>(facts[0]);
        Assert.False(report.Lists(twin));
        Assert.Equal(300 - ReportFact.NetworksMax, facts.OfType<ParticipationFact>().Count());
        Assert.InRange(FactCodec.Encode(report).Length, 1, WireLimits.PayloadBytes - 200);
    }

    private static ParticipationFact Ready(UInt128 network) => ReportFact.Ready(new NetworkUid(network));

    private static IEnumerable<ParticipationFact?> PartsIn(CatalogView view, UInt128[] networks) =>
        networks.Select(network => view.PartOf(new NetworkUid(network), A));

    private IEnumerable<FactKind> Kinds() => _own.Values.Select(entry => (FactKind)entry.Kind).Order();

    /// <summary>Applies the writes of node A one by one. No network may lose its fact in between.</summary>
    private CatalogView State(UInt128[] networks, params CatalogEntry[] nodes)
    {
        CatalogEntry[] others =
            [.. nodes, .. networks.Select(n => Claim(Created(B, $"net-{n}", (ulong)n, n, ClearOverlay($"10.{n}.0.1"))))];
        ImmutableSortedDictionary<string, NetworkHealth> health = networks.ToImmutableSortedDictionary(
            n => $"net-{n}", n => new NetworkHealth(n == 2 ? "no device" : null, ImmutableSortedDictionary<string, NicHealth>.Empty));
        bool wasStated = _own.Count > 0;
        AttachmentSet nics = new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty);
        ReconcileStatus kernel = ReconcileStatus.None with { Networks = health };
        foreach (LocalWrite write in OwnFacts.Difference(Self, Underlay, Now(), nics, kernel, NoRefusals, false, 0))
        {
            _own.Remove(write.Key);
            if (!write.Tombstone)
            {
                _own[write.Key] = Entry(A, write.Key, (FactKind)write.Kind, write.Value);
            }

            Assert.False(wasStated && PartsIn(Now().View, networks).Contains(null));
        }

        return Now().View;

        CatalogSnapshot Now() => Snapshot([.. others, .. _own.Values], Member(A), Member(B), Member(C));
    }
}
