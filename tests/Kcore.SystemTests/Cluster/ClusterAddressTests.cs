using System.Net;
using System.Net.Sockets;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Lab.LanClient;

namespace Kcore.SystemTests.Cluster;

/// <summary>The address of the cluster, as a computer in the LAN sees it.</summary>
public sealed class ClusterAddressTests(ITestOutputHelper output)
{
    private const int Port = 80, NatPort = 81;

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(90);

    [Fact]
    public Task All_ports_answer_at_the_address_during_a_restart_and_after_it_has_moved() => OnAsync(async (lan, client) =>
    {
        (LanNode a, LanNode c) = (lan.Nodes[0], lan.Nodes[2]);
        await RefusedAsync(a, "10.77.0.100", "10.77.0.100 is in use by the machine ");
        await RefusedAsync(a, c.Address, $"is in use by node {c.Name}");
        await RefusedAsync(a, "10.77.0.255", "is the broadcast address of 10.77.0.0/24");
        await RefusedAsync(a, "10.77.0.50/16", "the LAN of 10.77.0.50 is 10.77.0.0/24, not a /16");
        await RefusedAsync(a, "10.78.0.50", $"{c.Name}: 10.77.0.0/24 on eth0");

        (await a.KctlAsync("create", "network", "shop", "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait")).OrThrow();
        (await a.KctlAsync("set", "network", "shop", "--publish", $"{Port}:web:{Port}")).OrThrow();
        LanNode holder = await SetAsync(lan), other = lan.Nodes.Last(n => n != holder);
        (await other.KctlAsync("create", "network", "lab", "--gateway-ip", "10.91.0.1", "--publish", $"{NatPort}:app:{Port}")).OrThrow();
        await using Echo web = Echo.Tcp(await lan.AttachAsync(other, "shop", "web"), Port, lan.Directory);
        await using Echo app = Echo.Tcp(await lan.AttachAsync(other, "lab", "app"), Port, lan.Directory);
        await PortsAnswerAsync(client.Namespace);
        await PortsAnswerAsync(holder.Namespace);
        await client.GetsWebUiAsync();
        Assert.Contains($"http://{ClusterAddress}:{NatPort}", (await other.KctlAsync("describe", "network", "lab")).Stdout, StringComparison.Ordinal);

        using Socket open = Netns.Run(client.Namespace, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        await open.ConnectAsync(IPAddress.Parse(ClusterAddress), Port);
        await holder.TerminateAsync();
        await EchoesAsync(open);
        holder.Start(holder.Settings);
        await NodeLan.OneClusterAsync(lan.Nodes, _timeout);
        await EchoesAsync(open);
        Assert.Equal([holder], await OwnersAsync(lan.Nodes));

        // After the move, the end of the connection would not reach the server.
        open.Shutdown(SocketShutdown.Send);
        Assert.Equal(0, await open.ReceiveAsync(new byte[1]).WaitAsync(_timeout));

        (await holder.KctlAsync("node", "drain", holder.Name)).OrThrow();
        await MovesAsync(lan, from: holder);
        await PortsAnswerAsync(client.Namespace);

        (await a.KctlAsync("set", "cluster", "--address", "off")).OrThrow();
        await Until.SeenAsync("no node has the address", async () => await OwnersAsync(lan.Nodes) is [var owner, ..] ? owner.Name : null);
    });

    [Trait("Category", "slow")]
    [Trait(Durations.Bench, Durations.Reactions)]
    [Fact]
    public Task Only_the_side_with_the_quorum_keeps_the_address_and_a_daemon_that_hangs_loses_it() => OnAsync(async (lan, client) =>
    {
        // The client reaches both sides of the split.
        LanNode first = await SetAsync(lan);
        Assert.Equal(1, await client.CountOwnersAsync());
        await lan.SplitAsync([first], [.. lan.Nodes.Where(n => n != first)]);
        output.Took("address-split", await MovesAsync(lan, from: first));
        Assert.Equal(1, await client.CountOwnersAsync());
        await client.GetsWebUiAsync();
        await Until.SeenAsync(_timeout, "the minority reports its state", async () =>
            (await first.ClusterAsync()).Address is { Node: null, Problem: { } problem } && problem.Contains("it has no quorum", StringComparison.Ordinal)
                ? null
                : "it does not");

        LanNode second = Assert.Single(await OwnersAsync(lan.Nodes));
        await lan.HealAsync();
        await NodeLan.OneClusterAsync(lan.Nodes, _timeout);
        Assert.Equal([second], await OwnersAsync(lan.Nodes));

        second.Pause();
        await MovesAsync(lan, from: second);
        second.Resume();
        await NodeLan.OneClusterAsync(lan.Nodes, _timeout);

        LanNode third = Assert.Single(await OwnersAsync(lan.Nodes));
        (await Netns.ExecAsync(lan.Switch, "ip", "link", "set", $"p{third.Address.Split('.')[^1]}", "down")).OrThrow();
        await MovesAsync(lan, from: third);
        await client.GetsWebUiAsync();
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_stranger_at_the_address_is_a_finding_until_it_leaves() => OnAsync(async (lan, client) =>
    {
        const string Mac = "02:00:00:00:00:64", Uses = $"uses the address {ClusterAddress} of the cluster";
        LanNode holder = await SetAsync(lan), other = lan.Nodes.First(n => n != holder);

        // This NIC answers the probes of its own host.
        await lan.AddCardAsync(holder, "eth1");
        (await Netns.ExecAsync(holder.Namespace, "ip", "link", "set", "eth1", "up")).OrThrow();

        (await Netns.ExecAsync(client.Namespace, "ip", "link", "set", "eth0", "address", Mac)).OrThrow();
        (await Netns.ExecAsync(client.Namespace, "ip", "address", "add", $"{ClusterAddress}/32", "dev", "eth0")).OrThrow();
        await Until.SeenAsync(2 * _timeout, "another node names the stranger", async () =>
            (await other.KctlAsync("status")).Stdout is var shown && shown.Contains($"{Mac} {Uses}", StringComparison.Ordinal)
                ? null
                : shown);
        Assert.Equal([holder], await OwnersAsync(lan.Nodes));

        (await Netns.ExecAsync(client.Namespace, "ip", "address", "delete", $"{ClusterAddress}/32", "dev", "eth0")).OrThrow();
        await Until.SeenAsync(_timeout, "the finding ends", async () =>
            (await other.KctlAsync("status")).Stdout is var shown && shown.Contains(Uses, StringComparison.Ordinal) ? shown : null);
        await client.GetsWebUiAsync();
    });

    private static async Task RefusedAsync(LanNode node, string address, string cause)
    {
        KctlResult refused = await node.KctlAsync("set", "cluster", "--address", address);
        Assert.Contains(cause, refused.Stderr, StringComparison.Ordinal);
        Assert.Null((await node.ClusterAsync()).Address);
    }

    /// <returns>The node that has the address.</returns>
    private static async Task<LanNode> SetAsync(NodeLan lan)
    {
        KctlResult set = (await lan.Nodes[1].KctlAsync(["set", "cluster", "--address", ClusterAddress, "--https", HttpsPort], _timeout)).OrThrow();
        Assert.Contains($"https://{ClusterAddress}:{HttpsPort}", set.Stdout, StringComparison.Ordinal);
        LanNode? holder = null;
        await Until.SeenAsync(_timeout, "all nodes name the same holder", async () =>
        {
            string?[] names = await Task.WhenAll(lan.Nodes.Select(async n => (await n.ClusterAsync()).Address?.Node));
            holder = await OwnersAsync(lan.Nodes) is [var only] && names.All(name => name == only.Name) ? only : null;
            return holder is null ? string.Join(", ", names) : null;
        });
        return holder!;
    }

    private static Task<TimeSpan> MovesAsync(NodeLan lan, LanNode from) => Until.SeenAsync(_timeout, $"the address has left {from.Name}", async () =>
        await OwnersAsync(lan.Nodes) is var owners && owners is [var only] && only != from ? null : $"[{string.Join(", ", owners.Select(o => o.Name))}]");

    private static async Task PortsAnswerAsync(string netns)
    {
        foreach (int port in (int[])[Port, NatPort])
        {
            await Until.SeenAsync(_timeout, $"port {port} answers", () => Echo.AskAsync(netns, $"TCP:{ClusterAddress}:{port}"));
        }
    }

    private static async Task EchoesAsync(Socket connection)
    {
        byte[] answer = new byte[1];
        await connection.SendAsync(new byte[] { 7 });
        Assert.Equal((1, 7), (await connection.ReceiveAsync(answer).WaitAsync(_timeout), answer[0]));
    }

    private Task OnAsync(Func<NodeLan, LanClient, Task> test) => OwnLan.OnAsync(3, output, async lan =>
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(new DaemonSettings());
        }

        await NodeLan.OneClusterAsync(lan.Nodes, _timeout);
        await FaultCourse.VotersAsync(lan, 3);
        await test(lan, await AddAsync(lan));
    });
}
