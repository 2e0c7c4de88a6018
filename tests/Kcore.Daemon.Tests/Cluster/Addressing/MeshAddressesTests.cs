using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Cluster.Addressing;

public sealed class MeshAddressesTests
{
    [Fact]
    public void A_node_has_the_same_number_in_each_range() =>
        Assert.Equal(IPAddress.Parse("198.18.1.2"), MeshAddresses.In(MeshAddresses.DefaultRange, IPAddress.Parse("100.127.193.2")));

    [Theory]
    [InlineData("198.18.0.1", "198.18.0.2", "240.0.64.2")]
    [InlineData("198.18.0.2", "198.18.0.1", "240.0.128.1")]
    [InlineData("198.18.1.0", "198.18.63.254", "240.64.63.254")]
    [InlineData("198.18.63.254", "198.18.0.1", "255.255.128.1")]
    public void A_relayed_address_names_the_relay_and_the_node(string relay, string node, string expected)
    {
        IPAddress via = MeshAddresses.Via(IPAddress.Parse(relay), IPAddress.Parse(node));

        Assert.Equal(expected, via.ToString());
        Assert.Equal(relay, MeshAddresses.RelayOf(via)?.ToString());
        Assert.Equal(node, MeshAddresses.In(MeshAddresses.DefaultRange, via).ToString());
        Assert.True(MeshAddresses.RangeOfRelay(IPAddress.Parse(relay)).Contains(via));
    }

    [Theory]
    [InlineData("198.18.0.1")]
    [InlineData("239.255.255.255")]
    [InlineData("fd00::1")]
    public void Other_addresses_have_no_relay(string address) => Assert.Null(MeshAddresses.RelayOf(IPAddress.Parse(address)));

    [Theory]
    [InlineData("198.18.63.255", false)]
    [InlineData("198.18.64.0", true)]
    [InlineData("198.18.127.254", true)]
    [InlineData("10.1.128.1", false)]
    [InlineData("10.1.192.1", true)]
    [InlineData("fd00::ffff", false)]
    public void The_upper_half_of_the_range_is_temporary(string address, bool isTemporary) =>
        Assert.Equal(isTemporary, MeshAddresses.IsTemporary(IPAddress.Parse(address)));

    [Fact]
    public void Each_node_joins_with_a_temporary_address_that_is_not_the_broadcast_address()
    {
        IEnumerable<UInt128> ids = Enumerable.Range(0, 1 << 14).Select(i => (UInt128)i).Append(UInt128.MaxValue);
        IPAddress[] addresses = [.. ids.Select(id => MeshAddresses.TemporaryOf(new NodeId(id)))];

        Assert.All(addresses, address => Assert.True(MeshAddresses.IsTemporary(address)));
        Assert.DoesNotContain(IPAddress.Parse("198.18.127.255"), addresses);
    }
}
