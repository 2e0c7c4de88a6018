using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Nat;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>The rules of a group hold at every moment: while a guest starts, and while nft fails.</summary>
public sealed class GroupFilterTests(ITestOutputHelper output)
{
    private const int Dns = 53, Ssh = 22;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Few, to keep the suite short. <c>KCORE_TEST_STARTS=1000</c> starts the guest more often.</summary>
    private static readonly int Starts = int.Parse(Environment.GetEnvironmentVariable("KCORE_TEST_STARTS") ?? "20", CultureInfo.InvariantCulture);

    [Trait("Category", "slow")]
    [Fact]
    public Task A_guest_that_starts_again_and_again_is_never_reachable_on_a_closed_port() => OwnLan.OnAsync(2, output, async lan =>
    {
        (LanNode a, LanNode b) = (lan.Nodes[0], lan.Nodes[1]);
        a.Start();
        b.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "starts", "10.95.0");
        (await a.KctlAsync("create", "group", "db", "--member", "db", "--allow", $"any:{Dns}/udp")).OrThrow();
        Guest client = await network.AttachAsync(b, "client"), db = await network.AttachAsync(a, "db");

        // The client does not wait for answers to ARP, and so sends to the guest from the first moment.
        (await client.ExecAsync("ip", "neigh", "replace", db.Address, "lladdr", db.Nic.Mac, "dev", "eth0", "nud", "permanent")).OrThrow();
        AttachNicRequest again = new() { Name = db.Name, Network = network.Name, Netns = db.Namespace, Ip = db.Address, Mac = db.Nic.Mac };
        using Socket open = Listen(db, SocketType.Dgram, Dns), closed = Listen(db, SocketType.Dgram, Ssh), closedTcp = Listen(db, SocketType.Stream, Ssh);
        using CancellationTokenSource enough = new();
        Task<int> knocking = Task.Run(() => Netns.Run(client.Namespace, () => Knock(IPAddress.Parse(db.Address), enough.Token)));
        try
        {
            using NodeApi api = new(a.Socket, Timeout);
            for (int i = 0; i < Starts; i++)
            {
                Assert.Equal("", (await api.DetachAsync(network.Name, db.Name)).TestFacts);
                while (open.Available > 0)
                {
                    open.Receive(new byte[9]);
                }

                Assert.Equal("", (await api.AttachAsync(again)).TestFacts);
                await Until.SeenAsync(Timeout, "the client reaches the open port", () => Task.FromResult(open.Available > 0 ? null : "not yet"));
            }

            Assert.Equal((0, false), (closed.Available, closedTcp.Poll(TimeSpan.Zero, SelectMode.SelectRead)));

            // The client would have succeeded without the group.
            (await a.KctlAsync("delete", "group", "db")).OrThrow();
            await Until.SeenAsync(Timeout, "the client reaches the other ports", () =>
                Task.FromResult(closed.Available > 0 && closedTcp.Poll(TimeSpan.Zero, SelectMode.SelectRead) ? null : "not yet"));
        }
        finally
        {
            await enough.CancelAsync();
            output.WriteLine($"{Starts} starts, {await knocking} attempts to connect");
        }
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task If_nft_fails_the_old_rules_stay_and_status_says_so_and_deleted_rules_come_back() => OwnLan.OnAsync(1, output, async lan =>
    {
        LanNode node = lan.Nodes[0];
        node.Start(new DaemonSettings { LocksTables = false });
        await NodeLan.OneClusterAsync(lan.Nodes, Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "kept", "10.95.0");
        Guest db = await network.AttachAsync(node, "db"), web = await network.AttachAsync(node, "web");
        await using Echo dns = Echo.Udp(db, Dns, lan.Directory), ssh = Echo.Tcp(db, Ssh, lan.Directory);
        (await node.KctlAsync("create", "group", "db", "--member", "db", "--allow", $"any:{Dns}/udp")).OrThrow();
        await RulesHoldAsync();

        (await Netns.ExecAsync(node.Namespace, "nft", "delete", "table", "bridge", "kcore")).OrThrow();
        TimeSpan repaired = await Until.SeenAsync(Timeout, "the deleted rules are back", async () =>
            await Netns.ExecAsync(node.Namespace, "nft", "list", "set", "bridge", "kcore", "filtered") is var set && set.Stdout.Contains($"\"{db.Nic.Device}\"", StringComparison.Ordinal) ? null : set.ToString());
        output.WriteLine($"deleted rules are back after {repaired.TotalMilliseconds:0} ms");
        await RulesHoldAsync();

        await node.RestartAsync(locksTables: true);

        // Only the daemon sees this program instead of nft.
        string[] inDaemon = ["--target", $"{node.Pid}", "--mount"];
        string broken = Path.Combine(lan.Directory, "nft");
        Executable.Write(broken, "#!/bin/sh\necho 'Error: Could not process rule: Cannot allocate memory' >&2\nexit 1\n");
        await Command.OutputAsync("nsenter", [.. inDaemon, "mount", "--bind", broken, "/usr/sbin/nft"]);
        (await node.KctlAsync("set", "group", "db", "--allow", $"any:{Ssh}")).OrThrow();
        await Until.SeenAsync(Timeout, "status says that nft fails", async () =>
            await node.KctlAsync("status") is var status && status.ExitCode != 0 && status.Stdout.Contains("Cannot allocate memory", StringComparison.Ordinal) ? null : status.ToString());
        await RulesHoldAsync();

        await Command.OutputAsync("nsenter", [.. inDaemon, "umount", "--lazy", "/usr/sbin/nft"]);
        await Until.SeenAsync(Timeout, "the new rule holds", () => Echo.AskAsync(web.Namespace, $"TCP:{db.Address}:{Ssh}"));
        await Until.SeenAsync(Timeout, "the node is healthy", async () => await node.KctlAsync("status") is { ExitCode: not 0 } status ? status.ToString() : null);

        async Task RulesHoldAsync()
        {
            await Until.SeenAsync(Timeout, "the open port answers", () => Echo.AskAsync(web.Namespace, $"UDP:{db.Address}:{Dns}"));
            await Until.SeenAsync(Timeout, "the other port is closed", async () => await Echo.AskAsync(web.Namespace, $"TCP:{db.Address}:{Ssh}") is null ? "it answers" : null);
        }
    });

    private static Socket Listen(Guest guest, SocketType type, int port) => Netns.Run(guest.Namespace, () =>
    {
        Socket socket = new(AddressFamily.InterNetwork, type, ProtocolType.Unspecified);
        socket.Bind(new IPEndPoint(IPAddress.Any, port));
        if (type == SocketType.Stream)
        {
            socket.Listen();
        }

        return socket;
    });

    /// <summary>Tries to reach all ports every millisecond.</summary>
    /// <returns>The number of attempts for each port.</returns>
    private static int Knock(IPAddress target, CancellationToken enough)
    {
        using Socket udp = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        Queue<Socket> waiting = [];
        int count = 0;
        for (; !enough.IsCancellationRequested; count++)
        {
            udp.SendTo("knock"u8, new IPEndPoint(target, Dns));
            udp.SendTo("knock"u8, new IPEndPoint(target, Ssh));
            Socket tcp = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { Blocking = false };
            try
            {
                tcp.Connect(target, Ssh);
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.WouldBlock or SocketError.InProgress)
            {
                // The kernel has sent the first packet. An answer arrives within much less than 100 ms.
            }

            waiting.Enqueue(tcp);
            if (waiting.Count > 100)
            {
                waiting.Dequeue().Dispose();
            }

            Thread.Sleep(1);
        }

        foreach (Socket socket in waiting)
        {
            socket.Dispose();
        }

        return count;
    }
}
