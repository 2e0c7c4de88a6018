using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The results that are updated for each changed NIC must equal those that are computed from everything.</summary>
public sealed class IncrementalNicTests
{
    private static readonly LocalNode Self = new(A, "node-a", false, "0.1.0");
    private static readonly Underlay Underlay = new(new AdvertisedAddress.Chosen(IPAddress.Parse("192.0.2.10"), "eth0", "a test"), 1500);

    private static readonly CatalogEntry[] _networks =
        [Node(A), Node(B), .. Enumerable.Range(1, 3).Select(i => Claim(Created(B, $"net-{i}", (ulong)i, (UInt128)i, Overlay($"10.{i}.0.1"))))];

    [Fact]
    public void Each_change_of_a_NIC_gives_the_same_set_intent_and_facts_as_a_new_computation()
    {
        for (int seed = 0; seed < 15; seed++)
        {
            Random random = new(seed);
            AttachmentSet set = new(ImmutableSortedDictionary<AttachmentId, AttachmentRecord>.Empty);
            Dictionary<string, CatalogEntry> stated = [], leases = [];
            var builder = new IntentBuilder();
            var views = new CatalogViewBuilder();
            var nics = new OwnNicFacts();
            for (int i = 0; i < 60; i++)
            {
                var id = new AttachmentId((UInt128)random.Next(1, 12));
                set = random.Next(5) == 0 ? set.Without(id) : set.With(Record(random, id));
                if (random.Next(3) == 0)
                {
                    CatalogEntry lease = random.Next(4) == 0
                        ? Move(70, 1, 5, random.Next(2) == 0 ? 0ul : 6, from: random.Next(2) == 0 ? A : B, to: random.Next(2) == 0 ? A : B)
                        : Lease(id.Value, 1, "10.1.0.9", random.Next(2) == 0 ? A : B, (ulong)i + 7);
                    leases[lease.Key] = lease;
                }

                CatalogSnapshot now = Snapshot([.. _networks, .. leases.Values, .. stated.Values]);
                now = now with { View = views.Next(now.Gossip.Facts) };
                AttachmentSet whole = new(set.Records);
                string at = $"seed {seed}, step {i}";

                Assert.True(whole.All.SequenceEqual(set.All) && whole.Wanted.SequenceEqual(set.Wanted) && whole.Watched.SequenceEqual(set.Watched), at);
                Assert.All(Enumerable.Range(1, 3).Select(n => new NetworkUid((UInt128)n)), n => Assert.True(whole.On(n).SequenceEqual(set.On(n)), at));
                Assert.All(Enumerable.Range(1, 12).Select(n => $"GUEST-{n}"), n => Assert.True(whole.Named(n).SequenceEqual(set.Named(n)) && whole.FreeSeed(n) == set.FreeSeed(n), at));
                Assert.All(set.All, r => Assert.True(whole.Owning(r.Mac).SequenceEqual(set.Owning(r.Mac)) && whole.Find(r.Network, r.Name) == set.Find(r.Network, r.Name), at));

                DataplaneIntent intent = builder.Next(Self, Underlay, null, now, set, null, _ => null, HostObservations.None);
                Assert.True(IntentComparison.Same(IntentBuilder.Build(Self, Underlay, null, now, whole, null), intent), at);

                ReconcileStatus kernel = Kernel(random, intent);
                ImmutableArray<LocalWrite> writes = Difference(now, set, kernel, nics);
                Assert.Equal(Texts(Difference(now, whole, kernel, new OwnNicFacts())), Texts(writes));
                foreach (LocalWrite write in writes.Where(_ => random.Next(4) != 0))
                {
                    stated.Remove(write.Key);
                    if (!write.Tombstone)
                    {
                        stated[write.Key] = Entry(A, write.Key, (FactKind)write.Kind, write.Value, (ulong)i + 2);
                    }
                }
            }
        }
    }

    private static AttachmentRecord Record(Random random, AttachmentId id) => AttachmentTableTests.Record(id.Value, $"guest-{id.Value}") with
    {
        Network = new NetworkUid((UInt128)random.Next(1, 4)),
        Mac = Mac((byte)id.Value),
        Device = random.Next(4) == 0 ? DerivedNames.Tap($"GUEST-{id.Value}") : $"tap-{id.Value}",
        Address = random.Next(3) == 0 ? null : IPAddress.Parse($"10.1.0.{random.Next(2, 250)}"),
        Releasing = random.Next(4) == 0,
        PreparedFor = random.Next(6) == 0 ? new MoveId(70) : null,
        Since = (ulong)random.Next(0, 9),
        Rest = random.Next(4) == 0 ? TimeSpan.FromSeconds(1) : null,
        Port = random.Next(4) == 0 ? "9@boot" : null,
    };

    private static ReconcileStatus Kernel(Random random, DataplaneIntent intent) => ReconcileStatus.None with
    {
        Networks = intent.Overlays.ToImmutableSortedDictionary(
            o => o.Name,
            o => new NetworkHealth(null, o.LocalNics.Where(_ => random.Next(5) != 0).ToImmutableSortedDictionary(
                n => n.Name, n => new NicHealth(n.AttachmentId, random.Next(5) == 0 ? "no device" : null), StringComparer.Ordinal)),
            StringComparer.Ordinal),
    };

    private static ImmutableArray<LocalWrite> Difference(CatalogSnapshot now, AttachmentSet set, ReconcileStatus kernel, OwnNicFacts nics) =>
        OwnFacts.Difference(Self, Underlay, now, set, kernel, NoRefusals, false, 0, nics: nics);

    private static IEnumerable<string> Texts(ImmutableArray<LocalWrite> writes) =>
        writes.Select(w => $"{w.Key} {w.Tombstone} {Convert.ToHexString(w.Value.Span)}").Order(StringComparer.Ordinal);
}
