using System.Net;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Netlink.Namespaces;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Dataplane.Hosts;

public sealed class EchoTests
{
    private static readonly byte[] Cookie = [.. Enumerable.Range(1, EchoPacket.CookieBytes).Select(i => (byte)i)];

    [Fact]
    public void A_request_is_byte_for_byte_what_RFC_792_says()
    {
        byte[] packet = new byte[EchoPacket.Bytes];
        EchoPacket.WriteRequest(packet, 0x1234, 0x0007, Cookie);

        // The checksum was computed by an independent program.
        Assert.Equal("0800A57C123400070102030405060708090A0B0C0D0E0F10", Convert.ToHexString(packet));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_an_echo_reply_with_our_secret_is_an_answer(bool hasIpHeader)
    {
        byte[] reply = Reply(hasIpHeader);
        Assert.True(EchoPacket.IsReply(reply, hasIpHeader, Cookie));

        // Every byte must match, except for the identifier and the bytes that routers change. The length must match too.
        int icmp = hasIpHeader ? 20 : 0;
        foreach (int at in (int[])[icmp, icmp + 1, icmp + 8, reply.Length - 1])
        {
            byte[] other = [.. reply];
            other[at] ^= 1;
            Assert.False(EchoPacket.IsReply(other, hasIpHeader, Cookie));
        }

        for (int length = 0; length < reply.Length; length++)
        {
            Assert.False(EchoPacket.IsReply(reply.AsSpan(0, length), hasIpHeader, Cookie));
        }

        Assert.False(EchoPacket.IsReply([.. reply, 0], hasIpHeader, Cookie));
    }

    [Fact]
    public void An_IP_header_that_claims_more_than_there_is_is_no_answer()
    {
        byte[] reply = Reply(hasIpHeader: true);
        for (int length = 0; length <= 15; length++)
        {
            reply[0] = (byte)(0x40 | length);
            Assert.Equal(length == 5, EchoPacket.IsReply(reply, hasIpHeader: true, Cookie));
        }
    }

    [Fact]
    public async Task The_loopback_host_answers()
    {
        using var socket = EchoSocket.Open(out string? refusal);
        Assert.SkipWhen(socket is null, $"no ICMP socket here: {refusal}");

        // Listens before it sends, like the prober.
        using var limit = new CancellationTokenSource(Until.Timeout);
        Task<IPAddress?> listening = socket.ReceiveAsync(limit.Token);
        Assert.True(socket.TrySend(IPAddress.Loopback));
        IPAddress? answer = await listening;
        while (answer is null)
        {
            answer = await socket.ReceiveAsync(limit.Token);
        }

        Assert.Equal(IPAddress.Loopback, answer);
    }

    /// <summary>The report of a router contains the IP header and 8 bytes of the request. Many routers add more of it.</summary>
    [Theory]
    [InlineData(11, 8)]
    [InlineData(3, EchoPacket.Bytes)]
    public void Only_the_report_about_our_own_request_names_the_first_router(byte type, int quoted)
    {
        byte[] request = new byte[EchoPacket.Bytes];
        EchoPacket.WriteRequest(request, 1, 1, Cookie);
        byte[] report = [0x45, .. new byte[19], type, .. new byte[7], 0x45, .. new byte[19], .. request.AsSpan(0, quoted)];

        Assert.True(EchoPacket.IsDropReport(report, request));
        for (int length = 0; length < 56; length++)
        {
            Assert.False(EchoPacket.IsDropReport(report.AsSpan(0, length), request));
        }

        foreach (int at in (int[])[0, 20, 28, 48, 55])
        {
            byte[] other = [.. report];
            other[at] ^= 4;
            Assert.False(EchoPacket.IsDropReport(other, request));
        }
    }

    /// <summary>The host of a VM uses its transit address for all packets to the VM. The VM knows only the address of the gateway.</summary>
    [Fact]
    public async Task The_first_router_is_known_by_the_address_from_which_it_sends()
    {
        await using KernelLab lab = new();
        string guest = lab.AddNamespace("guest"), host = lab.AddNamespace("host");
        KernelLab.Ip(guest, $"link add eth0 type veth peer name tap0 netns {host}");
        KernelLab.Ip(host, "addr add 198.19.192.7/32 dev lo");
        foreach ((string ns, string device, string address) in ((string, string, string)[])[(guest, "eth0", "10.250.0.2/24"), (host, "tap0", "10.250.0.1/24")])
        {
            KernelLab.Ip(ns, $"addr add {address} dev {device}");
            KernelLab.Ip(ns, $"link set {device} up");
            KernelLab.Ip(ns, "link set lo up");
        }

        KernelLab.Ip(host, "route replace 10.250.0.0/24 dev tap0 src 198.19.192.7");
        KernelLab.In(host, "sysctl -qw net.ipv4.ip_forward=1");
        using NetworkNamespace inside = NetworkNamespace.Open($"/run/netns/{guest}");
        Assert.Null(await inside.Run(() => FirstRouter.FindAsync(TimeProvider.System, default)));

        KernelLab.Ip(guest, "route add default via 10.250.0.1");

        Assert.Equal(IPAddress.Parse("198.19.192.7"), await inside.Run(() => FirstRouter.FindAsync(TimeProvider.System, default)));
    }

    private static byte[] Reply(bool hasIpHeader)
    {
        byte[] packet = new byte[EchoPacket.Bytes];
        EchoPacket.WriteRequest(packet, 1, 1, Cookie);
        packet[0] = 0;
        return hasIpHeader ? [0x45, .. new byte[19], .. packet] : packet;
    }
}
