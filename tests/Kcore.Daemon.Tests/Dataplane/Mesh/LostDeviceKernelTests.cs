using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Dataplane.Mesh;

/// <summary>Tunnels that lead through the WireGuard device, tested with the real kernel. A veth pair stands for the device.</summary>
public sealed class LostDeviceKernelTests
{
    private const string Router = "192.0.2.254";

    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public async Task No_frame_leaves_without_the_device_the_daemon_and_nftables(bool isInMesh, bool hasVpn)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        KernelLab.Ip(lab.Underlay, $"addr add {Router}/24 dev br0");
        KernelLab.Ip(node.Namespace, $"route replace default via {Router}");
        if (hasVpn)
        {
            KernelLab.Ip(node.Namespace, $"route add default via {Router} table 52");
            KernelLab.Ip(node.Namespace, "rule add pref 5270 lookup 52");
        }

        KernelLab.Ip(node.Namespace, $"link add {MeshIntent.Device} up type veth peer name far");
        KernelLab.Ip(node.Namespace, $"addr add {AddressOf(1, isInMesh)}/18 dev {MeshIntent.Device}");
        node.Start(locksTables: false);
        await node.ConvergeAsync(Intent(node, isInMesh, Intents.Netns("web", 1, $"/run/netns/{web}")));
        Assert.Contains(MeshIntent.Device, KernelLab.Ip(node.Namespace, $"route get {AddressOf(2, isInMesh)}"), StringComparison.Ordinal);

        await node.StopAsync();
        KernelLab.In(node.Namespace, "nft flush ruleset");
        KernelLab.Ip(node.Namespace, $"link set {MeshIntent.Device} down");
        Assert.False(Leaks(lab, web));

        // With this setting, the kernel also sends from an address that has vanished with its device.
        KernelLab.In(node.Namespace, "sysctl -w net.ipv4.ip_nonlocal_bind=1");
        KernelLab.Ip(node.Namespace, $"link delete {MeshIntent.Device}");
        Assert.False(Leaks(lab, web));

        // The control: the same frames do leave without the route.
        KernelLab.Ip(node.Namespace, $"addr add {AddressOf(1, isInMesh)}/32 dev lo");
        KernelLab.Ip(node.Namespace, "route flush table main type unreachable protocol 107");
        Assert.True(Leaks(lab, web));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_route_is_repaired_and_goes_with_its_tunnels_but_one_of_the_host_stays(bool isInMesh)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, $"route add unreachable {MeshAddresses.DefaultRange} metric 1");
        string before = Unreachable(node);
        node.Start();
        await node.ConvergeAsync(Intent(node, isInMesh));
        string guarded = Unreachable(node);
        Assert.NotEqual(before, guarded);

        KernelLab.Ip(node.Namespace, "route flush table main type unreachable protocol 107");
        await KernelLab.UntilAsync(() => Unreachable(node) == guarded, "the route is back");

        await node.StopAsync();
        node.Start();
        await node.ConvergeAsync();
        Assert.Equal(before, Unreachable(node));
        Assert.Empty(node.Failures);
    }

    private static string Unreachable(LabNode node) => KernelLab.Ip(node.Namespace, "route show type unreachable");

    /// <summary>The guest asks for an unknown address, so the bridge floods its requests to the other node.</summary>
    private static bool Leaks(KernelLab lab, string guest)
    {
        KernelLab.In(lab.Underlay, "nft add table bridge watch");
        KernelLab.In(lab.Underlay, "nft add chain bridge watch pass { type filter hook prerouting priority 0 ; }");
        KernelLab.In(lab.Underlay, "nft flush chain bridge watch pass");
        KernelLab.In(lab.Underlay, "nft add rule bridge watch pass udp dport 4789 counter");
        KernelLab.Ip(guest, "neigh flush all");
        KernelLab.TryRun("ip", $"netns exec {guest} ping -c 1 -W 1 10.88.0.77");
        return !KernelLab.In(lab.Underlay, "nft list chain bridge watch pass").Contains("packets 0 ", StringComparison.Ordinal);
    }

    private static IPAddress AddressOf(int node, bool isInMesh) => IPAddress.Parse($"{(isInMesh ? "198.18.0" : "100.127.192")}.{node}");

    /// <param name="isInMesh">True for an unencrypted network in the mesh, and false for an encrypted network without it.</param>
    private static DataplaneIntent Intent(LabNode node, bool isInMesh, params LocalNicIntent[] nics)
    {
        IPAddress own = AddressOf(1, isInMesh), other = AddressOf(2, isInMesh);
        NodeIntent self = isInMesh ? node.Self with { Vtep = own, Mesh = new MeshUse(own, IsAdvertised: true) } : node.Self;
        OverlayIntent overlay =
            LabNode.Overlay(nics) with { Encrypted = !isInMesh, Peers = [new PeerIntent(other, "node-2", new NodeId(2))] };
        return new DataplaneIntent(self, [overlay], [other]) { Mesh = isInMesh ? null : new MeshIntent(own, 1440, []) };
    }
}
