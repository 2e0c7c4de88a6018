using System.Net;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Netlink.Namespaces;

namespace Kcore.Daemon.Tests.Catalog.Networks;

public sealed class HostSubnetsTests
{
    [Theory]
    [InlineData("10.88.0.0/24", "10.88.0.0/24", true)]
    [InlineData("10.88.0.0/24", "10.88.0.128/25", true)]
    [InlineData("10.0.0.0/8", "10.88.0.0/24", true)]
    [InlineData("10.88.0.0/24", "10.88.1.0/24", false)]
    [InlineData("10.88.0.0/25", "10.88.0.128/25", false)]
    public void Subnets_overlap_when_one_lies_in_the_other(string a, string b, bool overlap)
    {
        Assert.Equal(overlap, HostSubnets.Overlap(IPNetwork.Parse(a), IPNetwork.Parse(b)));
        Assert.Equal(overlap, HostSubnets.Overlap(IPNetwork.Parse(b), IPNetwork.Parse(a)));
    }

    [Fact]
    public void What_the_host_has_is_read_without_loopback() => Assert.All(HostSubnets.Read(), found =>
    {
        Assert.False(IPAddress.IsLoopback(found.Address));
        Assert.True(found.Subnet.Contains(found.Address));
    });

    /// <summary>Other programs may also create a device with the name vxlan7.</summary>
    [Fact]
    public async Task Our_devices_are_left_out_by_their_mark_and_not_by_their_name()
    {
        await using KernelLab lab = new();
        string host = lab.AddNamespace("host");
        KernelLab.Ip(host, "link add lan0 group 27491 type bridge");
        KernelLab.Ip(host, "link add vxlan7 type bridge");
        foreach ((string device, string address) in ((string, string)[])[("lan0", "10.1.0.1/24"), ("vxlan7", "10.2.0.1/24")])
        {
            KernelLab.Ip(host, $"addr add {address} dev {device}");
            KernelLab.Ip(host, $"link set {device} up");
        }

        KernelLab.Ip(host, "route add 10.3.0.0/24 via 10.2.0.9");
        KernelLab.Ip(host, "route add default via 10.2.0.9");

        // A VPN in place of the default route.
        KernelLab.Ip(host, "route add 0.0.0.0/1 via 10.2.0.9");
        KernelLab.Ip(host, "route add 128.0.0.0/1 via 10.2.0.9");

        using NetworkNamespace inside = NetworkNamespace.Open($"/run/netns/{host}");
        Assert.Equal(("vxlan7", IPAddress.Parse("10.2.0.1"), IPNetwork.Parse("10.2.0.0/24")), Assert.Single(inside.Run(HostSubnets.Read)));
        Assert.Equal(["10.2.0.0/24", "10.3.0.0/24"], inside.Run(HostSubnets.Routes).Select(r => r.ToString()).Order(StringComparer.Ordinal));
    }
}
