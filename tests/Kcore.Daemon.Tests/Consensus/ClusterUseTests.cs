using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Consensus;

public sealed class ClusterUseTests
{
    private static readonly CatalogEntry[] Fresh =
        [Admitted(A), Node(A), Claim(Local(A, "default", A, 1, uid: 1)), Setting(A, "100.64.0.0/16", 2, SettingFact.TransitRange)];

    [Fact]
    public void What_nodes_make_by_themselves_and_what_was_deleted_is_no_use() =>
        Assert.False(ClusterUse.IsIn(Snapshot([.. Fresh, Setting(A, "", 3, "group/web")]).View));

    [Fact]
    public void Each_thing_that_a_user_made_is_use()
    {
        CatalogEntry[] made =
        [
            Claim(Created(A, "shared", 3, uid: 2)), Claim(Local(A, "local", A, 3, uid: 2)), Vm(A, VmFact(1, "web")),
            Nic(A, NicFact(1, 1, "web", 1)), Setting(A, "8443", 3, SettingFact.Https),
        ];

        Assert.All(made, entry => Assert.True(ClusterUse.IsIn(Snapshot([.. Fresh, entry]).View)));
    }

    [Fact]
    public void The_use_is_unknown_until_the_catalog_was_loaded_and_compared()
    {
        CatalogSnapshot loaded = Snapshot(Fresh);

        Assert.False(ClusterUse.IsKnown(Snapshot([]), leads: true));
        Assert.False(ClusterUse.IsKnown(loaded, leads: false));
        Assert.True(ClusterUse.IsKnown(loaded, leads: true));
        Assert.True(ClusterUse.IsKnown(loaded with { Gossip = loaded.Gossip with { HasAgreed = true } }, leads: false));
    }
}
