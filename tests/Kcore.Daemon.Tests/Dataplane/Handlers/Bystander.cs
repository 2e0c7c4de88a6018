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
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Handlers;

/// <summary>The stages of node A from the entries of gossip to the steps for its kernel, each with its last result.</summary>
internal sealed class Bystander
{
    private static readonly LocalNode Self = new(A, "node-a", false, "0.1.0");
    private static readonly Underlay Underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("192.0.2.10"), "eth0", "a test"), 1500);

    private readonly CatalogViewBuilder _views = new();
    private readonly IntentBuilder _intents = new();
    private MembershipView _members = new(0, A, []);

    public LiveEntries Entries { get; private set; } = LiveEntries.None;

    public AttachmentSet Nics { get; set; } = new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty);

    public CatalogView View { get; private set; } = CatalogView.Empty;

    public DesiredState Desired { get; private set; } = new();

    public void Put(params IEnumerable<CatalogEntry> entries)
    {
        foreach (CatalogEntry entry in entries)
        {
            Entries = Entries.With(entry.Origin, Entries.From(entry.Origin).With(entry.Key, entry));
        }
    }

    public void Put(NodeId origin, object fact)
    {
        LocalWrite write = FactCodec.Publish(fact);
        Put(Entry(origin, write.Key, (FactKind)write.Kind, write.Value));
    }

    public void Remove(CatalogEntry entry) => Entries = Entries.With(entry.Origin, Entries.From(entry.Origin).Without(entry.Key));

    public void Put(Member member) =>
        _members = new(_members.Revision + 1, A, [.. _members.Members.Where(m => m.Id != member.Id).Append(member).OrderBy(m => m.Id)]);

    /// <summary>Runs all stages. Returns null if the change needs a complete pass.</summary>
    public PartialChange? Next()
    {
        DesiredState before = Desired;
        View = _views.Next(Entries);
        Desired = DesiredStateBuilder.From(IntentOf(View, _intents), before.Of is null ? null : before);
        return before.Of is null ? null : PartialChange.Between(before, Desired);
    }

    /// <summary>Runs the same stages without any earlier result.</summary>
    public (CatalogView View, DesiredState Desired) Complete()
    {
        CatalogView view = CatalogViewBuilder.Build(Entries.All);
        return (view, DesiredStateBuilder.From(IntentOf(view, new IntentBuilder())));
    }

    private DataplaneIntent IntentOf(CatalogView view, IntentBuilder builder)
    {
        var catalog = new CatalogSnapshot(new GossipView(_members, Entries, 1, 0), view);
        return builder.Next(Self, Underlay, null, catalog, Nics, null, _ => null, HostObservations.None);
    }
}
