using System.Collections.Immutable;
using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Netlink;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Makaretu.Dns;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Cluster.Discovery;

/// <summary>Uses real sockets in network namespaces of the test. The only card in each of them is one end of a veth pair.</summary>
public sealed class MdnsDiscoveryTests
{
    private static readonly Announcement NodeA = DnsCodecTests.Node;
    private static readonly Announcement NodeB = NodeA with { NodeUid = 0xCD, ClusterId = null, GossipPort = 8946, RaftPort = 8947 };

    [Fact]
    public async Task The_interfaces_are_listed_while_others_come_and_go()
    {
        using Namespaces namespaces = Namespaces.MakeOrSkip();
        NamespacedNetwork network = namespaces.NetworkOf(namespaces.A);
        string batch = Path.GetTempFileName();
        try
        {
            // A device may change between two requests about it.
            await File.WriteAllLinesAsync(batch, Enumerable.Range(0, 12).SelectMany(_ => Enumerable.Range(0, 10).SelectMany(i => new[]
            {
                $"link add d{i} type bridge", $"addr add 10.78.{i}.1/24 dev d{i}", $"link set d{i} up", $"link del d{i}",
            })));
            Task<string> churn = Command.OutputAsync("ip", "-n", namespaces.A, "-batch", batch);
            int scans = 0;
            while (!churn.IsCompleted)
            {
                try
                {
                    Assert.Contains(network.Scan(), i => i.Name == "eth0" && i.Subnets is [{ PrefixLength: 24 }]);
                    scans++;
                }
                catch (NetlinkException e) when (e.Errno == Errno.EAGAIN)
                {
                    // Discovery keeps its previous list.
                }
            }

            await churn;
            Assert.True(scans > 10, $"{scans} scans");
        }
        finally
        {
            File.Delete(batch);
        }
    }

    [Fact]
    public async Task Two_hosts_find_each_other_without_a_default_route()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        await using var a = new Running(hosts.NetworkOf(hosts.A), NodeA);
        await using var b = new Running(hosts.NetworkOf(hosts.B), NodeB);

        DiscoveredPeer seenByA = await a.NextAsync(peer => peer.Node == NodeB, Until.Timeout);
        DiscoveredPeer seenByB = await b.NextAsync(peer => peer.Node == NodeA, Until.Timeout);
        Assert.Equal([IPAddress.Parse("10.77.0.2")], seenByA.Addresses.ToArray());
        Assert.Equal([IPAddress.Parse("10.77.0.1")], seenByB.Addresses.ToArray());
        Assert.Equal("eth0", seenByA.Interface);

