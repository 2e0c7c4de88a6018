using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;
using Kcore.Netlink.Conntrack;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>A UDP client that keeps sending from one port, while a published port changes.</summary>
public sealed class UdpForwardTests
{
    private const int Port = 514;

    [Theory]
    [InlineData("client host host client", null, "a", false, true)]
    [InlineData("client host a client", "a", "a", false, false)]
    [InlineData("client host a client", "a", "b", false, true)]
    [InlineData("client host a client", "a", null, false, true)]
    [InlineData("client host a client", "a", "a", true, true)]
    [InlineData("client host a router", "a", "a", true, false)]
    [InlineData("client host b client", "a", null, false, false)]
    [InlineData("client router a client", "a", "b", false, false)]
    [InlineData("a client client host", "a", "b", false, true)]
    [InlineData("a client client host", "a", "a", false, false)]
    [InlineData("a client client host", "a", "a", true, true)]
    [InlineData("b client client host", null, "a", false, false)]
    [InlineData("host client client host", null, "a", false, true)]
    public void Only_flows_that_the_new_rules_would_treat_differently_are_stale(string flow, string? old, string? guest, bool isFar, bool isStale)
    {
        IPEndPoint[] ends = [.. flow.Split(' ').Select(name => End(name)!)];
        Assert.Equal(isStale, new UdpForward(End("host")!, End(old), End(guest), isFar).IsStale(new UdpFlow(ends[0], ends[1], ends[2], ends[3])));

        static IPEndPoint? End(string? name) => name is null ? null : new IPEndPoint(new IPAddress([10, 0, 0, (byte)name[0]]), Port);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_steady_client_gets_what_a_new_one_gets(bool isIpv6)
    {
        await using KernelLab lab = new();
        LabNode here = lab.AddNode(1), there = lab.AddNode(2);
        KernelLab.Ip(lab.Underlay, "addr add 192.0.2.100/24 dev br0");
        foreach ((string ns, string device, int number) in (ReadOnlySpan<(string, string, int)>)[(here.Namespace, "eth0", 1), (lab.Underlay, "br0", 100)])
        {
            KernelLab.In(ns, $"sysctl -qw net.ipv6.conf.{device}.disable_ipv6=0");
            KernelLab.Ip(ns, $"addr add 2001:db8::{number}/64 dev {device} nodad");
        }

        IPEndPoint external = new(isIpv6 ? IPAddress.Parse("2001:db8::1") : Intents.Vtep(1), Port);
        string[] guests = [lab.AddNamespace("a"), lab.AddNamespace("b"), lab.AddNamespace("moved")];
        Array.ForEach(guests, ns => KernelLab.In(ns, "sysctl -qw net.ipv6.conf.default.disable_ipv6=0 net.ipv6.conf.default.accept_dad=0"));
        using LabGuest outside = new(lab.Underlay), a = new(guests[0]), b = new(guests[1]), moved = new(guests[2]), host = new(here.Namespace);
        Socket client = outside.Open(ProtocolType.Udp, external.AddressFamily);
        Socket[] servers = [.. ((LabGuest[])[a, b, moved, host]).Select(Listen)];
        await client.ConnectAsync(external);
        LocalNicIntent[] nics = [Nic("a", 1, guests[0]), Nic("b", 2, guests[1])];
        here.Start();
        there.Start();

        await PublishAsync(null, nics, []);
        await AnswersAsync(server: 3);
        ForkLock.Hold(servers[3].Dispose);
        await PublishAsync(1, nics, []);
        await AnswersAsync(server: 0);
        await PublishAsync(2, nics, []);
        await AnswersAsync(server: 1);

        // The guest is created again, and the client sends meanwhile.
        await PublishAsync(null, [nics[0]], []);
        await client.SendAsync(new byte[1]);
        await PublishAsync(2, nics, []);
        await AnswersAsync(server: 1);

        await there.ConvergeAsync(Intent(there, 1, [Nic("b", 2, guests[2])], [], []));
        await PublishAsync(2, [nics[0]], [Intents.Remote("b", 2, 2)]);
        await AnswersAsync(server: 2);

        await PublishAsync(null, [nics[0]], [Intents.Remote("b", 2, 2)]);
        servers[3] = Listen(host);
        await AnswersAsync(server: 3);

        Socket Listen(LabGuest guest)
        {
            Socket socket = guest.Open(ProtocolType.Udp, external.AddressFamily);
            socket.Bind(new IPEndPoint(isIpv6 ? IPAddress.IPv6Any : IPAddress.Any, Port));
            return socket;
        }

        Task PublishAsync(int? guest, LocalNicIntent[] local, RemoteNicTable remote) => here.ConvergeAsync(Intent(
            here, 2, [.. local], remote, guest is { } number ? [new PublishedPort(external.Address, TransportProtocol.Udp, Port, Target(number), Port)] : []));

        IPAddress Target(int guest) => isIpv6 ? Ipv6.AddressOf(Ipv6PlanTests.Prefix, Intents.Guest(guest)) : Intents.Guest(guest);

        // Sends until the answer of this server arrives.
        Task AnswersAsync(byte server) => KernelLab.UntilAsync(
            () =>
            {
                byte[] buffer = new byte[1];
                EndPoint sender = external;
                client.Send(buffer, SocketFlags.None, out _);
                if (servers[server].Poll(TimeSpan.FromMilliseconds(50), SelectMode.SelectRead))
                {
                    servers[server].ReceiveFrom(buffer, ref sender);
                    servers[server].SendTo([server], sender);
                }

                return client.Poll(TimeSpan.FromMilliseconds(50), SelectMode.SelectRead)
                    && client.Receive(buffer, SocketFlags.None, out _) == 1 && buffer[0] == server;
            },
            $"an answer of server {server}");
    }

    private static LocalNicIntent Nic(string name, int host, string ns) => Intents.Netns(name, host, $"/run/netns/{ns}") with { Device = $"kv-{name}" };

    private static DataplaneIntent Intent(
        LabNode node, int peer, ImmutableArray<LocalNicIntent> nics, RemoteNicTable remote, ImmutableArray<PublishedPort> ports)
    {
        OverlayIntent overlay = LabNode.Overlay([.. nics]) with { Peers = [LabNode.Peer(peer)], RemoteNics = remote, Published = ports };
        TransitPeer other = new($"node-{peer}", new NodeId((UInt128)peer), Intents.Router(peer), Intents.Vtep(peer), null);
        return new DataplaneIntent(node.Self, [Ipv6PlanTests.WithIpv6(overlay)], [Intents.Vtep(1), Intents.Vtep(2)])
        {
            Transit = new TransitIntent(Intents.Router(node.Number), [other]) { HasIpv6 = true },
        };
    }
}
