using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>How Kcore coexists with firewalls and settings of other programs, tested with the real kernel.</summary>
public sealed class FirewallKernelTests
{
    [Fact]
    public async Task A_foreign_drop_is_seen_when_it_comes_and_forgotten_when_it_goes_049()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay());
        await KernelLab.UntilAsync(() => node.Loop.Status.Error is null, "a pass");
        Assert.Empty(node.Loop.Status.Blocks);

        KernelLab.In(node.Namespace, "nft add table inet mine");
        KernelLab.In(node.Namespace, "nft add chain inet mine input { type filter hook input priority 0 ; policy drop ; }");
        await KernelLab.UntilAsync(() => node.Loop.Status.Blocks.Any(b => b.Traffic.Contains("4789", StringComparison.Ordinal)), "the drop to be named");
        FirewallBlock block = node.Loop.Status.Blocks.First(b => b.Traffic.Contains("4789", StringComparison.Ordinal));
        Assert.Equal(("inet", "mine", "input", "policy drop"), (block.Family, block.Table, block.Chain, block.Rule));
        string foreign = KernelLab.In(node.Namespace, "nft list table inet mine");

        KernelLab.In(node.Namespace, "nft insert rule inet mine input udp dport 4789 accept");
        KernelLab.In(node.Namespace, "nft insert rule inet mine input iifname kbr-prod accept");
        await KernelLab.UntilAsync(() => node.Loop.Status.Blocks.IsEmpty, "nothing to be named");
        Assert.Empty(node.Repairs);
        Assert.DoesNotContain("kcore", foreign, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_tunnel_of_another_program_on_the_same_port_works_beside_an_overlay()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string stranger = lab.AddNode(9).Namespace;
        foreach ((string ns, int own, int other) in ((string, int, int)[])[(node.Namespace, 1, 9), (stranger, 9, 1)])
        {
            KernelLab.Ip(ns, $"link add vx100 type vxlan id 4097 dstport 4789 local {Intents.Vtep(own)} remote {Intents.Vtep(other)}");
            KernelLab.Ip(ns, $"addr add 172.30.9.{own}/24 dev vx100");
            KernelLab.Ip(ns, "link set vx100 up");
        }

        node.Start();
        await node.ConvergeAsync(LabNode.Overlay());

        KernelLab.In(node.Namespace, "ping -c 3 -i 0.2 -W 30 172.30.9.9");
        KernelLab.In(stranger, "ping -c 3 -i 0.2 -W 30 172.30.9.1");
    }

    [Fact]
    public async Task A_LAN_of_the_host_keeps_its_route_when_a_network_has_the_same_subnet()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        string storage = lab.AddNamespace("nas");
        KernelLab.Ip(node.Namespace, $"link add eth1 type veth peer name eth0 netns {storage}");
        KernelLab.Ip(node.Namespace, "addr add 10.88.0.2/24 dev eth1");
        KernelLab.Ip(node.Namespace, "link set eth1 up");
        KernelLab.Ip(storage, "addr add 10.88.0.9/24 dev eth0");
        KernelLab.Ip(storage, "link set eth0 up");
        node.Start();
        node.Loop.Intend(new DataplaneIntent(node.Self, [LabNode.Overlay()], []));
        await KernelLab.UntilAsync(() => Failure() == "overlaps eth1 (10.88.0.0/24)", "the overlap to be named");

        // Disconnecting a cable removes the route. The route must be back after the cable is connected again.
        KernelLab.Ip(node.Namespace, "link set eth1 down");
        KernelLab.Ip(node.Namespace, "link set eth1 up");
        KernelLab.In(node.Namespace, "ping -c 2 -i 0.2 -W 30 10.88.0.9");
        Assert.Equal("10.88.0.0/24 dev eth1 proto kernel scope link src 10.88.0.2", KernelLab.Ip(node.Namespace, "route show 10.88.0.0/24").Trim());

        KernelLab.Ip(node.Namespace, "addr del 10.88.0.2/24 dev eth1");
        await KernelLab.UntilAsync(() => Failure() is null && KernelLab.Ip(node.Namespace, "-o addr show dev kbr-prod").Contains("10.88.0.1/24", StringComparison.Ordinal), "the gateway's address");
        KernelLab.Ip(node.Namespace, "addr add 10.88.0.2/24 dev eth1");
        await KernelLab.UntilAsync(() => !KernelLab.Ip(node.Namespace, "-o addr show dev kbr-prod").Contains("10.88.0.1/24", StringComparison.Ordinal), "the gateway to yield");

        string? Failure() => node.Loop.Status.Networks.TryGetValue("prod", out NetworkHealth? health) ? health.Failure : "not looked at yet";
    }

    [Fact]
    public async Task Forwarding_that_somebody_else_has_come_to_need_is_given_back_when_he_is_gone()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay());
        KernelLab.In(node.Namespace, "nft add table ip nat");
        KernelLab.In(node.Namespace, "nft add chain ip nat POSTROUTING { type nat hook postrouting priority 100 ; }");
        KernelLab.In(node.Namespace, "nft add rule ip nat POSTROUTING ip saddr 172.17.0.0/16 masquerade");

        await node.ConvergeAsync();
        await KernelLab.UntilAsync(() => KernelLab.Ip(node.Namespace, "-o link show group 27491").Length == 0, "no device of ours");
        await node.ConvergeAsync();
        Assert.Equal("1", Forwarding());

        KernelLab.In(node.Namespace, "nft delete table ip nat");
        await KernelLab.UntilAsync(() => Forwarding() == "0", "the setting as before");

        string Forwarding() => KernelLab.In(node.Namespace, "sysctl -n net.ipv4.ip_forward").Trim();
    }

    [Fact]
    public async Task A_host_that_was_configured_anew_keeps_its_forwarding()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay());
        await node.StopAsync();

        // Simulates a container that was restarted: nothing of Kcore is left, and the administrator has enabled forwarding.
        KernelLab.In(node.Namespace, "nft flush ruleset");
        KernelLab.Ip(node.Namespace, "link del kbr-prod");
        KernelLab.Ip(node.Namespace, "link del vxlan14458");
        KernelLab.In(node.Namespace, "sysctl -qw net.ipv4.ip_forward=1");
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay());
        await node.ConvergeAsync();

        await KernelLab.UntilAsync(() => KernelLab.Ip(node.Namespace, "-o link show group 27491").Length == 0, "no device of ours");
        await node.ConvergeAsync();
        Assert.Equal("1", KernelLab.In(node.Namespace, "sysctl -n net.ipv4.ip_forward").Trim());
    }

    [Fact]
    public async Task A_host_whose_guests_stay_inside_tracks_no_connections()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start();
        await node.ConvergeAsync(LabNode.Overlay() with { OutboundNat = false });
        KernelLab.In(node.Namespace, "ping -c 1 127.0.0.1");
        Assert.Equal("0", Tracked());

        await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("vm", 5)));
        KernelLab.In(node.Namespace, "ping -c 1 127.0.0.1");
        Assert.NotEqual("0", Tracked());

        string Tracked() => KernelLab.In(node.Namespace, "sysctl -n net.netfilter.nf_conntrack_count").Trim();
    }

    [Fact]
    public async Task After_a_flush_of_the_whole_ruleset_ours_is_back_at_once_and_who_did_it_is_named()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        node.Start(locksTables: false);
        await node.ConvergeAsync(LabNode.Overlay(Intents.Tap("vm", 5)));
        string before = KernelLab.In(node.Namespace, "nft list ruleset");

        KernelLab.In(node.Namespace, "nft flush ruleset");
        await KernelLab.UntilAsync(() => KernelLab.In(node.Namespace, "nft list ruleset") == before, "our tables");
        await KernelLab.UntilAsync(() => !node.Repairs.IsEmpty, "the repair");
        DriftRepair repair = Assert.Single(node.Repairs);
        Assert.StartsWith("nft (process ", repair.By, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_NIC_that_nobody_speaks_for_is_known_to_the_switch_of_its_bridge_network()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(lab.Underlay, $"link add sw0 type veth peer name eth1 netns {node.Namespace}");
        KernelLab.Ip(lab.Underlay, "link set sw0 master br0 up");
        node.Start();
        node.Loop.Intend(new Kcore.Daemon.Dataplane.Desired.DataplaneIntent(node.Self, [], []) { Locals = [Intents.Office with { LocalNics = [Intents.Tap("pc", 8) with { Address = null }] }] });

        await KernelLab.UntilAsync(
            () => KernelLab.Run("bridge", $"-n {lab.Underlay} fdb show br br0 dynamic").Contains("52:54:00:00:00:08 dev sw0", StringComparison.Ordinal),
                "the switch to know the MAC");
    }

    [Fact]
    public async Task Guests_hear_that_an_address_has_moved_to_another_MAC()
    {
        await using KernelLab lab = new();
        LabNode a = lab.AddNode(1);
        string web = lab.AddNamespace("web");
        a.Start();
        await a.ConvergeAsync(LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}")) with
        {
            Peers = [LabNode.Peer(2)],
            RemoteNics = [Intents.Remote("db", 2, 2)],
        });
        KernelLab.TryRun("ip", $"netns exec {web} ping -c 1 -W 1 {Intents.Guest(2)}");
        Assert.Contains("52:54:00:00:00:02", KernelLab.Ip(web, $"neigh show {Intents.Guest(2)}"), StringComparison.Ordinal);

        await a.ConvergeAsync(LabNode.Overlay(Intents.Netns("web", 1, $"/run/netns/{web}")) with
        {
            Peers = [LabNode.Peer(2)],
            RemoteNics = [Intents.Remote("db", 2, 2) with { Mac = Intents.Mac(3) }],
        });
        await KernelLab.UntilAsync(() => KernelLab.Ip(web, $"neigh show {Intents.Guest(2)}").Contains("52:54:00:00:00:03", StringComparison.Ordinal), "the guest to know the new MAC");
    }
}