        Announcement founded = NodeB with { ClusterId = 5, ClusterEpoch = 1 };
        b.Discovery.Announce(founded);
        await a.NextAsync(peer => peer.Node == founded, Until.Timeout);
        await b.StopAsync();
        await a.NextAsync(peer => peer.IsGoodbye && peer.Node == founded, Until.Timeout);
    }

    [Fact]
    public async Task A_late_host_is_found_soon()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        await using var a = new Running(hosts.NetworkOf(hosts.A), NodeA);
        await Task.Delay(TimeSpan.FromSeconds(3));
        await using var b = new Running(hosts.NetworkOf(hosts.B), NodeB);

        await a.NextAsync(peer => peer.Node == NodeB, Until.Timeout);
        await b.NextAsync(peer => peer.Node == NodeA, Until.Timeout);
    }

    [Fact]
    public async Task Two_daemons_of_one_host_see_each_other()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        await using var a = new Running(hosts.NetworkOf(hosts.A), NodeA);
        await using var b = new Running(hosts.NetworkOf(hosts.A), NodeB);

        await a.NextAsync(peer => peer.Node == NodeB, Until.Timeout);
        await b.NextAsync(peer => peer.Node == NodeA, Until.Timeout);
    }

    [Fact]
    public async Task A_host_whose_address_changed_is_seen_at_the_new_one()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        await using var a = new Running(hosts.NetworkOf(hosts.A), NodeA);
        await using var b = new Running(hosts.NetworkOf(hosts.B), NodeB);
        await a.NextAsync(peer => peer.Node == NodeB, Until.Timeout);

        Namespaces.Ip($"-n {hosts.B} addr flush dev eth0");
        Namespaces.Ip($"-n {hosts.B} addr add 10.88.0.9/24 dev eth0");
        await a.NextAsync(
            peer => peer.Node == NodeB && peer.Addresses.SequenceEqual([IPAddress.Parse("10.88.0.9")]),
            MdnsDiscovery.ScanInterval + Until.Timeout);
    }

    [Fact]
    public async Task Port_5353_is_shared_with_a_responder_bound_to_every_address()
    {
        // Opens the socket like avahi: SO_REUSEADDR and SO_REUSEPORT, bound to every address, and a member of the group.
        using Namespaces hosts = Namespaces.MakeOrSkip();
        using Socket avahi = hosts.NetworkOf(hosts.A).Within(() =>
        {
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.SetRawSocketOption(1, 2, [1, 0, 0, 0]);
            socket.SetRawSocketOption(1, 15, [1, 0, 0, 0]);
            socket.Bind(new IPEndPoint(IPAddress.Any, 5353));
            socket.SetSocketOption(
                SocketOptionLevel.IP,
                SocketOptionName.AddMembership,
                new MulticastOption(IPAddress.Parse("224.0.0.251"), IPAddress.Parse("10.77.0.1")));
            return socket;
        });
        await using var a = new Running(hosts.NetworkOf(hosts.A), NodeA);
        await using var b = new Running(hosts.NetworkOf(hosts.B), NodeB);
        await a.NextAsync(peer => peer.Node == NodeB, Until.Timeout);

        using var limit = new CancellationTokenSource(Until.Timeout);
        var heard = new HashSet<UInt128>();
        byte[] buffer = new byte[9_000];
        while (heard.Count < 2)
        {
            SocketReceiveFromResult packet = await avahi.ReceiveFromAsync(buffer, new IPEndPoint(IPAddress.Any, 0), limit.Token);
            Assert.True(DnsReader.TryRead(buffer.AsSpan(0, packet.ReceivedBytes), out DnsMessage message));
            heard.UnionWith(KcoreService.ReadPeers(message, IPAddress.Any, "eth0").Select(peer => peer.Node.NodeUid));
        }

        Assert.Equal([NodeA.NodeUid, NodeB.NodeUid], heard.Order());
    }

    [Fact]
    public async Task An_independent_implementation_finds_a_node_and_is_found_by_it()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        // Makaretu joins the group without naming an interface, so the kernel selects the interface by its routes.
        Namespaces.Ip($"-n {hosts.B} route add default via 10.77.0.1");
        var profile = new ServiceProfile($"{NodeB.NodeUid:x32}", "_kcore._udp", NodeB.GossipPort, [IPAddress.Parse("10.77.0.2")]);
        foreach ((string key, string value) in (ReadOnlySpan<(string, string)>)
            [("v", "1"), ("n", $"{NodeB.NodeUid:x32}"), ("f", NodeB.KeyFingerprint), ("c", ""), ("e", "3"), ("g", "1"), ("r", "8947")])
        {
            profile.AddProperty(key, value);
        }

        var found = new TaskCompletionSource<Message>(TaskCreationOptions.RunContinuationsAsynchronously);
        // A socket belongs to the network namespace of the thread that creates it. Makaretu creates all of its sockets here.
        using MulticastService service = hosts.NetworkOf(hosts.B).Within(() => new MulticastService { UseIpv6 = false });
        using var discovery = new ServiceDiscovery(service);
        discovery.Advertise(profile);
        discovery.ServiceInstanceDiscovered += (_, e) =>
        {
            if (e.ServiceInstanceName == $"{NodeA.NodeUid:x32}._kcore._udp.local")
            {
                found.TrySetResult(e.Message);
            }
        };
        hosts.NetworkOf(hosts.B).Within(() =>
        {
            service.Start();
            return true;
        });
        await using var node = new Running(hosts.NetworkOf(hosts.A), NodeA);
        discovery.QueryServiceInstances("_kcore._udp");

        DiscoveredPeer peer = await node.NextAsync(peer => peer.Node == NodeB, Until.Timeout);
        Assert.Equal([IPAddress.Parse("10.77.0.2")], peer.Addresses.ToArray());
        Message answer = await found.Task.WaitAsync(Until.Timeout);
        ResourceRecord[] records = [.. answer.Answers, .. answer.AdditionalRecords];
        SRVRecord place = Assert.Single(records.OfType<SRVRecord>());
        Assert.Equal(NodeA.GossipPort, place.Port);
        Assert.Contains($"r={NodeA.RaftPort}", Assert.Single(records.OfType<TXTRecord>()).Strings);
        ARecord address = Assert.Single(records.OfType<ARecord>());
        Assert.Equal((place.Target, IPAddress.Parse("10.77.0.1")), (address.Name, address.Address));
    }

    [Fact]
    public void The_address_to_advertise_is_read_from_the_kernel()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        Namespaces.Ip($"-n {hosts.A} link add kbr-red type bridge");
        Namespaces.Ip($"-n {hosts.A} addr add 10.99.0.1/24 dev kbr-red");
        Namespaces.Ip($"-n {hosts.A} link set kbr-red up");
        Namespaces.Ip($"-n {hosts.A} route add default via 10.77.0.2 dev eth0 metric 50");

        ImmutableArray<HostInterface> read = hosts.NetworkOf(hosts.A).Within(HostInterfaceReader.Read);
        Assert.Equal(50u, Assert.Single(read, i => i.Name == "eth0").DefaultRouteMetric);
        Assert.Equal(
            new AdvertisedAddress.Chosen(IPAddress.Parse("10.77.0.1"), "eth0", "the default route goes through eth0"),
            AdvertisedAddress.Choose(read, advertise: null));
    }

    [Fact]
    public void Only_the_card_is_used_and_it_is_up()
    {
        using Namespaces hosts = Namespaces.MakeOrSkip();
        Namespaces.Ip($"-n {hosts.A} link add kbr-red type bridge");
        Namespaces.Ip($"-n {hosts.A} addr add 10.99.0.1/24 dev kbr-red");
        Namespaces.Ip($"-n {hosts.A} link set kbr-red up");

        MdnsInterface only = Assert.Single(hosts.NetworkOf(hosts.A).Scan());
        Assert.Equal("eth0", only.Name);
        Assert.Equal([new MdnsSubnet(IPAddress.Parse("10.77.0.1"), 24)], only.Subnets.ToArray());
    }

    private sealed class Running : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _run;

        public Running(IMdnsNetwork network, Announcement announcement)
        {
            Discovery = new MdnsDiscovery(
                network, TimeProvider.System, new Random((int)announcement.NodeUid), NullLogger<MdnsDiscovery>.Instance);
            Discovery.Announce(announcement);
            _run = Discovery.RunAsync(_stop.Token);
        }

        public MdnsDiscovery Discovery { get; }

        public async Task<DiscoveredPeer> NextAsync(Predicate<DiscoveredPeer> wanted, TimeSpan within)
        {
            using var limit = new CancellationTokenSource(within);
            await foreach (DiscoveredPeer peer in Discovery.Sightings.ReadAllAsync(limit.Token))
            {
                if (wanted(peer))
                {
                    return peer;
                }
            }

            throw new InvalidOperationException("Discovery ended.");
        }

        public async Task StopAsync()
        {
            await _stop.CancelAsync();
            await _run;
        }

        public async ValueTask DisposeAsync()
        {
            await StopAsync();
            _stop.Dispose();
        }
    }

    /// <summary>Two namespaces joined by a veth pair whose ends are both called eth0.</summary>
    private sealed class Namespaces : IDisposable
    {
        private readonly string _id = Guid.NewGuid().ToString("N")[..6];

        public string A => $"kmdns-{_id}-a";

        public string B => $"kmdns-{_id}-b";

        public static Namespaces MakeOrSkip()
        {
            Assert.SkipUnless(Environment.IsPrivilegedProcess, "creating network namespaces needs root");
            var made = new Namespaces();
            try
            {
                Ip($"netns add {made.A}");
                Ip($"netns add {made.B}");
                Ip($"-n {made.A} link add eth0 type veth peer name eth0 netns {made.B}");
                Ip($"-n {made.A} addr add 10.77.0.1/24 dev eth0");
                Ip($"-n {made.B} addr add 10.77.0.2/24 dev eth0");
                Ip($"-n {made.A} link set eth0 up");
                Ip($"-n {made.B} link set eth0 up");

                // The kernel can report a link as running up to one second after its other end is up (linkwatch). Discovery ignores the link until then.
                foreach (string host in (string[])[made.A, made.B])
                {
                    Assert.True(SpinWait.SpinUntil(() => made.NetworkOf(host).Scan().Any(), Until.Timeout), $"the card of {host} has no link");
                }

                return made;
            }
            catch
            {
                made.Dispose();
                throw;
            }
        }

        public NamespacedNetwork NetworkOf(string name) => new NamespacedNetwork(name);

        public static void Ip(string arguments) => Command.Output("ip", arguments.Split(' '));

        public void Dispose()
        {
            foreach (string name in new[] { A, B })
            {
                if (File.Exists($"/run/netns/{name}"))
                {
                    Ip($"netns del {name}");
                }
            }
        }
    }

    /// <summary>The real network of another namespace. Each call enters the namespace on the calling thread and leaves it again.</summary>
    private sealed class NamespacedNetwork(string name) : IMdnsNetwork
    {
        private const int CloneNewNet = 0x40000000;

        private readonly LinuxMdnsNetwork _inner = new();

        public ImmutableArray<MdnsInterface> Scan() => Within(_inner.Scan);

        public IMdnsSocket Open(MdnsInterface on) => Within(() => _inner.Open(on));

        public T Within<T>(Func<T> act)
        {
            using SafeFileHandle home = File.OpenHandle("/proc/thread-self/ns/net");
            using SafeFileHandle there = File.OpenHandle($"/run/netns/{name}");
            Enter(there);
            try
            {
                return act();
            }
            finally
            {
                Enter(home);
            }
        }

        private static void Enter(SafeFileHandle ns)
        {
            if (SetNamespace(ns, CloneNewNet) != 0)
            {
                throw new Win32Exception(Marshal.GetLastPInvokeError());
            }
        }

        [DllImport("libc", EntryPoint = "setns", SetLastError = true)]
        [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
        private static extern int SetNamespace(SafeFileHandle ns, int kind);
    }
}
