using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane;

public sealed class ReachProbeKernelTests
{
    [Fact]
    [Trait("Category", "long")]
    public async Task A_routing_rule_for_the_device_does_not_hide_the_gateway()
    {
        await using KernelLab lab = new();
        string host = lab.AddNode(1).Namespace, router = lab.AddNode(2).Namespace;
        KernelLab.Ip(host, $"route replace default via {Intents.Vtep(2)}");
        KernelLab.Ip(host, $"route add default via {Intents.Vtep(3)} table 7");
        KernelLab.Ip(host, "rule add oif eth0 lookup 7");
        KernelLab.In(host, $"ping -c 1 -w 60 {Intents.Vtep(2)}");
        using NetworkNamespace inside = NetworkNamespace.Named(host);
        var probe = new ReachProbe(TimeProvider.System);
        Reach asked = await inside.Run(() => probe.BeforeAsync("eth0", [], default));
        Reach before = asked with { Answers = asked.Answers.SetItem(Intents.Vtep(2), Answer.Echo) };

        Assert.Null(await inside.Run(() => probe.LossAsync("eth0", before, default)));

        KernelLab.Ip(router, "link set eth0 down");
        Assert.Equal($"the gateway {Intents.Vtep(2)} did not answer", await inside.Run(() => probe.LossAsync("eth0", before, default)));
    }

    [Fact]
    [Trait("Category", "long")]
    public async Task A_link_to_the_only_other_node_does_not_hide_the_loss_of_the_LAN()
    {
        await using KernelLab lab = new();
        string host = lab.AddNode(1).Namespace, peer = lab.AddNode(2).Namespace;
        KernelLab.Ip(host, $"link add eth1 type veth peer name eth1 netns {peer}");
        Link(host, own: 1, far: 2);
        Link(peer, own: 2, far: 1);
        KernelLab.In(host, $"ping -c 1 -w 60 {Intents.Vtep(2)}");
        using NetworkNamespace inside = NetworkNamespace.Named(host);
        var probe = new ReachProbe(TimeProvider.System);

        Reach asked = await inside.Run(() => probe.BeforeAsync("eth0", [Intents.Vtep(2)], default));
        Assert.Equal([Intents.Vtep(2)], asked.Answers.Keys);
        Reach before = asked with { Answers = asked.Answers.SetItem(Intents.Vtep(2), Answer.Echo) };
        Assert.Null(await inside.Run(() => probe.LossAsync("eth0", before, default)));

        KernelLab.Ip(peer, "link set eth0 down");

        Assert.Equal("no other node answered", await inside.Run(() => probe.LossAsync("eth0", before, default)));

        static void Link(string ns, int own, int far)
        {
            KernelLab.In(ns, "sysctl -qw net.ipv4.conf.all.rp_filter=2");
            KernelLab.Ip(ns, $"address add 10.99.0.{own}/24 dev eth1");
            KernelLab.Ip(ns, "link set eth1 up");
            KernelLab.Ip(ns, $"route add {Intents.Vtep(far)} via 10.99.0.{far} table {LinkRoutes.Table} proto {KcoreMark.Protocol}");
            KernelLab.Ip(ns, $"rule add iif lo table {LinkRoutes.Table}");
        }
    }
}
