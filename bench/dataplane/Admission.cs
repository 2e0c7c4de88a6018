using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Dataplane;

/// <summary>
/// Measures how soon every host admits a new member of a group that has 5,000 members. Three real daemons have these guests and one
/// server each. The members may ask the servers, and nobody else may.
/// </summary>
internal static class Admission
{
    private const int Members = 5000;
    private const int AtOnce = 32;
    private const int Port = 53;

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);

    /// <summary>The kernel allows 1,023 ports for each bridge.</summary>
    private static readonly string[] _networks = ["full-0", "full-1"];

    public static async Task RunAsync(int rounds)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(3);
        foreach (LanNode node in lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(lan.Nodes, _timeout);
        LanNode asked = lan.Nodes[0];
        for (int i = 0; i < _networks.Length; i++)
        {
            (await asked.KctlAsync("create", "network", _networks[i], "--type", "vxlan", "--gateway-ip", $"10.90.{i * 16}.1/20", "--wait")).OrThrow();
        }

        (await asked.KctlAsync("create", "group", "many", "--member", "guest-*")).OrThrow();
        (await asked.KctlAsync("create", "group", "servers", "--member", "server-*", "--allow", $"many:{Port}/udp")).OrThrow();
        Guest[] servers = [.. await Task.WhenAll(lan.Nodes.Select(n => lan.AttachAsync(n, _networks[0], $"server-{n.Name}")))];
        using CancellationTokenSource enough = new();
        Task[] answering = [.. servers.Select(s => AnswerAsync(s, enough.Token))];
        await FillAsync(lan);

        Guest late = await lan.AttachAsync(asked, _networks[0], "late");
        Samples joined = new(), started = new();
        for (int round = 0; round < rounds; round++)
        {
            await Task.WhenAll(lan.Nodes.Select(Growth.RestAsync));
            (await asked.KctlAsync("set", "group", "many", "--member", late.Name)).OrThrow();
            joined.Add(Admitted(late, servers));
            (await asked.KctlAsync("set", "group", "many", "--remove-member", late.Name)).OrThrow();

            Guest guest = await lan.AttachAsync(lan.Nodes[round % lan.Nodes.Count], _networks[0], $"guest-new-{round}");
            started.Add(Admitted(guest, servers));
        }

        Console.WriteLine($"A group of {Members} guests on {lan.Nodes.Count} hosts. After the command has returned, all hosts admit");
        Console.WriteLine($"  a running guest that became a member: {joined.Text("0")} ms");
        Console.WriteLine($"  a new guest whose name is a member: {started.Text("0")} ms");
        await enough.CancelAsync();
        await Task.WhenAll(answering);
    }

    private static async Task FillAsync(NodeLan lan)
    {
        long begun = Stopwatch.GetTimestamp();
        NodeApi[] apis = [.. lan.Nodes.Select(n => new NodeApi(n.Socket, _timeout))];
        await Parallel.ForEachAsync(Enumerable.Range(0, Members), new ParallelOptions { MaxDegreeOfParallelism = AtOnce }, async (i, _) =>
        {
            ApiAnswer<NicInfo> answer = await apis[i % apis.Length].AttachAsync(_networks[i / apis.Length % _networks.Length], $"guest-{i}");
            if (answer.Value is null)
            {
                throw new InvalidOperationException(answer.TestFacts);
            }
        });
        Array.ForEach(apis, a => a.Dispose());
        await NodeLan.SettledAsync(lan.Nodes);
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  {Members} guests were attached in {Stopwatch.GetElapsedTime(begun).TotalSeconds:0} s"));
    }

    /// <summary>Sends back what the guest receives.</summary>
    private static async Task AnswerAsync(Guest server, CancellationToken token)
    {
        using Socket socket = Open(server, Port);
        byte[] buffer = new byte[100];
        try
        {
            while (true)
            {
                SocketReceiveFromResult question = await socket.ReceiveFromAsync(buffer, new IPEndPoint(IPAddress.Any, 0), token);
                await socket.SendToAsync(buffer.AsMemory(0, question.ReceivedBytes), question.RemoteEndPoint, token);
            }
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // The benchmark is over.
        }
    }

    /// <summary>Asks all servers until each has answered. Returns the time in milliseconds.</summary>
    private static double Admitted(Guest guest, Guest[] servers)
    {
        long begun = Stopwatch.GetTimestamp();

        // A new port, because packets to a port that a server has answered are admitted for some minutes.
        using Socket socket = Open(guest, 0);
        List<IPEndPoint> silent = [.. servers.Select(s => new IPEndPoint(IPAddress.Parse(s.Address), Port))];
        byte[] buffer = new byte[100];
        while (silent.Count > 0)
        {
            foreach (IPEndPoint server in silent)
            {
                socket.SendTo("question"u8, server);
            }

            while (socket.Poll(TimeSpan.FromMilliseconds(1), SelectMode.SelectRead))
            {
                EndPoint from = new IPEndPoint(IPAddress.Any, 0);
                socket.ReceiveFrom(buffer, ref from);
                silent.Remove((IPEndPoint)from);
            }

            if (Stopwatch.GetElapsedTime(begun) > _timeout)
            {
                throw new TimeoutException($"no answer from {string.Join(", ", silent)}");
            }
        }

        return Stopwatch.GetElapsedTime(begun).TotalMilliseconds;
    }

    private static Socket Open(Guest guest, int port) => Netns.Run(guest.Namespace, () =>
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Any, port));
        return socket;
    });
}
