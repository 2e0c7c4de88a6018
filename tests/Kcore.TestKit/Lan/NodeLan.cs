using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.TestKit.Crashes;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Lan;

/// <summary>
/// A small LAN on this machine: a switch, and nodes at 10.77.0.1, .2, … with MTU 1500 and a default route through the switch. The switch is a
/// namespace with a bridge and an address outside of every overlay. <see cref="DisposeAsync"/> removes everything.
/// </summary>
public sealed class NodeLan : IAsyncDisposable
{
    /// <summary>An address outside of the LAN that answers. It belongs to the switch.</summary>
    public const string Outside = "198.51.100.1";

    /// <summary>A second address of the first node, which tests use as external address of networks.</summary>
    public const string ExampleExternal = "192.168.40.105";

    // Learners become voters after five stable seconds. Every node then checks its own state once a second and publishes a change.
    private static readonly TimeSpan SettlesWithin = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan Still = TimeSpan.FromSeconds(3);

    private readonly LanSwitch _switch = new("lan");
    private readonly List<LanNode> _nodes = [];

    private NodeLan()
    {
    }

    public IReadOnlyList<LanNode> Nodes => _nodes;

    public string Switch => _switch.Namespace;

    /// <summary>A directory for files of a test. It is removed with the LAN.</summary>
    public string Directory => _switch.Folder;

    private string KeyPath => Path.Combine(Directory, "cluster.key");

