using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Tests.Catalog.Validation;

public sealed class RoutedRequestTests
{
    private static readonly CreateNetworkRequest Good = new() { Name = "pods", Type = "routed", PodCidr = "10.244.0.0/16" };

    [Fact]
    public void Each_node_gets_a_slash_24_by_default()
    {
        NetworkSpec spec = RoutedRequest.Check("pods", Good);

        Assert.True(spec.IsRouted);
        Assert.Equal(24, spec.NodePrefix);
        Assert.Equal("10.244.0.0/16", spec.Subnet.ToString());
    }

    [Fact]
    public void Encryption_is_refused_with_its_consequence() => Assert.Contains(
        "clear text",
        Assert.Throws<RefusedException>(() => RoutedRequest.Check("pods", Good with { Encryption = "wireguard" })).Message,
        StringComparison.Ordinal);

    [Fact]
    public void A_small_range_has_at_least_two_subnets() => Assert.Equal(27, RoutedRequest.Check("pods", Good with { PodCidr = " 10.244.0.0/26 " }).NodePrefix);

    [Fact]
    public void The_specification_gives_the_same_request_again()
    {
        NetworkSpec spec = RoutedRequest.Check("pods", Good with { NodePrefix = 26, NoOutboundNat = true });

        Assert.Equal(spec, RoutedRequest.Check("pods", NetworkRequest.Of("pods", spec, targetNode: null)));
    }

    [Theory]
    [InlineData(null, "::")]
    [InlineData("2001:db8:5:1::/64", "2001:db8:5:1::")]
    public void A_network_can_have_IPv6_as_well(string? prefix, string stored)
    {
        NetworkSpec spec = RoutedRequest.Check("pods", Good with { Ipv6 = true, Ipv6Prefix = prefix });

        Assert.Equal(stored, spec.Prefix6!.ToString());
        Assert.Equal(spec, RoutedRequest.Check("pods", NetworkRequest.Of("pods", spec, targetNode: null)));
        RefusedException refused = Assert.Throws<RefusedException>(() => RoutedRequest.Check("pods", Good with { Ipv6Prefix = "2001:db8::/56" }));
        Assert.Contains("--pod-cidr 10.244.0.0/16", refused.Problem.Next, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, null, "10.244.0.0/16")]
    [InlineData("10.244.0.0", null, "10.244.0.0/16")]
    [InlineData("fd00::/48", null, "IPv4")]
    [InlineData("10.244.0.0/16", 16, "/16")]
    [InlineData("10.244.0.0/16", 31, "/31")]
    [InlineData("10.0.0.0/8", 24, "/8")]
    [InlineData("10.0.0.0/7", 16, "/7")]
    public void A_range_that_cannot_be_divided_is_refused_with_a_command(string? range, int? prefix, string named)
    {
        RefusedException refused = Assert.Throws<RefusedException>(() => RoutedRequest.Check("pods", Good with { PodCidr = range, NodePrefix = prefix }));

        Assert.Contains(named, refused.Message, StringComparison.Ordinal);
        Assert.StartsWith("kctl create network pods --type routed", refused.Problem.Next, StringComparison.Ordinal);
    }

    [Fact]
    public void Settings_of_other_types_are_refused() =>
        Assert.Contains("gateway-ip", Assert.Throws<RefusedException>(() => RoutedRequest.Check("pods", Good with { GatewayIp = "10.244.0.1" })).Message, StringComparison.Ordinal);
}
