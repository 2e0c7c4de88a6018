using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Gossip;
using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Tests.Dataplane.Mesh;

/// <summary>The plan for a device whose endpoints come from the probes.</summary>
public sealed class MeshChoiceTests
{
    private static readonly MeshKey Own = MeshKey.Make();
    private static readonly IPEndPoint Chosen = IPEndPoint.Parse("203.0.113.2:51820"), Roamed = IPEndPoint.Parse("203.0.113.9:4000");

    private static readonly MeshRoute Route =
        new(new NodeId(2), IPAddress.Parse("198.18.0.2"), WireguardKey.TryFrom([.. Enumerable.Repeat((byte)2, 32)])!, Chosen, Choice: 1);

    private static readonly IPNetwork[] Allowed =
        [.. new[] { "198.18.0.2/32", "100.127.192.2/32", "240.0.64.2/32", "240.0.128.0/18" }.Select(IPNetwork.Parse)];

    private static readonly WireguardPeerInfo Present = new(Route.Key.Bytes.ToArray(), Roamed, [.. Allowed], MeshPlan.Keepalive, null);

    [Fact]
    public void A_peer_may_use_its_own_addresses_and_those_for_relaying()
    {
        WireguardPeerChange change = ChangeOf(Route, told: null, present: null)!;

        Assert.Equal(Allowed, change.AllowedIps!.Value.ToArray());
        Assert.Equal((Chosen, MeshPlan.Keepalive), (change.Endpoint, change.Keepalive!.Value));
    }

    [Fact]
    public void A_joining_node_may_use_only_its_temporary_address()
    {
        WireguardPeerChange change = ChangeOf(Route with { Address = IPAddress.Parse("198.18.64.2") }, told: null, present: null)!;

        Assert.Equal(IPNetwork.Parse("198.18.64.2/32"), Assert.Single(change.AllowedIps!.Value));
    }

    [Fact]
    public void A_peer_without_a_path_gets_no_packets_and_no_keepalive()
    {
        WireguardPeerChange change = ChangeOf(Route with { Endpoint = null }, told: null, present: null)!;

        Assert.Empty(change.AllowedIps!.Value);
        Assert.Null(change.Keepalive);
    }

    [Fact]
    public void The_device_may_follow_the_peer_until_the_next_choice()
    {
        Assert.Null(ChangeOf(Route, told: Route, Present));
        Assert.Equal(Chosen, ChangeOf(Route with { Choice = 2 }, told: Route, Present)?.Endpoint);
    }

    [Fact]
    public void A_restarted_daemon_leaves_the_peer_as_it_is() =>
        Assert.Null(ChangeOf(Route with { Endpoint = null, Choice = 0 }, told: null, Present));

    [Fact]
    public void A_lost_endpoint_and_lost_addresses_are_restored_without_a_new_choice()
    {
        WireguardPeerChange change = ChangeOf(Route, told: Route, Present with { Endpoint = null, AllowedIps = [Allowed[0]] })!;

        Assert.Equal(Chosen, change.Endpoint);
        Assert.Equal(Allowed, change.AllowedIps!.Value.ToArray());
    }

    [Fact]
    public void The_order_of_the_allowed_addresses_does_not_matter() =>
        Assert.Null(ChangeOf(Route, told: Route, Present with { AllowedIps = [.. Enumerable.Reverse(Allowed)] }));

    private static MeshIntent IntentOf(MeshRoute peer) =>
        MeshIntents.Of(
            new MeshRoutes(IPAddress.Parse("198.18.0.1"), [peer], [], IsSettled: true), networks: null, Underlay.None, MeshIntent.Port);

    private static WireguardPeerChange? ChangeOf(MeshRoute wanted, MeshRoute? told, WireguardPeerInfo? present)
    {
        var device = new WireguardInfo(Own.Secret, MeshIntent.Port, present is null ? [] : [present]);
        Dictionary<WireguardKey, MeshPeer> before = told is null ? [] : IntentOf(told).Peers.ToDictionary(peer => peer.Key);
        return MeshPlan.Between(IntentOf(wanted), Own, device, before, DateTimeOffset.UnixEpoch).Peers.SingleOrDefault();
    }
}
