using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Nics.Learning;

public sealed class AddressFramesKernelTests
{
    private static readonly PhysicalAddress _mac = PhysicalAddress.Parse("525400000001"), _other = PhysicalAddress.Parse("525400000002");

    [Theory]
    [InlineData("10.0.0.5", "10.0.0.6", "/24", 0)]
    [InlineData("10.0.0.5", "10.0.0.6", "/24", 1)]
    [InlineData("fd00::5", "fd00::6", "/64 nodad", 0)]
    public async Task Linux_answers_each_question_and_the_filter_passes_only_news(string known, string news, string prefix, int question)
    {
        await using KernelLab lab = new();
        string host = lab.AddNamespace("host"), guest = lab.AddNamespace("guest");
        KernelLab.Ip(host, $"link add port up type veth peer eth0 address 52:54:00:00:00:01 netns {guest}");
        TestKit.Lan.Netns.Sysctl(guest, "net/ipv6/conf/eth0/disable_ipv6", "0");
        TestKit.Lan.Netns.Sysctl(guest, "net/ipv6/conf/eth0/dad_transmits", "0");
        KernelLab.Ip(guest, "link set eth0 up");
        KernelLab.Ip(guest, "route add default dev eth0");
        KernelLab.Ip(guest, $"addr add {known}{prefix} dev eth0");
        KernelLab.Ip(guest, $"addr add {news}{prefix} dev eth0");
        using PortListener port = Open(host, "port"), inside = Open(guest, "eth0");

        Task<ImmutableArray<byte[]>?> received = port.ReceiveAsync(TimeSpan.Zero, TimeProvider.System);
        await Until.SeenAsync("the guest answers", () =>
        {
            inside.Send(ArpFrame.Tagged(ArpFrame.Gratuitous(_mac, IPAddress.Parse("10.0.0.7")), 20));
            inside.Send(ArpFrame.Gratuitous(_other, IPAddress.Parse("10.0.0.8")));
            port.Send(AddressFrames.Questions(_other, _mac, IPAddress.Parse(known))[question]);
            port.Send(AddressFrames.Questions(_other, _mac, IPAddress.Parse(news))[question]);
            return Task.FromResult(received.IsCompleted ? null : "no frame");
        });

        AddressClaim? claim = Assert.Single((await received)!.Value.Select(frame => AddressFrames.Read(frame)).Distinct());
        Assert.Equal(new AddressClaim(IPAddress.Parse(news), IsInUse: true), claim);
    }

    private static PortListener Open(string netns, string device)
    {
        using NetworkNamespace ns = NetworkNamespace.Named(netns);
        using RouteSocket route = RouteSocket.Open(ns);
        int index = route.FindLink(device)!.Index;
        var filter = FrameFilter.Addresses(_mac, IPAddress.Parse("10.0.0.5"), IPAddress.Parse("fd00::5"));
        return ns.Run(() => PortListener.Open(index, filter));
    }
}
