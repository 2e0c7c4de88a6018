using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.Netlink;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Dataplane;

/// <summary>
/// Damages kernel objects of three nodes at random, while guests ping each other on a plain and on an encrypted
/// network, and waits until each object is restored. The LAN must not carry a byte of the encrypted network in clear
/// text. No forwarding entry may lead to a wrong host, except for the injected ones. Foreign objects must not change.
/// No object is damaged three times within ten seconds, because kcored throttles repairs from then on.
/// </summary>
internal static partial class Chaos
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _giveUp = TimeSpan.FromSeconds(40);

    /// <param name="only">Injects only damage whose name contains this text. If empty, injects all kinds.</param>
    /// <returns>0 if every object was restored within a second, nothing else changed and no clear text was seen. Otherwise 1.</returns>
    public static async Task<int> RunAsync(TimeSpan duration, int seed, string only)
    {
        Random random = new(seed);
        await using NodeLan lan = await NodeLan.CreateAsync(3);
        foreach (LanNode node in lan.Nodes)
        {
            await StrangerAsync(node);
            // Locked tables could not be damaged.
            node.Start(new DaemonSettings { DefaultNetwork = true, LocksTables = false });
        }

        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        (await lan.Nodes[0].KctlAsync("create", "network", "chaos", "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait")).OrThrow();
        List<Guest> guests = [];
        foreach (LanNode node in lan.Nodes)
        {
            guests.Add(await lan.AttachAsync(node, "chaos", $"{node.Name}-x"));
            (await node.KctlAsync("attach", "nic", $"{node.Name}-tap", "--network", "chaos")).OrThrow();

            // A network without a NIC has no DHCP server that could be damaged.
            (await node.KctlAsync("attach", "nic", $"{node.Name}-home", "--network", "default")).OrThrow();
        }

        (await lan.Nodes[0].KctlAsync("create", "network", "secret", "--type", "vxlan", "--gateway-ip", "10.91.0.1", "--encryption", "wireguard", "--wait", "--timeout", "30s")).OrThrow();
        List<Guest> secret = [];
        foreach (LanNode node in lan.Nodes)
        {
            secret.Add(await lan.AttachAsync(node, "secret", $"{node.Name}-s"));
        }

        await Until.SeenAsync("guests of the encrypted network answer", async () =>
            (await secret[0].ExecAsync("ping", "-n", "-c", "1", "-W", "1", secret[1].Address)).ExitCode == 0 ? null : "no answer");

        // Voters are promoted some seconds after the cluster has formed. Wait until facts and entries no longer change.
        await Task.Delay(TimeSpan.FromSeconds(8));
        List<DamagedNode> nodes = [];
        foreach (LanNode node in lan.Nodes)
        {
            nodes.Add(await DamagedNode.OpenAsync(node, only));
        }

        List<PlacementWatch> places = [.. nodes.Select((n, i) => PlacementWatch.Start(lan.Nodes[i], n.ByHand))];
        SortedSet<string>[] before = [.. await Task.WhenAll(lan.Nodes.Select(SnapshotAsync))];
        ContinuousPing[] pings =
        [
            await ContinuousPing.StartAsync(guests[0].Namespace, guests[1].Address, Path.Combine(lan.Directory, "ping-0.log")),
            await ContinuousPing.StartAsync(guests[1].Namespace, guests[2].Address, Path.Combine(lan.Directory, "ping-1.log")),
        ];
        await using CanaryWatch watch = CanaryWatch.Start(lan, lan.Nodes);
        BackgroundProcess[] talks =
        [
            .. new[] { (From: 0, To: 1), (From: 1, To: 2), (From: 2, To: 0) }.Select(p => BackgroundProcess.Start(
                "ip",
                ["netns", "exec", secret[p.From].Namespace, "ping", "-n", "-q", "-i", "0.02", "-p", CanaryWatch.Canary, secret[p.To].Address],
                Path.Combine(lan.Directory, $"talk-{p.From}.log"))),
        ];
        Dictionary<string, Samples> took = new(StringComparer.Ordinal);
        List<string> late = [];
        long begun = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(begun) < duration)
        {
            int struckAt = random.Next(nodes.Count);
            DamagedNode node = nodes[struckAt];
            if (node.Choose(random, Stopwatch.GetElapsedTime(begun)) is { } damage)
            {
                long said = new FileInfo(lan.Nodes[struckAt].LogPath).Length;
                long struck = Stopwatch.GetTimestamp();
                if (Strike(damage) is { } missing)
                {
                    late.Add(string.Create(CultureInfo.InvariantCulture, $"{damage.Name} on {node.Name} after {Stopwatch.GetElapsedTime(begun).TotalSeconds:0} s: could not be damaged ({missing})"));
                    await Task.Delay(TimeSpan.FromSeconds(1));
                    continue;
                }

                DateTimeOffset at = TimeProvider.System.GetUtcNow();
                struck = Stopwatch.GetTimestamp() - ((Stopwatch.GetTimestamp() - struck) / 2);
                while (!IsHealed(damage) && Stopwatch.GetElapsedTime(struck) < _giveUp)
                {
                    await Task.Yield();
                }

                TimeSpan healed = Stopwatch.GetElapsedTime(struck);
                if (!took.TryGetValue(damage.Name, out Samples? samples))
                {
                    took[damage.Name] = samples = new Samples();
                }

                samples.Add(healed.TotalMilliseconds);
                if (healed > _limit)
                {
                    late.Add(string.Create(CultureInfo.InvariantCulture, $"{damage.Name} on {node.Name} after {Stopwatch.GetElapsedTime(begun).TotalSeconds:0} s: {healed.TotalMilliseconds:0} ms, load {LoadAverage()}"));
                    Console.WriteLine($"{late[^1]}; log of {node.Name} since {at:HH:mm:ss.fff}:\n{Since(lan.Nodes[struckAt].LogPath, said)}");
                }
            }

            await Task.Delay(random.Next(20, 200));
        }

        await Task.Delay(TimeSpan.FromSeconds(3));
        PingReport[] reports = [await pings[0].StopAsync(), await pings[1].StopAsync()];
        CanaryReport canary = await watch.StopAsync();
        List<string> talked = [];
        foreach (BackgroundProcess talk in talks)
        {
            talk.Signal(Signal.Interrupt);
            await talk.WaitForExitAsync();
            talked.Add(File.ReadLines(talk.LogPath).FirstOrDefault(l => l.Contains("packets transmitted", StringComparison.Ordinal)) ?? "no summary from ping");
            await talk.DisposeAsync();
        }

        string[] wrong = [.. places.SelectMany(p => p.Wrong)];
        int placed = places.Sum(p => p.Heard);
        foreach (PlacementWatch place in places)
        {
            await place.DisposeAsync();
        }

        SortedSet<string>[] after = [.. await Task.WhenAll(lan.Nodes.Select(SnapshotAsync))];
        string[] changed = [.. before.Zip(after, (b, a) => b.Except(a).Select(l => "- " + l).Concat(a.Except(b).Select(l => "+ " + l))).SelectMany(l => l)];
        foreach (DamagedNode node in nodes)
        {
            node.Dispose();
        }

        Console.WriteLine($"Chaos for {duration.TotalSeconds:0} s, seed {seed}, 3 nodes: {took.Values.Sum(s => s.Count)} objects damaged; time until they were restored, in ms");
        foreach ((string name, Samples samples) in took.OrderBy(t => t.Key, StringComparer.Ordinal))
        {
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  {name,-34} {samples.Count,5} times, median {samples.Median,6:0.0}, 99 % {samples.At(0.99),7:0.0}, worst {samples.Max,7:0.0}"));
        }

        Console.WriteLine($"  guests: {string.Join("; ", reports.Select(r => $"{r.Sent} echo requests 10 ms apart, {r.Lost.Count} lost, {r.Duplicates} duplicated"))}");
        Console.WriteLine($"  encrypted guests: {string.Join("; ", talked)}");
        Console.WriteLine($"  on the LAN: {canary.Frames} frames, {canary.Secret} of WireGuard, with bytes of the encrypted network in clear: {canary.Leak ?? "none"}");
        Console.WriteLine($"  of {placed} new forwarding entries, to a wrong host and not injected: {(wrong.Length == 0 ? "none" : string.Join("; ", wrong))}");
        Console.WriteLine($"  load of the machine at the end: {LoadAverage()}");
        Console.WriteLine($"  restored later than after a second: {(late.Count == 0 ? "none" : string.Join("; ", late))}");
        Console.WriteLine($"  objects of Kcore and of others that differ from before: {(changed.Length == 0 ? "none" : string.Join("\n    ", changed.Prepend("")))}");
        return late.Count == 0 && changed.Length == 0 && wrong.Length == 0 && canary is { Leak: null, Secret: > 0 } ? 0 : 1;
    }

    /// <summary>Load average of the last minute.</summary>
    private static string LoadAverage() => File.ReadAllText("/proc/loadavg").Split(' ')[0];

    private static string Since(string log, long position)
    {
        using FileStream file = new(log, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        file.Position = position;
        using StreamReader reader = new(file);
        return reader.ReadToEnd();
    }

    /// <summary>
    /// Returns null, or the reason why the damage was impossible. An object that is still missing cannot be damaged
    /// again.
    /// </summary>
    private static string? Strike(Damage damage)
    {
        try
        {
            damage.Strike();
            return null;
        }
        catch (Exception e) when (e is NetlinkException or CommandFailedException or InvalidOperationException)
        {
            return e.Message;
        }
    }

    /// <summary>Catches the error of a device that disappears between two queries because it is being recreated.</summary>
    private static bool IsHealed(Damage damage)
    {
        try
        {
            return damage.IsHealed();
        }
        catch (NetlinkException)
        {
            return false;
        }
    }

    /// <summary>Creates foreign objects on the host: devices, entries, addresses and a table.</summary>
    private static async Task StrangerAsync(LanNode node)
    {
        foreach (string command in (string[])[
            "ip link add foreign0 type bridge",
            "ip link add foreign1 type veth peer name foreign2",
            "ip link set foreign1 master foreign0 up",
            "ip link set foreign0 up",
            "ip addr add 172.31.0.1/24 dev foreign0",
            "ip route add 172.31.9.0/24 via 172.31.0.9",
            "bridge fdb replace 02:00:00:00:00:77 dev foreign1 master static",
            "nft add table inet stranger",
            "nft add chain inet stranger input { type filter hook input priority 5 ; }",
            "nft add rule inet stranger input tcp dport 9 counter drop"])
        {
            (await Netns.ExecAsync(node.Namespace, command.Split(' '))).OrThrow();
        }
    }

    /// <summary>
    /// Leaves out values that change when a device is recreated: its index, the MAC of the host's end of a guest's veth
    /// pair, the kernel's own multicast entries, and the random link-local address of the mesh device. Also leaves out
    /// processes and files.
    /// </summary>
    private static async Task<SortedSet<string>> SnapshotAsync(LanNode node) => new(
        (await HostSnapshot.TakeAsync(node)).Lines
            .Where(l => !l.StartsWith("process", StringComparison.Ordinal) && !l.StartsWith("file", StringComparison.Ordinal) && !l.StartsWith("fdb 33:33:", StringComparison.Ordinal))
            .Where(l => !MeshLinkLocal().IsMatch(l))
            .Select(l => PairMac().Replace(Index().Replace(l, " "), "${device}")),
        StringComparer.Ordinal);

    [GeneratedRegex(@" index \d+ ", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Index();

    [GeneratedRegex(@"^address fe80:\S+ on kwg0$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex MeshLinkLocal();

    [GeneratedRegex(@"(?<device>^link kv-\S+ .*) mac \S+$|^fdb \S+ (?<device>dev kv-\S+) dst  master \S+ state permanent$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex PairMac();
}
