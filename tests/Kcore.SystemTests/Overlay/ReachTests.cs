using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Which guests and hosts reach each other does not depend on the nodes on which guests run.</summary>
public sealed class ReachTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const int Port = 7100;
    private const int ReplyBytes = 200_000;

    /// <summary>The sender of a request: a guest, a host, or another machine of the LAN.</summary>
    /// <param name="Mtu">MTU of its path to the guests, in bytes.</param>
    private sealed record Source(string Name, string Namespace, int Mtu);

    [Fact]
    public async Task Every_guest_is_reached_from_everywhere_before_and_after_it_moves()
    {
        await ReadyAsync();
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        await using TestNetwork web = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "reach-web", Three.NextSubnet());
        await using TestNetwork db = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "reach-db", Three.NextSubnet());
        string secretSubnet = Three.NextSubnet();
        (await A.KctlAsync("create", "network", "reach-secret", "--gateway-ip", secretSubnet + ".1", "--type", "vxlan", "--encryption", "wireguard", "--wait", "--timeout", "30s")).OrThrow();
        await using NatNetwork nat = await NatNetwork.CreateAsync(Lan, B, "reach-nat", Three.NextSubnet());
        List<Guest> secret = [];
        string[] subnets = [web.Subnet, db.Subnet, secretSubnet];
        try
        {
            Guest behindNat = await nat.AttachAsync("reach-nat");
            List<Guest> guests = [await web.AttachAsync(A, "reach-w1"), await web.AttachAsync(B, "reach-w2"), await db.AttachAsync(B, "reach-d1"), await db.AttachAsync(C, "reach-d2")];
            foreach ((LanNode node, string name) in new[] { (C, "reach-s1"), (A, "reach-s2") })
            {
                secret.Add(await Lan.AttachAsync(node, "reach-secret", name));
            }

            guests.AddRange(secret);

            // A machine of the LAN whose routes to the guests lead through one of the hosts.
            foreach (string network in (string[])[web.Name, db.Name, "reach-secret"])
            {
                (await A.KctlAsync("set", "network", network, "--public-access")).OrThrow();
            }

            foreach (string subnet in subnets)
            {
                (await Command.RunAsync("ip", ["-n", Lan.Switch, "route", "replace", $"{subnet}.0/24", "via", A.Address])).OrThrow();
            }

            await using CanaryWatch watch = CanaryWatch.Start(Lan, Lan.Nodes);
            string before = await TableAsync(guests, behindNat);

            foreach ((string name, LanNode to) in new[] { ("reach-w1", C), ("reach-s2", B) })
            {
                Guest leaving = guests.Single(g => g.Name == name);
                Guest arrived = await Lan.MoveAsync(C, leaving, to);
                guests[guests.IndexOf(leaving)] = arrived;
                if (secret.Remove(leaving))
                {
                    secret.Add(arrived);
                    await Lan.RemoveGuestAsync(leaving);
                }
                else
                {
                    await web.MovedAsync(leaving, arrived);
                }
            }

            string after = await TableAsync(guests, behindNat);
            CanaryReport seen = await watch.StopAsync();
            Output.WriteLine(before);
            Output.WriteLine(after);
            Output.WriteLine($"{seen.Frames} frames on the LAN, {seen.Secret} of WireGuard");
            Assert.DoesNotContain("no", before.Split(' ', '\n'));
            Assert.Equal(before, after);
            Assert.Null(seen.Leak);
            Assert.InRange(seen.Secret, 100, long.MaxValue);
        }
        finally
        {
            foreach (string subnet in subnets)
            {
                await Command.RunAsync("ip", ["-n", Lan.Switch, "route", "del", $"{subnet}.0/24"]);
            }

            foreach (Guest guest in secret)
            {
                await guest.Node.KctlAsync("detach", "nic", guest.Name, "--network", "reach-secret");
                await Lan.RemoveGuestAsync(guest);
            }

            await A.KctlAsync("delete", "network", "reach-secret");
        }
    }

    [Fact]
    public async Task A_host_reaches_a_guest_that_moves_to_it_and_away_with_the_same_source_address()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "reach-far", Three.NextSubnet());
        Guest guest = await network.AttachAsync(A, "reach-far");
        await using ContinuousPing ping = await ContinuousPing.StartAsync(B.Namespace, guest.Address, Path.Combine(Lan.Directory, "reach-far.ping"));
        foreach (LanNode to in new[] { B, C })
        {
            Guest arrived = await Lan.MoveAsync(A, guest, to, "--prepare");
            (await A.KctlAsync("move", "nic", guest.Name, "--network", network.Name, "--complete")).OrThrow();
            await network.MovedAsync(guest, arrived);
            guest = arrived;
            await Until.SeenAsync($"{B.Name} reaches it on {to.Name}", async () =>
                (await PingAsync(B.Namespace, guest.Address)).ExitCode == 0 ? null : "no answer");
        }

        PingReport report = await ping.StopAsync();
        Output.WriteLine(report.ToString());
        Assert.Equal(0, report.Duplicates);
        Assert.NotEmpty(Enumerable.Range(report.Sent - 20, 19).Except(report.Lost));
    }

    [Fact]
    public async Task What_routing_needs_comes_back_after_somebody_deletes_it()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "reach-mend", Three.NextSubnet());
        Guest guest = await network.AttachAsync(A, "reach-mend");
        await ReachesAsync("at first");
        foreach (string damage in (string[])
        [
            $"route del {guest.Address}/32",
            $"neigh flush dev {TransitIntent.Device} nud permanent",
            $"link set {TransitIntent.Device} down",
            $"link del {TransitIntent.Device}",
        ])
        {
            (await Command.RunAsync("ip", ["-n", B.Namespace, .. damage.Split(' ')])).OrThrow();
            await ReachesAsync($"ip {damage}");
        }

        await B.KillAsync();
        (await Command.RunAsync("ip", ["-n", B.Namespace, "link", "del", TransitIntent.Device])).OrThrow();
        B.Start();
        await ReachesAsync("a crash");

        Task ReachesAsync(string damage) => Until.SeenAsync(
            $"{B.Name} reaches the guest after: {damage}", async () => (await PingAsync(B.Namespace, guest.Address)).ExitCode == 0 ? null : "no answer");
    }

    [Fact]
    public async Task An_isolated_network_is_reached_from_no_other_and_no_other_host_and_reaches_the_outside()
    {
        await ReadyAsync();
        await using TestNetwork open = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "reach-open", Three.NextSubnet());
        await using TestNetwork closed = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "reach-shut", Three.NextSubnet(), "--isolated");
        Assert.True((await B.DescribeNetworkAsync("reach-shut")).Isolated);
        Assert.False((await B.DescribeNetworkAsync("reach-open")).Isolated);
        Guest here = await closed.AttachAsync(A, "reach-in"), there = await closed.AttachAsync(B, "reach-in2");
        Guest near = await open.AttachAsync(A, "reach-out"), far = await open.AttachAsync(C, "reach-out2");

        await here.PingAsync(there.Address);
        await here.PingAsync(NodeLan.Outside);
        await here.PingAsync(closed.Gateway);
        foreach ((string from, string to) in new[]
        {
            (near.Namespace, here.Address), (far.Namespace, here.Address), (here.Namespace, near.Address), (here.Namespace, far.Address), (B.Namespace, here.Address), (C.Namespace, here.Address),
        })
        {
            Assert.NotEqual(0, (await PingAsync(from, to)).ExitCode);
        }

        // A guest on the same host gets an ICMP error at once instead of a timeout.
        Assert.Contains("Packet filtered", (await PingAsync(near.Namespace, here.Address)).Stdout, StringComparison.Ordinal);
    }

    private static Task<CommandResult> PingAsync(string from, string to, params string[] more) =>
        Command.RunAsync("ip", ["netns", "exec", from, "ping", "-n", "-c", "1", "-W", "1", .. more, to]);

    /// <summary>
    /// Returns a line for each source. It has two results for each guest: a ping with packets of full size, and 200 kB over TCP. The order does not
    /// depend on where guests run.
    /// </summary>
    private async Task<string> TableAsync(List<Guest> guests, Guest behindNat)
    {
        Source[] sources =
        [
            .. Lan.Nodes.Select(n => new Source(n.Name, n.Namespace, 1450)),
            new Source("LAN", Lan.Switch, 1450),
            new Source(behindNat.Name, behindNat.Namespace, 1450),
            .. guests.Select(g => new Source(g.Name, g.Namespace, g.Nic.Mtu)),
        ];
        using CancellationTokenSource over = new();
        Task[] serving = [.. guests.Select(g => ServeAsync(g, over.Token))];
        List<string> lines = [];
        foreach (Source source in sources)
        {
            string[] cells = await Task.WhenAll(guests.Select(target => CellAsync(source, target)));
            lines.Add($"{source.Name,-10} {string.Join(' ', cells)}");
        }

        await over.CancelAsync();
        await Task.WhenAll(serving);
        return string.Join('\n', lines);
    }

    /// <summary>WireGuard repeats a lost handshake after 5 s. Each attempt takes 1 s.</summary>
    private const int HandshakeAttempts = 10;

    private static async Task<string> CellAsync(Source source, Guest target)
    {
        if (source.Name == target.Name)
        {
            return "- -";
        }

        int mtu = Math.Min(source.Mtu, target.Nic.Mtu);

        // Traffic between a machine of the LAN and the host that it uses as router is not encrypted.
        bool isSecret = source.Name != "LAN" && (target.Nic.Network == "reach-secret" || source.Name.StartsWith("reach-s", StringComparison.Ordinal));
        string[] options = ["-M", "do", "-s", (mtu - 28).ToString(CultureInfo.InvariantCulture), .. isSecret ? ["-p", CanaryWatch.Canary] : Array.Empty<string>()];
        CommandResult ping = await PingAsync(source.Namespace, target.Address, options);
        for (int attempt = 0; isSecret && ping.ExitCode != 0 && attempt < HandshakeAttempts; attempt++)
        {
            ping = await PingAsync(source.Namespace, target.Address, options);
        }

        return $"{(ping.ExitCode == 0 ? "ok" : "no")} {(await ReadAsync(source.Namespace, target.Address, isSecret) == ReplyBytes ? "ok" : "no")}";
    }

    private static async Task<int> ReadAsync(string from, string address, bool isSecret)
    {
        using CancellationTokenSource limit = new(Until.Timeout);
        using Socket socket = Netns.Run(from, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        int read = 0;
        try
        {
            await socket.ConnectAsync(new IPEndPoint(IPAddress.Parse(address), Port), limit.Token);
            await socket.SendAsync(new byte[] { isSecret ? (byte)1 : (byte)0 }, limit.Token);
            for (byte[] buffer = new byte[65536]; await socket.ReceiveAsync(buffer, limit.Token) is > 0 and int length;)
            {
                read += length;
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return read;
        }

        return read;
    }

    private static async Task ServeAsync(Guest guest, CancellationToken over)
    {
        using Socket listener = Netns.Run(guest.Namespace, () =>
        {
            Socket s = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            s.Bind(new IPEndPoint(IPAddress.Any, Port));
            s.Listen(64);
            return s;
        });
        byte[] canary = Convert.FromHexString(CanaryWatch.Canary);
        byte[] plain = new byte[ReplyBytes], secret = [.. Enumerable.Range(0, ReplyBytes).Select(i => canary[i % canary.Length])];
        try
        {
            while (true)
            {
                using Socket asked = await listener.AcceptAsync(over);
                byte[] wanted = new byte[1];
                await asked.ReceiveAsync(wanted, over);
                await asked.SendAsync(wanted[0] == 1 ? secret : plain, over);
                asked.Shutdown(SocketShutdown.Send);
                await asked.ReceiveAsync(new byte[1], over);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or SocketException)
        {
            // The test has ended, or the client gave up.
        }
    }
}