    public static async Task<NodeLan> CreateAsync(int nodes)
    {
        NodeLan lan = new();
        try
        {
            await lan.AddSwitchAsync();
            await File.WriteAllTextAsync(lan.KeyPath, Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n");
            File.SetUnixFileMode(lan.KeyPath, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            for (int i = 1; i <= nodes; i++)
            {
                await lan.AddNodeAsync(i);
            }

            return lan;
        }
        catch
        {
            await lan.DisposeAsync();
            throw;
        }
    }

    /// <summary>Adds a host without a daemon to the switch.</summary>
    /// <returns>Its namespace.</returns>
    public async Task<string> AddHostAsync(string name, int number)
    {
        string netns = await AddNamespaceAsync(name);
        await _switch.ConnectHostAsync(netns, number, $"10.77.0.{number}");
        await Netns.IpAsync(netns, "route", "add", "default", "via", "10.77.0.254");
        return netns;
    }

    /// <summary>Adds a node without a NIC. The caller connects it, and gives it this address.</summary>
    public async Task<LanNode> AddUnconnectedNodeAsync(string name, string address) =>
        await AddNodeAsync(name, await AddNamespaceAsync(name), address);

    /// <summary>Ends all processes of a node, and replaces its namespace with one without a NIC. Only its files stay.</summary>
    public async Task CutPowerAsync(LanNode node)
    {
        await node.KillAsync();
        await _switch.RemoveNamespaceAsync(node.Namespace);
        await AddNamespaceAsync(node.Name);
    }

    /// <summary>Creates a namespace and attaches it to the network.</summary>
    public async Task<Guest> AttachAsync(LanNode node, string network, string name, params IReadOnlyList<string> more)
    {
        string netns = await AddNamespaceAsync(name);
        KctlResult result = await node.KctlAsync(
            ["attach", "nic", name, "--network", network, "--netns", netns, .. more, "-o", "json"]);
        return new Guest(name, netns, node, result.OrThrow().Read(ApiJson.Default.NicInfo));
    }

    /// <summary>Moves the NIC of a guest to a new namespace on another node. The returned guest has the NIC from the answer of <c>kctl move nic</c>.</summary>
    /// <param name="asked">The node that receives the command. It can be any node.</param>
    /// <param name="guest">The guest to move.</param>
    /// <param name="to">The target node.</param>
    /// <param name="more">Further arguments of <c>kctl move nic</c>.</param>
    public async Task<Guest> MoveAsync(LanNode asked, Guest guest, LanNode to, params IReadOnlyList<string> more)
    {
        string netns = await AddNamespaceAsync($"{guest.Name}-{to.Name}");
        KctlResult result = await asked.KctlAsync(
            ["move", "nic", guest.Name, "--network", guest.Nic.Network, "--to", to.Name, "--netns", netns, .. more, "-o", "json"]);
        return new Guest(guest.Name, netns, to, result.OrThrow().Read(ApiJson.Default.MovedNic).Nic);
    }

    /// <summary>Detaches the guest and removes its namespace.</summary>
    public async Task DetachAsync(Guest guest)
    {
        (await guest.Node.KctlAsync("detach", "nic", guest.Name, "--network", guest.Nic.Network)).OrThrow();
        await _switch.RemoveNamespaceAsync(guest.Namespace);
    }

    /// <summary>Removes the namespace of the guest without detaching its NIC.</summary>
    public Task RemoveGuestAsync(Guest guest) => _switch.RemoveNamespaceAsync(guest.Namespace);

    /// <summary>Adds a second network card without an address to a node, and connects it to the switch.</summary>
    public Task AddCardAsync(LanNode node, string name) => _switch.ConnectAsync(node.Namespace, name, name + Port(node));

    /// <summary>Waits until all given daemons are one cluster, see each other alive and hold the same catalog.</summary>
    public static Task<TimeSpan> OneClusterAsync(IReadOnlyList<LanNode> nodes, TimeSpan within) => Until.SeenAsync(
        within,
        $"{nodes.Count} nodes form one cluster, all alive, with one digest",
        async () =>
        {
            List<string> seen = [];
            foreach (LanNode node in nodes)
            {
                if (!node.IsRunning)
                {
                    throw new InvalidOperationException($"The daemon of {node.Name} has ended. The last lines of its log:\n{node.LogTail(40)}");
                }

                StatusReport s = await node.StatusAsync();
                string alive = string.Join(',', s.Members.Where(m => m.Status == "alive").Select(m => m.Name).Order(StringComparer.Ordinal));
                seen.Add($"phase {s.Phase} cluster {s.ClusterId} digest {s.Digest} alive {alive} quorum {s.Consensus.Quorum}");
            }

            string all = string.Join(',', nodes.Select(n => n.Name).Order(StringComparer.Ordinal));
            bool one = seen.Distinct(StringComparer.Ordinal).Count() == 1
                && seen[0].StartsWith("phase member ", StringComparison.Ordinal)
                && seen[0].EndsWith($" alive {all} quorum True", StringComparison.Ordinal);
            return one ? null : string.Join('\n', nodes.Zip(seen, (n, s) => $"{n.Name}: {s}"));
        });

    /// <summary>
    /// Waits until a cluster has settled: it has the number of voters for its size, the leader reports them as healthy, and all nodes have had the
    /// same digest for a while. After that, only the test itself changes the digest.
    /// </summary>
    /// <returns>The digest of all nodes.</returns>
    public static async Task<string> SettledAsync(IReadOnlyList<LanNode> nodes)
    {
        int voters = nodes.Count switch { >= 5 => 5, >= 3 => 3, _ => 1 };
        string last = "";
        long since = Stopwatch.GetTimestamp();
        await Until.SeenAsync(SettlesWithin, $"{nodes.Count} nodes with {voters} voters whose digest stays", async () =>
        {
            ClusterReport log = await nodes[0].ClusterAsync();
            StatusReport[] reports = await Task.WhenAll(nodes.Select(n => n.StatusAsync()));
            string[] digests = [.. reports.Select(s => s.Digest).Distinct(StringComparer.Ordinal)];

            // A finding that is about to be published or withdrawn changes the digest.
            HashSet<(string?, string)>[] found =
                [.. reports.Select(s => (s.Findings ?? []).Where(f => f.Node is not null).Select(f => (f.Node, f.Check)).ToHashSet())];
            if (log is not { Source: "leader", Changing: false } || log.Voters.Length != voters || log.Voters.Any(v => v.State != "ok")
                || digests.Length != 1 || digests[0] != last || !found.All(found[0].SetEquals))
            {
                since = Stopwatch.GetTimestamp();
                last = digests[0];
            }

            return Stopwatch.GetElapsedTime(since) >= Still
                ? null
                : $"{log.Voters.Length} voters reported by {log.Source}, digests {string.Join(' ', digests)} for {Stopwatch.GetElapsedTime(since).TotalSeconds:0.0} s";
        });
        return last;
    }

    /// <summary>Each of the nodes can neither send to nor receive from any other one.</summary>
    public Task PartitionAsync(params IReadOnlyList<LanNode> nodes) => FaultAsync($"iifname {Ports(nodes)} drop", $"oifname {Ports(nodes)} drop");

    /// <summary>The node can send to the others but receives nothing from them.</summary>
    public Task DeafenAsync(LanNode node) => FaultAsync($"oifname {Port(node)} drop");

    /// <summary>The node receives from the others, but they receive nothing from it.</summary>
    public Task MuteAsync(LanNode node) => FaultAsync($"iifname {Port(node)} drop");

    /// <summary>No frame of one node reaches a certain other one.</summary>
    public Task CutOneWayAsync(LanNode from, LanNode to) => FaultAsync($"iifname {Port(from)} oifname {Port(to)} drop");

    /// <summary>No frame crosses between the two groups.</summary>
    public Task SplitAsync(IReadOnlyList<LanNode> left, IReadOnlyList<LanNode> right) => FaultAsync(
        $"iifname {Ports(left)} oifname {Ports(right)} drop", $"iifname {Ports(right)} oifname {Ports(left)} drop");

    /// <summary>Drops gossip datagrams that the nodes send. Their TCP connections and received datagrams are not affected.</summary>
    /// <param name="largerThan">Drops only packets with more bytes than this.</param>
    public Task DropDatagramsFromAsync(IReadOnlyList<LanNode> senders, int largerThan = 0) => FaultAsync(string.Create(
        CultureInfo.InvariantCulture, $"iifname {Ports(senders)} udp dport 7946 meta length > {largerThan} counter drop"));

    /// <summary>Returns the number of packets that <see cref="DropDatagramsFromAsync"/> has dropped so far.</summary>
    public async Task<long> DroppedAsync()
    {
        string table = (await Command.RunAsync("ip", ["netns", "exec", Switch, "nft", "-j", "list", "table", "bridge", "fault"])).OrThrow().Stdout;
        return JsonNode.Parse(table)!["nftables"]!.AsArray()
            .SelectMany(o => o!["rule"]?["expr"]?.AsArray() ?? [])
            .Sum(e => (long?)e!["counter"]?["packets"] ?? 0);
    }

    /// <summary>Drops this percentage of all frames that the switch forwards.</summary>
    public Task LosePacketsAsync(int percent) => FaultAsync(
        string.Create(CultureInfo.InvariantCulture, $"numgen random mod 100 < {percent} drop"));

    /// <summary>Lets the switch fail: no node reaches another one.</summary>
    public Task FailAsync() => FaultAsync("drop");

    /// <summary>Switches all ports of the switch off or on, which the nodes see as their carrier.</summary>
    public Task PowerSwitchAsync(bool isOn) => Task.WhenAll(_nodes.Select(node => SetCableAsync(node, isOn)));

    public Task SetCableAsync(LanNode node, bool isPluggedIn) =>
        Netns.IpAsync(Switch, "link", "set", Port(node), isPluggedIn ? "up" : "down");

    public Task HealAsync() => NftAsync("add table bridge fault\ndelete table bridge fault\n");

    /// <inheritdoc cref="CrashRecord.ThrowIfAny"/>
    public void ThrowIfCrashed() => CrashRecord.ThrowIfAny(_nodes.Select(node => node.ReadCrashes()));

    /// <exception cref="DaemonCrashedException">A daemon has crashed. The LAN is removed nevertheless.</exception>
    public async ValueTask DisposeAsync()
    {
        foreach (LanNode node in _nodes)
        {
            await node.DisposeAsync();
        }

        await _switch.DisposeAsync();
        ThrowIfCrashed();
    }

    private static string Ports(IReadOnlyList<LanNode> nodes) => $"{{ {string.Join(", ", nodes.Select(Port))} }}";

    private static string Port(LanNode node) => "p" + node.Address.Split('.')[^1];

    /// <summary>Replaces the rules by which the switch drops frames.</summary>
    public Task FaultAsync(params IReadOnlyList<string> rules) => NftAsync(
        $$"""
        add table bridge fault
        delete table bridge fault
        table bridge fault {
          chain forward {
            type filter hook forward priority 0
            {{string.Join("\n    ", rules)}}
          }
        }

        """);

    private Task NftAsync(string commands) => Netns.NftAsync(Switch, commands);

    private async Task AddSwitchAsync()
    {
        await _switch.CreateAsync();
        await Netns.SetDefaultsAsync(Switch);
        await Netns.IpAsync(Switch, "addr", "add", "10.77.0.254/24", "dev", "lan");
        await Netns.IpAsync(Switch, "addr", "add", Outside + "/32", "dev", "lo");
        // Disable the reverse path filter. It would drop packets from sources inside overlays, because the switch has no route back to them.
        Netns.Sysctl(Switch, "net/ipv4/conf/all/rp_filter", "0");
        Netns.Sysctl(Switch, "net/ipv4/conf/lan/rp_filter", "0");
    }

    private async Task AddNodeAsync(int number)
    {
        string name = number <= 26 ? $"node-{(char)('a' + number - 1)}" : string.Create(CultureInfo.InvariantCulture, $"node-{number}");
        string netns = await AddHostAsync(name, number);
        if (number == 1)
        {
            await Netns.IpAsync(netns, "addr", "add", ExampleExternal + "/32", "dev", "lo");
        }

        await AddNodeAsync(name, netns, $"10.77.0.{number}");
    }

    private async Task<LanNode> AddNodeAsync(string name, string netns, string address)
    {
        // The node gets no name servers and no search domains, instead of those of this machine. ip-netns(8) can only cover a file that exists.
        if (File.Exists("/etc/resolv.conf"))
        {
            await File.WriteAllTextAsync(Path.Combine(System.IO.Directory.CreateDirectory($"/etc/netns/{netns}").FullName, "resolv.conf"), "");
        }

        string directory = Path.Combine(Directory, name);
        System.IO.Directory.CreateDirectory(directory);
        var node = new LanNode(name, netns, address, directory, KeyPath);
        _nodes.Add(node);
        return node;
    }

    /// <summary>Adds a namespace without a network card. It is removed with the LAN.</summary>
    public async Task<string> AddNamespaceAsync(string name)
    {
        string netns = await _switch.AddNamespaceAsync(name);
        await Netns.SetDefaultsAsync(netns);
        return netns;
    }
}
