using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Namespaces;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>The way out through a VLAN, with the real kernel. A veth pair takes the place of the VLAN device, because not every kernel has VLANs.</summary>
public sealed class VlanKernelTests
{
    private static readonly IPAddress Own = IPAddress.Parse("192.168.100.10"), Router = IPAddress.Parse("192.168.100.1"), Far = IPAddress.Parse("203.0.113.9");

    private static LocalNetworkIntent Routed => Intents.Lan with
    {
        Nat = Intents.Lan.Nat! with { Egress = "eth0.100", Router = (Router, Subnets.Of(Router, 24)), Ports = [] },
    };

    [Fact]
    public async Task Guests_reach_the_outside_only_through_their_router_and_other_guests_directly()
    {
        await using KernelLab lab = new();
        (LabNode node, string router) = WithVlan(lab);
        string inside = lab.AddNamespace("vm"), other = lab.AddNamespace("web");
        KernelLab.Ip(node.Namespace, "route add default via 192.0.2.254");
        KernelLab.Ip(router, $"addr add {Router}/24 dev eth0");
        KernelLab.Ip(router, $"addr add {Far}/32 dev eth0");
        using LabGuest guest = new(inside), neighbour = new(other), outside = new(router);
        LocalNicIntent nic = Routed.LocalNics[0] with { Device = "kv-vm", Attachment = new NicAttachment.Netns($"/run/netns/{inside}", "eth0") };
        OverlayIntent overlay = LabNode.Overlay(Intents.Netns("web", 2, $"/run/netns/{other}") with { Device = "kv-web" });
        node.Start();
        await node.ConvergeAsync(new DataplaneIntent(node.Self, [overlay], [Intents.Vtep(1)]) { Locals = [Routed with { LocalNics = [nic] }] });

        (await guest.ConnectAsync(Far, LabGuest.Ssh)).Dispose();
        (await neighbour.ConnectAsync(Router, LabGuest.Ssh)).Dispose();
        await guest.ReachesAsync(2, LabGuest.Ssh);
        Assert.Equal([Own, Own], outside.Clients);
        Assert.Equal([nic.Address!], neighbour.Clients);
        Assert.Contains("dev eth0.100", KernelLab.Ip(node.Namespace, "route get 192.0.2.50 from 10.99.0.100 iif kbr-lan"), StringComparison.Ordinal);

        KernelLab.Ip(node.Namespace, "route flush table 27500000");
        await KernelLab.UntilAsync(() => KernelLab.Ip(node.Namespace, "route show table 27500000").Trim().Split('\n').Length == 5, "the routes are back");

        KernelLab.Ip(node.Namespace, "link set eth0.100 down");
        Assert.NotEqual(0, KernelLab.TryRun("ip", $"-n {node.Namespace} route get {Far} from 10.99.0.100 iif kbr-lan").ExitCode);

        await node.ConvergeAsync();
        Assert.DoesNotContain(
            "27500000", KernelLab.Ip(node.Namespace, "rule") + KernelLab.Ip(node.Namespace, "route show table all"), StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_VLAN_that_carries_nothing_is_reported_until_its_router_answers()
    {
        await using KernelLab lab = new();
        (LabNode node, string router) = WithVlan(lab);
        VlanProber prober = new(
            new Published<IntendedState>(new IntendedState(null)), new HomeNamespace(NetworkNamespace.Named(node.Namespace)), TimeProvider.System,
            NullLogger.Instance);
        VlanIntent vlan = new("eth0", 100, "eth0.100");
        LocalNetworkIntent[] networks = [Routed with { Vlan = vlan with { Address = Own } }, Intents.Tagged with { Vlan = vlan with { Gateway = Router } }];
        for (int probe = 0; probe < VlanProber.SilentProbes; probe++)
        {
            Assert.Empty(prober.Findings);
            await prober.ProbeAsync(networks, default);
        }

        Assert.Equal(
            [
                (Severity.Failure, "network lan: router 192.168.100.1 in VLAN 100 does not answer; the switch must pass VLAN 100 to eth0 with its tag"),
                (Severity.Warning,
                    "network tagged: VLAN 100 carries nothing: eth0.100 has never received a packet; the switch must pass VLAN 100 to eth0 with its tag"),
            ],
            prober.Findings.Select(f => (f.Severity, f.Text)));

        KernelLab.Ip(router, $"addr add {Router}/24 dev eth0");
        await prober.ProbeAsync(networks, default);
        Assert.Empty(prober.Findings);
    }

    /// <summary>The router has no address yet, and sends nothing.</summary>
    private static (LabNode Node, string Router) WithVlan(KernelLab lab)
    {
        LabNode node = lab.AddNode(1);
        string router = lab.AddNamespace("router");
        KernelLab.In(router, "sysctl -qw net.ipv6.conf.default.disable_ipv6=1");
        KernelLab.Ip(node.Namespace, $"link add eth0.100 type veth peer name eth0 netns {router}");
        KernelLab.Ip(node.Namespace, $"addr add {Own}/24 dev eth0.100");
        KernelLab.Ip(node.Namespace, "link set eth0.100 up");
        KernelLab.Ip(router, "link set eth0 up");
        return (node, router);
    }
}
