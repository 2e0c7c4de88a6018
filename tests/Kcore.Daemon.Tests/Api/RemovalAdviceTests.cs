using Kcore.Daemon.Api.Departures;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Api;

public sealed class RemovalAdviceTests
{
    private static readonly ProtectionFact Row = new(1, "db", Owner: B, Copy: C, IsComplete: false, IsClaimed: false);

    [Fact]
    public void Neither_node_of_a_VM_that_is_down_is_removed_even_if_the_replica_is_outdated() => Assert.All([B, C], node =>
    {
        Assert.Equal("kctl get vms", RemovalAdvice.ForDead(node, With(Row)).Next);
        Assert.Equal("kctl failover vm db", RemovalAdvice.ForRefusal(node, With(Row)).Next);
    });

    [Fact]
    public void A_node_is_removed_when_no_replica_can_save_a_VM() => Assert.All(
        [With(Row with { Owner = A, Copy = B }), With(Row with { Ending = CopyEnding.Deleted }), With(Row, Removed(C))],
        now =>
        {
            Assert.Equal("kctl node remove node-b", RemovalAdvice.ForDead(B, now).Next);
            Assert.Equal("kctl node remove node-b --force", RemovalAdvice.ForRefusal(B, now).Next);
        });

    private static CatalogSnapshot With(ProtectionFact row, params CatalogEntry[] more) => Snapshot(
        [Entry(NodeId.Raft, FactKeys.Protection(row.Vm), FactKind.Protection, FactCodec.Encode(row)), .. more],
        Member(A),
        Member(B, MemberStatus.Dead),
        Member(C, MemberStatus.Dead));
}
