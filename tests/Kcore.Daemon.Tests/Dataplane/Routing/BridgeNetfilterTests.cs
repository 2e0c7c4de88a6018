using System.Net;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane.Routing;

public sealed class BridgeNetfilterTests
{
    [Fact]
    public void Only_a_host_with_a_routed_network_should_pass_bridged_frames_to_its_firewall()
    {
        LinkInfo[] devices = [new() { Index = 2, Name = "vxlan16000", Flags = LinkFlags.Up }];
        var pods = new RoutedIntent("pods", IPNetwork.Parse("10.244.0.0/16"), OutboundNat: true, HasSubnet: true, []);

        Assert.Empty(KernelReader.Advisories(devices, bridgedPasses: true, [pods]));
        string? advice = Assert.Single(KernelReader.Advisories(devices, bridgedPasses: false, [pods])).Advice;
        Assert.Contains("load the kernel module br_netfilter", advice, StringComparison.Ordinal);
        Assert.Empty(KernelReader.Advisories(devices, bridgedPasses: false, []));
        Assert.Equal(
            "bridged frames pass the host's firewall (net.bridge.bridge-nf-call-iptables is #)",
            Assert.Single(KernelReader.Advisories(devices, bridgedPasses: true, [])).Key);
    }
}
