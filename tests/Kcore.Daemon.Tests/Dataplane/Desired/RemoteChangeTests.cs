using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Desired;

/// <summary>Counts what the view and the intent allocate for changes of others, with 100 nodes, 50 overlays and 1,000 NICs.</summary>
public sealed class RemoteChangeTests
{
    private static readonly LocalNode Self = new(A, "node-a", false, "0.1.0");
    private static readonly Underlay Underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("192.0.2.10"), "eth0", "a test"), 1500);
    private static readonly NodeId[] Nodes = [.. Enumerable.Range(1, 100).Select(i => new NodeId((UInt128)i))];

    private readonly CatalogViewBuilder _views = new();
    private readonly IntentBuilder _intents = new();
    private readonly AttachmentSet _nics = new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty);
    private readonly CatalogSnapshot _members = Snapshot([], [.. Nodes.Select(n => Member(n))]);
    private readonly SortedDictionary<NodeId, ImmutableArray<CatalogEntry>> _origins = [];
    private readonly DataplaneIntent _first;

    public RemoteChangeTests() => _first = Add(
    [
        .. Nodes.Select(n => Node(n)),
        .. Enumerable.Range(1, 50).Select(n => Claim(Created(B, $"net{n:00}", (ulong)n, (UInt128)n, Overlay($"10.{n}.0.1")))),
        .. Enumerable.Range(1, 49).SelectMany(n => Nodes.Select(node => Participation(node, (UInt128)n))),
        .. Enumerable.Range(1, 1000).SelectMany(Guest),
    ]).Intent;

    [Fact]
    public void A_new_NIC_builds_only_its_own_overlay_again()
    {
        (DataplaneIntent intent, long bytes) = Add(Guest(1001));

        Assert.Equal(21, Assert.Single(intent.Overlays.Except(_first.Overlays)).RemoteNics.Length);
        Assert.InRange(bytes, 1, 220_000);
    }

    [Fact]
    public void A_lease_that_arrives_after_its_NIC_gives_it_the_address()
    {
        Add([Nic(B, NicFact(2000, 1, "late", 200))]);

        Assert.Contains(Add([Lease(2000, 1, "10.1.0.200", B)]).Intent.Overlays[0].RemoteNics, nic => nic.Name == "late");
    }

    [Fact]
    public void The_reports_of_all_nodes_leave_the_intent_as_it_is()
    {
        (DataplaneIntent intent, long bytes) = Add(Nodes.Select(node => Participation(node, 50)));

        Assert.True(IntentComparison.Same(_first, intent));
        Assert.InRange(bytes, 1, 750_000);
    }

    private static CatalogEntry[] Guest(int number)
    {
        (uint network, byte host, NodeId node) = ((uint)(number % 50) + 1, (byte)((number / 50) + 2), Nodes[number % 100]);
        string address = $"10.{network}.0.{host}";
        return [Nic(node, NicFact((uint)number, network, $"g{number}", host, address)), Lease((uint)number, network, address, node)];
    }

    private (DataplaneIntent Intent, long Bytes) Add(IEnumerable<CatalogEntry> entries)
    {
        foreach (IGrouping<NodeId, CatalogEntry> origin in entries.GroupBy(e => e.Origin))
        {
            _origins[origin.Key] = _origins.GetValueOrDefault(origin.Key, []).AddRange(origin);
        }

        ImmutableArray<OriginEntries> all = [.. _origins.Select(o => new OriginEntries(o.Key, o.Value))];
        long before = GC.GetAllocatedBytesForCurrentThread();
        CatalogSnapshot now = _members with { View = _views.Next(all) };
        DataplaneIntent intent = _intents.Next(Self, Underlay, null, now, _nics, null, _ => null, HostObservations.None);
        return (intent, GC.GetAllocatedBytesForCurrentThread() - before);
    }
}
