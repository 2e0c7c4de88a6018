using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Dataplane;

/// <summary>
/// Measures one TCP stream and echo requests between two guests. The ways are measured in turns: a Kcore overlay,
/// manually created VXLAN tunnels and bridges between other hosts of the same switch, and a bare veth pair. Overlays
/// and tunnels exist in several variants. One lets its guests out of the host, which needs connection tracking for all
/// packets of the host. Another one only connects the guests. The others have IPv6, or a group whose rules admit the stream.
/// </summary>
internal static partial class Traffic
{
    private const string Subnet = "10.91.0.0/24";

    private sealed record Way(string Name, string From, string To, string Target)
    {
        public Samples Gigabits { get; } = new();

        public Samples Microseconds { get; } = new();
    }

    /// <param name="beside">Another kcored. If there is one, the overlays are compared with its overlays instead.</param>
    public static Task RunAsync(int rounds, string? beside) =>
        beside is null ? BesideTunnelsAsync(rounds) : BesideProgramAsync(rounds, beside);

    private static async Task BesideProgramAsync(int rounds, string other)
    {
        await using NodeLan mine = await NodeLan.CreateAsync(2), mineFiltered = await NodeLan.CreateAsync(2);
        await using NodeLan theirs = await NodeLan.CreateAsync(2), theirsFiltered = await NodeLan.CreateAsync(2);
        Way[] ways =
        [
            await KcoreAsync(mine, "overlay", null),
            await KcoreAsync(theirs, "other overlay", other),
            await FilteredAsync(mineFiltered, "overlay with a group", null),
            await FilteredAsync(theirsFiltered, "other overlay with a group", other),
        ];
        await MeasureAsync(ways, rounds);
        foreach (Way[] pair in ways.Chunk(2))
        {
            Goal.AtLeast($"{pair[0].Name} beside {pair[1].Name}", Compare(pair[0], pair[1]), 0.97);
        }
    }

