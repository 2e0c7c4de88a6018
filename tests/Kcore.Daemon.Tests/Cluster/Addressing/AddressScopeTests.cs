using System.Net;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Tests.Cluster.Addressing;

public sealed class AddressScopeTests
{
    [Theory]
    [InlineData("8.8.8.8")]
    [InlineData("172.32.0.1")]
    [InlineData("100.128.0.1")]
    [InlineData("192.0.2.10")]
    [InlineData("198.51.100.10")]
    [InlineData("203.0.113.10")]
    [InlineData("::ffff:203.0.113.10")]
    [InlineData("2001:db8::1")]
    public void Addresses_of_the_internet_and_for_documentation_are_public(string address) =>
        Assert.True(AddressScope.IsPublic(IPAddress.Parse(address)));

    [Theory]
    [InlineData("10.255.255.254")]
    [InlineData("172.31.0.1")]
    [InlineData("192.168.1.10")]
    [InlineData("100.101.1.1")]
    [InlineData("169.254.0.1")]
    [InlineData("198.19.0.1")]
    [InlineData("127.0.0.1")]
    [InlineData("::ffff:10.0.0.1")]
    [InlineData("fd00::1")]
    [InlineData("fe80::1")]
    public void Addresses_that_the_internet_does_not_route_are_private(string address) =>
        Assert.False(AddressScope.IsPublic(IPAddress.Parse(address)));
}
