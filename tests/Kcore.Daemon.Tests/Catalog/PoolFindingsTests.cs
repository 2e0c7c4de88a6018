using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog;

public sealed class PoolFindingsTests
{
    [Theory]
    [InlineData(1, 51, 0, null)]
    [InlineData(1, 50, 0, "kctl network reclaim lab")]
    [InlineData(1, 0, 252, null)]
    [InlineData(250, 0, 3, "kctl get ips --network lab")]
    public void A_network_warns_of_its_last_fifth_and_advises_only_what_helps(int used, int free, int resting, string? next)
    {
        var pool = new PoolFact(new NetworkUid(1), "lab", 1, null, 253, used, free, resting);
        CatalogEntry entry = Entry(NodeId.Raft, FactKeys.Pool(pool.Network), FactKind.Pool, FactCodec.Encode(pool));

        Assert.Equal(next, PoolFindings.Of(Snapshot([Claim(Created(A, "lab", 1, uid: 1)), entry]).View).SingleOrDefault()?.Next?.Command);
    }
}
