using System.Net;
using System.Net.Sockets;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Sites;

/// <summary>The steps that the tests of hosts at different sites share.</summary>
internal static class SiteSteps
{
    public const string Network = "private";

    public const int MeshPort = 51820;

    /// <summary>Far more than the nodes send to each other by themselves in the same time.</summary>
    public const int TransferBytes = 256 * 1024;

    private const int Refused = 4;

    public static TimeSpan WaitTimeout { get; } = TimeSpan.FromMinutes(3);

    /// <summary>A host as the package leaves it: it has its own key and its own cluster.</summary>
    public static DaemonSettings Fresh { get; } = new() { SharedKey = false };

    /// <summary>Rules for <see cref="Internet.FilterAsync"/>.</summary>
    public static string[] OnlyMeshPort => [$"udp dport {MeshPort} accept", $"udp sport {MeshPort} accept", "drop"];

    public static Task OnInternetAsync(ITestOutputHelper log, Func<NodeLan, Internet, Task> test) => OwnLan.OnAsync(0, log, async lan =>
    {
        Assert.SkipUnless(File.Exists("/usr/bin/wireguard-go"), "needs the program wireguard-go (./dev setup installs it)");
        await test(lan, await Internet.CreateAsync(lan));
    });

    public static Task StartAsync(LanNode node, DaemonSettings settings)
    {
        node.Start(settings);
        return node.AnswersAsync(WaitTimeout);
    }

    public static async Task<string> TokenAsync(LanNode member, params string[] options) =>
        (await member.KctlAsync(["cluster", "token", .. options])).OrThrow().Stdout.Trim();

    public static Task<KctlResult> InstallAsync(LanNode host, string token) =>
        host.KctlAsync(["node", "install", "--token", token], WaitTimeout);

    public static void AssertRefused(KctlResult result, string text) =>
        Assert.True(result.ExitCode == Refused && result.Stderr.Contains(text, StringComparison.Ordinal), result.ToString());

    /// <summary>The network has no encryption of its own, so only the mesh can hide its traffic.</summary>
    public static async Task CreateNetworkAsync(LanNode node)
    {
        string[] options = ["--type", "vxlan", "--gateway-ip", "10.250.0.1", "--encryption", "none", "--wait"];
        (await node.KctlAsync(["create", "network", Network, .. options], WaitTimeout)).OrThrow();
    }

    public static Task<Guest> AttachAsync(NodeLan lan, LanNode node) => lan.AttachAsync(node, Network, $"on-{node.Name}");

    /// <summary>Returns the addresses that the members advertise, by their names.</summary>
    public static async Task<Dictionary<string, string>> AddressesAsync(LanNode asked) =>
        (await asked.StatusAsync()).Members.Where(m => m.Status == "alive").ToDictionary(m => m.Name, m => m.Address);

    /// <summary>Repeats <see cref="TryTransferAsync"/> until it succeeds.</summary>
    public static Task<TimeSpan> TransferAsync(Guest from, Guest to) =>
        Until.SeenAsync(WaitTimeout, $"TCP works between {from.Name} and {to.Name}", () => TryTransferAsync(from, to));

    /// <summary>Sends <see cref="TransferBytes"/> of the canary each way, in a new connection. Returns the failure, or null.</summary>
    private static async Task<string?> TryTransferAsync(Guest from, Guest to)
    {
        byte[] canary = Convert.FromHexString(CanaryWatch.Canary);
        byte[] data = [.. Enumerable.Repeat(canary, TransferBytes / canary.Length).SelectMany(bytes => bytes)];
        using Socket listener = Netns.Run(to.Namespace, NewSocket), client = Netns.Run(from.Namespace, NewSocket);
        listener.Bind(new IPEndPoint(IPAddress.Parse(to.Address), 0));
        listener.Listen();
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        try
        {
            await client.ConnectAsync(listener.LocalEndPoint!, deadline.Token);
            using Socket server = await listener.AcceptAsync(deadline.Token);
            await PassAsync(client, server, data, deadline.Token);
            await PassAsync(server, client, data, deadline.Token);
            return null;
        }
        catch (Exception e) when (e is SocketException or IOException or OperationCanceledException)
        {
            return $"from {from.Name} to {to.Name}, {(client.Connected ? "connected" : "not connected")}: {e.Message}";
        }

        static Socket NewSocket() => new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    }

    private static async Task PassAsync(Socket sender, Socket receiver, byte[] data, CancellationToken token)
    {
        byte[] received = new byte[data.Length];
        await using NetworkStream output = new(sender), input = new(receiver);
        await Task.WhenAll(output.WriteAsync(data, token).AsTask(), input.ReadExactlyAsync(received, token).AsTask());
        Assert.Equal(data, received);
    }
}
