using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Members;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.View;

public sealed class OriginFactsTests
{
    [Fact]
    public void Lists_that_are_updated_for_changed_entries_equal_new_ones()
    {
        for (int seed = 0; seed < 50; seed++)
        {
            Random random = new(seed);
            ImmutableArray<CatalogEntry> entries = [Pool(1, "prod")];
            var builder = new CatalogViewBuilder();
            for (int step = 0; step < 50; step++)
            {
                for (int count = random.Next(1, 4); count > 0; count--)
                {
                    UInt128 id = (UInt128)random.Next(1, 40);
                    CatalogEntry entry = random.Next(5) switch
                    {
                        0 => Pool(id, "prod"),
                        1 => Move(id, 1, 5),
                        2 => Lease(id, 1, "10.1.0.9", default),
                        _ => Lease(id, 1, "10.1.0.9", A, (ulong)step),
                    };
                    entries = entries.RemoveAll(e => e.Key == entry.Key);
                    entries = random.Next(4) == 0 && !entries.IsEmpty ? entries : entries.Insert(random.Next(entries.Length + 1), entry);
                }

                CatalogView view = builder.Next(LiveEntries.Of(entries));
                LeaseFact[] leases = [.. entries.Select(FactReader.Read).OfType<LeaseFact>().OrderBy(l => l.AttachmentId)];

                Assert.Equal(leases, view.Leases.Values);
                Assert.Equal(leases.Where(l => l.IsReserved), view.Origins[NodeId.Raft].Reserved);
            }
        }
    }
}
