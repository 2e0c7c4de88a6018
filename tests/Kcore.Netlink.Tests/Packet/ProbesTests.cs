using System.Net;
using Kcore.Netlink.Packet;

namespace Kcore.Netlink.Tests.Packet;

public sealed class ProbesTests
{
    private static readonly IPAddress Source = IPAddress.Parse("10.0.0.1"), Target = IPAddress.Parse("10.0.0.2");

    [Fact]
    public void A_trace_recognises_its_own_probes_and_no_others()
    {
        Random random = new(1);
        for (int round = 0; round < 500; round++)
        {
            int length = random.Next(2) == 0 ? 4 : 16, mtu = random.Next(1280, 9001);
            (IPAddress source, IPAddress target) = (Address(length), Address(length));
            Probes probes = new((uint)random.Next());
            ProbeKind kind = random.GetItems(Enum.GetValues<ProbeKind>(), 1)[0];

            byte[] packet = probes.Build(kind, source, target, random.Next(1, 20_000), mtu);

            Assert.Equal(new ProbeEcho(kind, ProbeSignal.Request, source, target), probes.Read(packet));
            Assert.Null(new Probes(probes.Id + 7).Read(packet));
            Assert.Equal(kind == ProbeKind.LargePing, packet.Length == mtu);
        }

        IPAddress Address(int length) => new([.. Enumerable.Range(0, length).Select(_ => (byte)random.Next(256))]);
    }

    [Theory]
    [InlineData(ProbeKind.Udp, 3, ProbeSignal.Closed)]
    [InlineData(ProbeKind.Tcp, 3, ProbeSignal.Rejected)]
    [InlineData(ProbeKind.Tcp, 13, ProbeSignal.Rejected)]
    [InlineData(ProbeKind.Ping, 1, ProbeSignal.Unreachable)]
    [InlineData(ProbeKind.LargePing, 4, ProbeSignal.TooBig)]
    public void An_error_needs_only_the_first_eight_bytes_of_the_probe(ProbeKind kind, byte code, ProbeSignal expected)
    {
        Probes probes = new(0x1234_5678);
        byte[] quoted = probes.Build(kind, Source, Target, 53, 1500)[..28];
        byte[] error = new IpPacket(Target, Source, IpPacket.Icmp, [3, code, .. new byte[6], .. quoted]).Write(checksumAt: 2);

        Assert.Equal(new ProbeEcho(kind, expected, Target, Source), probes.Read(error));
    }
}
