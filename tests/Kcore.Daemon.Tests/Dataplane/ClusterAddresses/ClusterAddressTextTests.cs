using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;

namespace Kcore.Daemon.Tests.Dataplane.ClusterAddresses;

public sealed class ClusterAddressTextTests
{
    [Theory]
    [InlineData("192.168.40.50", "192.168.40.50")]
    [InlineData(" 192.168.40.50/24\r\n", "192.168.40.50")]
    [InlineData("OFF", null)]
    [InlineData("none", null)]
    public void An_address_is_read_as_people_type_it(string text, string? address) => Assert.Equal(address, ClusterAddress.Parse(text).Address?.ToString());

    [Theory]
    [InlineData("")]
    [InlineData("192.168.40")]
    [InlineData("192.168.040.50")]
    [InlineData("192.168.40.50/33")]
    [InlineData("192.168.40.50/24/24")]
    [InlineData("2001:db8::50")]
    [InlineData("kcore.example.org")]
    public void Anything_else_is_refused(string text) =>
        Assert.Equal(ErrorCode.InvalidArgument, Assert.Throws<RefusedException>(() => ClusterAddress.Parse(text)).Problem.Code);

    [Fact]
    public void Every_address_is_read_back_with_every_prefix_length()
    {
        var random = new Random(63);
        for (int i = 0; i < 1000; i++)
        {
            var address = new IPAddress(random.NextInt64(1L << 32));
            int length = random.Next(33);
            Assert.Equal((address, length), ClusterAddress.Parse($"{address}/{length}"));
        }
    }
}