    private static async Task BesideTunnelsAsync(int rounds)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(2);
        await using NodeLan inside = await NodeLan.CreateAsync(2);
        await using NodeLan filtered = await NodeLan.CreateAsync(2);
        await using NodeLan six = await NodeLan.CreateAsync(2);
        string prefix = $"kbt{Environment.ProcessId:x}";
        string[] made = [.. "abcdefgh".Select(letter => $"{prefix}{letter}")];
        try
        {
            foreach (string ns in made)
            {
                (await Command.RunAsync("ip", ["netns", "add", ns])).OrThrow();
                await IpAsync(ns, "link set lo up");

                // The kernel may have been told to disable IPv6 on new devices.
                Netns.Sysctl(ns, "net/ipv6/conf/default/disable_ipv6", "0");
            }

            Way[] ways =
            [
                await KcoreAsync(lan, "overlay", null),
                await ByHandAsync(lan, "tunnel made by hand", made[0], made[1], 101, letsOut: true),
                await KcoreAsync(inside, "closed overlay", null, "--no-outbound-nat"),
                await ByHandAsync(lan, "closed tunnel made by hand", made[2], made[3], 111, letsOut: false),
                await FilteredAsync(filtered, "overlay with a group", null),
                await KcoreAsync(six, "overlay with IPv6", null, "--ipv6"),
                await ByHandAsync(lan, "IPv6 tunnel made by hand", made[6], made[7], 121, letsOut: true, isIpv6: true),
                await VethAsync(made[4], made[5]),
            ];
            await MeasureAsync(ways, rounds);
            foreach ((Way mine, Way byHand) in ((Way, Way)[])[(ways[0], ways[1]), (ways[2], ways[3]), (ways[0], ways[3]), (ways[4], ways[1]), (ways[5], ways[6])])
            {
                _ = Compare(mine, byHand);
            }

            foreach ((int mine, int byHand, double goal) in ((int, int, double)[])[(0, 1, 0.97), (4, 1, 0.95), (2, 3, 0.93)])
            {
                double ratio = ways[mine].Gigabits.Beside(ways[byHand].Gigabits).Mean;
                Goal.AtLeast($"{ways[mine].Name} beside {ways[byHand].Name}", ratio, goal);
            }
        }
        finally
        {
            foreach (string ns in made)
            {
                await Command.RunAsync("ip", ["netns", "del", ns]);
            }
        }
    }

    private static async Task MeasureAsync(Way[] ways, int rounds)
    {
        for (int round = 0; round < rounds; round++)
        {
            double[] speeds = TcpStreams.RunRound(ways.Select(way => (way.From, way.To, way.Target)));
            foreach ((Way way, double gigabits) in ways.Zip(speeds))
            {
                way.Gigabits.Add(gigabits);
                way.Microseconds.Add(await EchoAsync(way));
            }
        }

        Console.WriteLine($"{rounds} rounds, each with {TcpStreams.Turns} turns of {TcpStreams.TurnBytes >> 20} MiB for one TCP stream, "
            + "and the median of 500 echo requests; median (least to most)");
        foreach (Way way in ways)
        {
            Console.WriteLine($"  {way.Name,-26} {way.Gigabits.Text("0.00")} Gbit/s, {way.Microseconds.Text("0")} us");
        }
    }

    /// <summary>Compares the values within each round, because other load on the machine changes from minute to minute.</summary>
    /// <returns>The mean ratio of the speeds.</returns>
    private static double Compare(Way mine, Way other)
    {
        Samples throughput = mine.Gigabits.Beside(other.Gigabits), latency = mine.Microseconds.Beside(other.Microseconds);
        Console.WriteLine($"  {mine.Name} beside {other.Name}, round by round: throughput {throughput.Text("0.000")}, "
            + $"mean {throughput.MeanText("0.000")}; latency {latency.Text("0.00")}");
        return throughput.Mean;
    }

    private static async Task<Way> FilteredAsync(NodeLan lan, string name, string? program)
    {
        Way way = await KcoreAsync(lan, name, program);
        (await lan.Nodes[0].KctlAsync("create", "group", "clients", "--member", "a")).OrThrow();
        (await lan.Nodes[0].KctlAsync("create", "group", "servers", "--member", "b", "--allow", $"clients:{TcpStreams.Port}")).OrThrow();
        return way;
    }

    private static async Task<Way> KcoreAsync(NodeLan lan, string name, string? program, params string[] options)
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings { DefaultNetwork = true, Program = program });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        (await lan.Nodes[0].KctlAsync(["create", "network", "bench", "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait", .. options])).OrThrow();
        Guest a = await lan.AttachAsync(lan.Nodes[0], "bench", "a");
        Guest b = await lan.AttachAsync(lan.Nodes[1], "bench", "b");
        await a.PingAsync(b.Address);
        string target = b.Address;
        if (options.Contains("--ipv6"))
        {
            await Until.SeenAsync(TimeSpan.FromMinutes(1), "the guests have IPv6 addresses", async () =>
                await lan.Nodes[1].NicsAsync("bench") is var nics && nics.All(n => n.Ipv6Address is not null) ? null : "not yet");
            target = (await lan.Nodes[1].NicsAsync("bench")).Single(n => n.Name == b.Name).Ipv6Address!.Split('/')[0];
            await a.PingAsync(target);
        }

        return new Way(name, a.Namespace, b.Namespace, target);
    }

    private static async Task<Way> ByHandAsync(NodeLan lan, string name, string left, string right, int number, bool letsOut, bool isIpv6 = false)
    {
        (string subnet, string prefix, string options) = isIpv6 ? ("fd00:91::/64", "fd00:91::", " nodad") : (Subnet, "10.91.0.", "");

        // An overlay with IPv6 has IPv4 as well, and lets both out.
        HandMadeTunnel tunnel = await HandMadeTunnel.CreateAsync(lan, number, letsOut ? [.. ((string[])[Subnet, subnet]).Distinct(StringComparer.Ordinal)] : []);
        string[] guests = [left, right];
        for (int i = 0; i < 2; i++)
        {
            string mac = $"52:54:00:00:00:0{i + 1}";
            await IpAsync(tunnel.Hosts[i], $"link add g0 type veth peer name eth0 netns {guests[i]}");
            await tunnel.ConnectAsync(i, "g0", mac);
            await IpAsync(guests[i], $"link set eth0 address {mac} mtu {HandMadeTunnel.Mtu} up");
            await IpAsync(guests[i], $"addr add {prefix}{i + 2}/{subnet.Split('/')[1]} dev eth0{options}");
        }

        return new Way(name, left, right, $"{prefix}3");
    }

    private static async Task<Way> VethAsync(string left, string right)
    {
        await IpAsync(left, $"link add v0 type veth peer name v0 netns {right}");
        await IpAsync(left, "link set v0 mtu 1450 up");
        await IpAsync(right, "link set v0 mtu 1450 up");
        await IpAsync(left, "addr add 10.92.0.2/24 dev v0");
        await IpAsync(right, "addr add 10.92.0.3/24 dev v0");
        return new Way("bare veth pair", left, right, "10.92.0.3");
    }

    private static async Task<double> EchoAsync(Way way)
    {
        CommandResult result = (await Command.RunAsync("ip", ["netns", "exec", way.From, "ping", "-n", "-c", "500", "-i", "0.002", way.Target])).OrThrow();
        Samples times = new();
        foreach (Match match in Time().Matches(result.Stdout))
        {
            times.Add(double.Parse(match.Groups["ms"].ValueSpan, CultureInfo.InvariantCulture) * 1000);
        }

        return times.Median;
    }

    private static Task IpAsync(string ns, string arguments) => Command.OutputAsync("ip", ["-n", ns, .. arguments.Split(' ')]);

    [GeneratedRegex(@"time=(?<ms>[0-9.]+) ms", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Time();
}
