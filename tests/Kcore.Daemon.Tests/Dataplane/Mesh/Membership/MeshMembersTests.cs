using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Mesh.Membership;

/// <summary>Node A relays for node B. The tests vary node C.</summary>
public sealed class MeshMembersTests
{
    [Fact]
    public void The_only_relay_is_needed() =>
        Assert.Equal(["node-b"], MeshMembers.NeedingRelay(A, CatalogWith(isPublic: false, MemberStatus.Alive)));

    [Fact]
    public void A_live_node_with_a_public_NIC_can_replace_the_relay() =>
        Assert.Empty(MeshMembers.NeedingRelay(A, CatalogWith(isPublic: true, MemberStatus.Alive)));

    [Fact]
    public void A_dead_node_cannot_replace_the_relay() =>
        Assert.Equal(["node-b"], MeshMembers.NeedingRelay(A, CatalogWith(isPublic: true, MemberStatus.Dead)));

    [Fact]
    public void A_node_that_relays_for_nobody_is_not_needed() =>
        Assert.Empty(MeshMembers.NeedingRelay(C, CatalogWith(isPublic: false, MemberStatus.Alive)));

    private static CatalogSnapshot CatalogWith(bool isPublic, MemberStatus status)
    {
        var third = new NodeFact("node-c", IPAddress.Parse("198.18.0.3"), false, "0.4.0", 1500, "eth0", false)
        {
            Exposure = new Exposure(isPublic ? ["eth0"] : [], TrustsAdvertised: true),
        };
        var ends = new MeshEndsFact([IPEndPoint.Parse("192.168.1.2:51820")]) { Relays = [A] };
        return Snapshot([Node(A), Node(B), EntryOf(B, ends), EntryOf(C, third)], Member(A), Member(B), Member(C, status));
    }

    private static CatalogEntry EntryOf(NodeId node, object fact)
    {
        LocalWrite write = FactCodec.Publish(fact);
        return Entry(node, write.Key, (FactKind)write.Kind, write.Value);
    }
}
