using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Traces;

namespace Kcore.Daemon.Tests.Operations.Traces;

public sealed class TraceRequestTests
{
    [Theory]
    [InlineData(" db ", "db ping")]
    [InlineData("db:5432", "db port 5432/tcp")]
    [InlineData("node/a: 53 /UDP", "node/a port 53/udp")]
    [InlineData("10.0.0.2/24", "10.0.0.2 ping")]
    [InlineData("2001:db8::5", "2001:db8::5 ping")]
    [InlineData("[2001:db8::5]:80/tcp", "2001:db8::5 port 80/tcp")]
    [InlineData("https://192.0.2.1/shop", "192.0.2.1 port 443/tcp")]
    [InlineData("ssh://[2001:db8::5]", "2001:db8::5 port 22/tcp")]
    [InlineData("udp://192.0.2.1:53", "192.0.2.1 port 53/udp")]
    public void A_target_is_read_as_people_type_it(string given, string expected)
    {
        TraceRequest request = TraceRequest.Parse("web", given, ipv6: false);

        Assert.Equal(expected, $"{request.To.Address?.ToString() ?? request.To.Text} {request.Port}");
    }

    [Theory]
    [InlineData("web", "")]
    [InlineData("web:80", "db")]
    [InlineData("web", "db:0")]
    [InlineData("web", "db:65536")]
    [InlineData("web", "db:http")]
    [InlineData("web", "db:80/sctp")]
    [InlineData("web", "10.0.0.256")]
    [InlineData("web", "127.0.0.1")]
    [InlineData("web", "224.0.0.1")]
    [InlineData("fe80::1", "db")]
    [InlineData("10.0.0.1", "2001:db8::5")]
    public void Other_input_is_refused(string from, string to) =>
        Assert.Equal(ErrorCode.InvalidArgument, Assert.Throws<RefusedException>(() => TraceRequest.Parse(from, to, false)).Problem.Code);

    [Fact]
    public void Every_endpoint_is_read_back()
    {
        Random random = new(1);
        for (int round = 0; round < 500; round++)
        {
            byte[] rest = new byte[random.Next(2) == 0 ? 3 : 15];
            random.NextBytes(rest);
            IPEndPoint given = new(new IPAddress([(byte)random.Next(1, 127), .. rest]), random.Next(1, 65_536));

            TraceRequest request = TraceRequest.Parse("web", given.ToString(), ipv6: false);

            Assert.Equal((given, rest.Length > 3), (new IPEndPoint(request.To.Address!, request.Port.Number), request.IsIpv6));
        }
    }
}
