using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>
/// Lets the kernel count the chains and rules that one TCP segment passes between guests of two nodes. Each chain costs about 1 % of the
/// throughput, so run <c>./dev bench dataplane traffic</c> before you raise a limit.
/// </summary>
public sealed class PacketCostKernelTests
{
    /// <summary>No other packet of the test is that long.</summary>
    private const int SegmentBytes = 1200;

    private const int Port = 5201;

    [Theory]
    [InlineData("plain", 5, 6)]
    [InlineData("closed", 5, 6)]
    [InlineData("group", 7, 8)]
    public async Task A_segment_passes_few_rules_however_many_networks_and_guests_the_nodes_have(string kind, int chainsMax, int rulesMax)
    {
        string[] few = await PassedAsync(kind, furtherNetworks: 0), many = await PassedAsync(kind, furtherNetworks: 12);

        Assert.Equal(few, many);
        Assert.Contains("1 bridge guests", few);
        Assert.Equal(kind == "group", few.Contains("2 bridge groups"));
        Assert.True(few.Distinct(StringComparer.Ordinal).Count() <= chainsMax && few.Length <= rulesMax, string.Join('\n', few));
    }

    /// <summary>Returns the node and the chain of each rule that the kernel has evaluated for the segment.</summary>
    private static async Task<string[]> PassedAsync(string kind, int furtherNetworks)
    {
        await using KernelLab lab = new();
        LabNode[] nodes = [lab.AddNode(1), lab.AddNode(2)];
        string[] guests = [lab.AddNamespace("web"), lab.AddNamespace("db")];
        foreach ((LabNode node, string guest) in nodes.Zip(guests))
        {
            // As on a plain Debian host. With br_netfilter, bridged frames would also pass the chains for routed packets.
            Netns.Sysctl(node.Namespace, "net/bridge/bridge-nf-call-iptables", "0");
            node.Start(locksTables: false);
            await node.ConvergeAsync(Intent(node, guest, kind, furtherNetworks));
            await node.StopAsync();

            // A trace of nftables shows only the rules that match. A counter before each rule also shows the others.
            IEnumerable<string> counters = Rules(node).Select(rule =>
                $"insert rule {rule["family"]} kcore {rule["chain"]} handle {rule["handle"]} meta length > {SegmentBytes} counter");
            await Command.OutputAsync("ip", "netns", "exec", node.Namespace, "nft", string.Join(';', counters));
        }

        using LabGuest web = new(guests[0]), db = new(guests[1]);
        using CancellationTokenSource limit = new(Until.Timeout);
        Socket listener = db.Open(ProtocolType.Tcp), sender = web.Open(ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Any, Port));
        listener.Listen();
        await sender.ConnectAsync(Intents.Guest(2), Port, limit.Token);
        using Socket receiver = await listener.AcceptAsync(limit.Token);
        await sender.SendAsync(new byte[SegmentBytes], limit.Token);
        Assert.Equal(SegmentBytes, await receiver.ReceiveAsync(new byte[SegmentBytes], limit.Token));
        return
        [
            .. from node in nodes
               from rule in Rules(node)
               where (long?)rule["expr"]!.AsArray().OfType<JsonObject>().Last()["counter"]?["packets"] > 0
               select $"{node.Number} {rule["family"]} {rule["chain"]}",
        ];
    }

    private static IEnumerable<JsonNode> Rules(LabNode node) =>
        JsonNode.Parse(KernelLab.In(node.Namespace, "nft -j list ruleset"))!["nftables"]!.AsArray()
            .Select(entry => entry!["rule"]).OfType<JsonNode>();

    /// <summary>Like a real node, this one also has a nat network and routes to the other host.</summary>
    private static DataplaneIntent Intent(LabNode node, string guest, string kind, int furtherNetworks)
    {
        int other = 3 - node.Number;
        GroupIntent groups = kind != "group" || node.Number == 1 ? GroupIntent.None : new GroupIntent
        {
            Filtered = [Group.Of(new CreateGroupRequest { Name = "db", Members = ["guest-*"], Allow = [$"web:{Port}"] })],
            Sources = ["web"],
            Shared = [(GroupFilter.Sources4, $"{Intents.Guest(1)} : 1")],
        };
        OverlayIntent first = LabNode.Overlay(Filtered(Intents.Netns("guest-0", node.Number, $"/run/netns/{guest}"))) with
        {
            OutboundNat = kind != "closed",
            Peers = [LabNode.Peer(other)],
            RemoteNics = [Intents.Remote("far", other, other)],
        };
        return new DataplaneIntent(
            node.Self with { UnderlayInterface = "eth0" },
            [first, .. Enumerable.Range(1, furtherNetworks).Select(Further)],
            [Intents.Vtep(1), Intents.Vtep(2)])
        {
            Groups = groups,
            Locals = [Intents.Lan with { LocalNics = [], Nat = Intents.Lan.Nat! with { Ports = [] } }],
            Transit = Intents.Transit(node.Number, other),
        };

        LocalNicIntent Filtered(LocalNicIntent nic) => nic with { Filter = groups.FilterOf(nic.Grouped, []) };

        OverlayIntent Further(int n) => first with
        {
            Name = $"net{n}",
            Uid = new NetworkUid((uint)(100 + n)),
            Vni = (uint)(10_000 + n),
            Bridge = $"kbr-net{n}",
            VxlanDevice = $"vxlan{10_000 + n}",
            Gateway = IPAddress.Parse($"10.88.{n}.1"),
            RemoteNics = [],
            LocalNics = [Filtered(Intents.Tap($"guest-{n}", 10 + n) with { Address = IPAddress.Parse($"10.88.{n}.2") })],
        };
    }
}
