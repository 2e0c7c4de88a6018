using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Networks whose guests have an IPv6 address in addition.</summary>
public sealed class Ipv6Tests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Secret = "six-secret";

    [Fact]
    public async Task Guests_on_all_hosts_reach_each_other_by_IPv6_from_their_own_addresses_and_the_encrypted_ones_never_in_clear()
    {
        await ReadyAsync();
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        Dictionary<LanNode, HostSnapshot> before = [];
        foreach (LanNode node in Lan.Nodes)
        {
            before[node] = await HostSnapshot.TakeAsync(node);
        }

        List<Guest> secret = [];
        try
        {
            await using TestNetwork open = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "six-open", Three.NextSubnet());
            Guest web = await open.AttachAsync(A, "six-web"), db = await open.AttachAsync(B, "six-db"), app = await open.AttachAsync(C, "six-app");
            Assert.Null(web.Nic.Ipv6Address);

            // The network gets IPv6 while its guests run, and they have their addresses at once.
            (await C.KctlAsync("set", "network", "six-open", "--ipv6")).OrThrow();
            (await A.KctlAsync("create", "network", Secret, "--gateway-ip", Three.NextSubnet() + ".1", "--type", "vxlan", "--encryption", "wireguard", "--ipv6", "--wait", "--timeout", "30s")).OrThrow();
            secret.AddRange([await Lan.AttachAsync(C, Secret, "six-s1"), await Lan.AttachAsync(A, Secret, "six-s2")]);
            string webAddress = await AddressAsync(A, web), dbAddress = await AddressAsync(B, db), s1 = await AddressAsync(C, secret[0]);
            Guest[] all = [web, db, app];
            await Task.WhenAll(
                from guest in all
                from other in all
                where guest != other
                select ReachesAsync($"{guest.Name} reaches {other.Name} by its name", guest.Namespace, $"{other.Name}.six-open.kcore.internal"));
            await ReachesAsync("a host reaches a guest on another host", C.Namespace, webAddress);

            await using (CanaryWatch watch = CanaryWatch.Start(Lan, Lan.Nodes))
            {
                await ReachesAsync("guests of the encrypted network reach each other", secret[1].Namespace, s1, "-p", CanaryWatch.Canary);
                await ReachesAsync("a guest of another network reaches them", db.Namespace, s1, "-p", CanaryWatch.Canary);
                await ReachesAsync("they reach a guest of another network", secret[0].Namespace, dbAddress, "-p", CanaryWatch.Canary);
                await ReachesAsync("a host reaches them", B.Namespace, s1, "-p", CanaryWatch.Canary);
                CanaryReport seen = await watch.StopAsync();
                Assert.Null(seen.Leak);
                Assert.InRange(seen.Secret, 8, long.MaxValue);
            }

            string foreign = webAddress[..webAddress.LastIndexOf(':')] + ":ffff";
            (await Command.RunAsync("ip", ["-n", web.Namespace, "addr", "add", foreign + "/128", "dev", "eth0", "nodad"])).OrThrow();
            Assert.NotEqual(0, (await PingAsync(web.Namespace, dbAddress, "-I", foreign)).ExitCode);
            await Until.SeenAsync(TimeSpan.FromSeconds(45), "the drop is reported", async () =>
                (await DescribeAsync(A, web)).Dropped.Any(d => d.Reason == "address6") ? null : "not yet");
            (await Command.RunAsync("ip", ["-n", web.Namespace, "addr", "del", foreign + "/128", "dev", "eth0"])).OrThrow();
            Guest moved = await Lan.MoveAsync(C, db, C);
            await open.MovedAsync(db, moved);
            await ReachesAsync("a guest that has moved is reached at the same address", web.Namespace, dbAddress);
        }
        finally
        {
            foreach (Guest guest in secret)
            {
                await guest.Node.KctlAsync("detach", "nic", guest.Name, "--network", Secret);
                await Lan.RemoveGuestAsync(guest);
            }

            await A.KctlAsync("delete", "network", Secret);
        }

        await Until.SeenAsync("every node is as it was before", async () =>
        {
            foreach (LanNode node in Lan.Nodes)
            {
                // The node keeps its WireGuard key.
                string[] differences = [.. before[node].DifferencesTo(await HostSnapshot.TakeAsync(node)).Where(d => !d.StartsWith("+ file ", StringComparison.Ordinal))];
                if (differences.Length > 0)
                {
                    return $"{node.Name}:\n{string.Join('\n', differences)}";
                }
            }

            return null;
        });
    }

    [Fact]
    public async Task A_guest_of_a_nat_network_gets_its_IPv6_address_by_DHCP_and_its_router_from_the_host()
    {
        await ReadyAsync();
        await using NatNetwork nat = await NatNetwork.CreateAsync(Lan, B, "six-nat", Three.NextSubnet());
        (await B.KctlAsync("set", "network", "six-nat", "--ipv6")).OrThrow();
        Guest guest = await nat.AttachAsync("six-nat");
        string address = await AddressAsync(B, guest);
        await ReachesAsync("the guest reaches its gateway", guest.Namespace, (await B.DescribeNetworkAsync("six-nat")).Ipv6Gateway!);

        byte[] answer = [];
        await Until.SeenAsync("the DHCP server answers", async () => (answer = await SolicitAsync(guest)).Length == 0 ? "not yet" : null);
        Assert.NotEqual(-1, answer.AsSpan().IndexOf(IPAddress.Parse(address).GetAddressBytes()));

        // The kernel of the guest asks for a router when the interface comes up.
        (await guest.ExecAsync("sysctl", "-qw", "net.ipv6.conf.eth0.accept_ra=1")).OrThrow();
        (await guest.ExecAsync("ip", "link", "set", "eth0", "down")).OrThrow();
        (await guest.ExecAsync("ip", "link", "set", "eth0", "up")).OrThrow();
        await Until.SeenAsync("the host advertises itself", async () =>
            (await guest.ExecAsync("ip", "-6", "route", "show", "default")).Stdout is var routes && routes.Contains("via fe80::1 dev eth0 proto ra", StringComparison.Ordinal) ? null : routes);
        Assert.DoesNotContain(" dynamic ", (await guest.ExecAsync("ip", "-6", "addr", "show", "dev", "eth0")).Stdout, StringComparison.Ordinal);
    }

    /// <summary>Asks for an address (RFC 8415, section 16.2). Returns the first answer, or nothing if there is none within two seconds.</summary>
    private static async Task<byte[]> SolicitAsync(Guest guest)
    {
        long link = long.Parse((await guest.ExecAsync("cat", "/sys/class/net/eth0/ifindex")).OrThrow().Stdout, CultureInfo.InvariantCulture);
        using Socket socket = Netns.Run(guest.Namespace, () =>
        {
            Socket s = new(AddressFamily.InterNetworkV6, SocketType.Dgram, ProtocolType.Udp);
            s.Bind(new IPEndPoint(IPAddress.IPv6Any, 546));
            return s;
        });

        // A message of type 1 with the options client identifier (the MAC), address and elapsed time.
        byte[] message = [1, 0, 0, 1, 0, 1, 0, 10, 0, 3, 0, 1, .. PhysicalAddress.Parse(guest.Nic.Mac).GetAddressBytes(), 0, 3, 0, 12, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0, 2, 0, 0];
        await socket.SendToAsync(message, new IPEndPoint(new IPAddress(IPAddress.Parse("ff02::1:2").GetAddressBytes(), link), 547));
        using CancellationTokenSource limit = new(TimeSpan.FromSeconds(2));
        byte[] answer = new byte[1500];
        try
        {
            return answer[..await socket.ReceiveAsync(answer, limit.Token)];
        }
        catch (OperationCanceledException)
        {
            return [];
        }
    }

    private static async Task<NicInfo> DescribeAsync(LanNode node, Guest guest) =>
        (await node.KctlAsync("describe", "nic", guest.Name, "--network", guest.Nic.Network, "-o", "json")).OrThrow().Read(ApiJson.Default.NicInfo);

    private static async Task<string> AddressAsync(LanNode node, Guest guest)
    {
        NicInfo nic = guest.Nic;
        await Until.SeenAsync($"{guest.Name} has an IPv6 address", async () =>
            (nic = await DescribeAsync(node, guest)).Ipv6Address is null ? "not yet" : null);
        return nic.Ipv6Address!.Split('/')[0];
    }

    /// <summary>WireGuard repeats a lost handshake after 5 s.</summary>
    private static Task ReachesAsync(string what, string from, string to, params string[] more) =>
        Until.SeenAsync(what, async () => (await PingAsync(from, to, more)) is { ExitCode: not 0 } failed ? failed.ToString() : null);

    private static Task<CommandResult> PingAsync(string from, string to, params string[] more) =>
        Command.RunAsync("ip", ["netns", "exec", from, "ping", "-6", "-n", "-c", "2", "-i", "0.2", "-W", "1", .. more, to]);
}
