using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Faults;

/// <summary>
/// Three nodes with guests on a plain, an encrypted and a nat network. Faults are injected on the second node or on its way to the others.
/// </summary>
internal sealed partial class FaultLab : IAsyncDisposable
{
    private const int EchoRequests = 10;

    private readonly List<BackgroundProcess> _programs = [];
    private Guest[] _plain = [];
    private Guest[] _secret = [];
    private Guest _inside = null!;

    private FaultLab(NodeLan lan, SmallDisk disk) => (Lan, Disk) = (lan, disk);

    public NodeLan Lan { get; }

    public SmallDisk Disk { get; }

    public LanNode Neighbour => Lan.Nodes[0];

    public LanNode Affected => Lan.Nodes[1];

    /// <summary>The guest of the plain network on the affected node.</summary>
    public Guest Guest => _plain[1];

    public Guest Peer => _plain[0];

    public static async Task<FaultLab> CreateAsync()
    {
        NodeLan lan = await NodeLan.CreateAsync(3);
        FaultLab lab = new(lan, await SmallDisk.MountAsync(lan.Nodes[1]));
        try
        {
            await lab.FormAsync();
            return lab;
        }
        catch
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    /// <summary>Runs commands on the affected host.</summary>
    public Task HostAsync(params IReadOnlyList<string> commands) => RunAsync(Affected.Namespace, commands);

    /// <summary>Runs commands on the switch between the hosts. The port of the affected host is called p2.</summary>
    public Task SwitchAsync(params IReadOnlyList<string> commands) => RunAsync(Lan.Switch, commands);

    public static async Task RunAsync(string netns, IReadOnlyList<string> commands)
    {
        foreach (string command in commands)
        {
            (await Netns.ExecAsync(netns, command.Split(' '))).OrThrow();
        }
    }

    /// <summary>Creates a table with one chain in the host's own firewall.</summary>
    public Task FirewallAsync(string hook, string rule, string policy = "accept") =>
        NftAsync(Affected.Namespace, $"table inet site {{ chain {hook} {{ type filter hook {hook} priority 0; policy {policy}; {rule} }}; }}\n");

    public Task NoFirewallAsync() => NftAsync(Affected.Namespace, "delete table inet site\n");

    /// <summary>Drops matching frames on their way to and from the affected host.</summary>
    public Task BlockAsync(string match) => NftAsync(
        Lan.Switch, $"table bridge fault {{ chain forward {{ type filter hook forward priority 0; iifname p2 {match} drop; oifname p2 {match} drop; }}; }}\n");

    /// <summary>Starts a program that runs on the affected host until the fault is healed.</summary>
    public void Start(params IReadOnlyList<string> command) => _programs.Add(BackgroundProcess.Start(
        "ip", ["netns", "exec", Affected.Namespace, .. command], Path.Combine(Lan.Directory, $"program-{_programs.Count}.log")));

    public async Task EndProgramsAsync()
    {
        foreach (BackgroundProcess program in _programs)
        {
            await program.DisposeAsync();
        }

        _programs.Clear();
    }

    /// <summary>Runs an action while the daemon of the affected host is paused, so that it cannot repair the change meanwhile.</summary>
    public async Task BehindItsBackAsync(Func<Task> act)
    {
        Affected.Pause();
        try
        {
            await act();
        }
        finally
        {
            Affected.Resume();
        }
    }

    /// <summary>Ends servers and lets another program use their port.</summary>
    public Task OccupyAsync(string servers, string port) => BehindItsBackAsync(async () =>
    {
        await SignalAsync(servers, Signal.Kill);

        // A killed server keeps its port until it has ended, and socat does not try again.
        await Until.SeenAsync("the port is free", async () =>
            (await Netns.ExecAsync(Affected.Namespace, ["ss", "-Hlnu", $"sport = :{port.Split(',')[0]}"])).Stdout is { Length: > 0 } used ? used : null);
        Start("socat", "-u", $"UDP4-RECV:{port}", "OPEN:/dev/null");
        await Until.SeenAsync("socat has the port", async () =>
            (await Netns.ExecAsync(Affected.Namespace, ["ss", "-Hlnup"])).Stdout.Contains("socat", StringComparison.Ordinal) ? null : "not yet");
    });

    /// <summary>Sends a signal to all programs of the affected host whose command line contains these words.</summary>
    public async Task SignalAsync(string words, Signal signal)
    {
        int count = 0;
        foreach (string pid in (await Command.OutputAsync("ip", "netns", "pids", Affected.Namespace)).Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            string path = $"/proc/{pid.Trim()}/cmdline";
            if (File.Exists(path) && (await File.ReadAllTextAsync(path)).Replace('\0', ' ').Contains(words, StringComparison.Ordinal))
            {
                await Command.OutputAsync("kill", string.Create(CultureInfo.InvariantCulture, $"-{(int)signal}"), pid.Trim());
                count++;
            }
        }

        if (count == 0)
        {
            throw new InvalidOperationException($"no program of {Affected.Name} has '{words}' in its command line");
        }
    }

    /// <summary>Returns the networks on which the guest of the affected node loses traffic, and how much it loses.</summary>
    /// <returns>Empty when all echo requests were answered and the DHCP server gave an address.</returns>
    public async Task<string> LostAsync()
    {
        Task<int> plain = LostAsync(_plain[1], _plain[0].Address), secret = LostAsync(_secret[1], _secret[0].Address), outside = LostAsync(_inside, NodeLan.Outside);
        Task<DhcpLease?> lease = DhcpExchange.RunAsync(_inside.Namespace, "eth0", TimeSpan.FromSeconds(4));
        await Task.WhenAll(plain, secret, outside, lease);
        string?[] lost =
        [
            Text("plain", await plain), Text("encrypted", await secret), Text("nat", await outside), await lease is null ? "DHCP" : null,
        ];
        return string.Join(", ", lost.OfType<string>());

        static string? Text(string network, int count) => count == 0 ? null
            : count == EchoRequests ? network
            : string.Create(CultureInfo.InvariantCulture, $"{network} ({count * 100 / EchoRequests} %)");
    }

    /// <summary>Runs `kctl status` and `kctl doctor`.</summary>
    public static async Task<Answers> AskAsync(LanNode node) =>
        new(await node.StatusAsync(), (await node.KctlAsync("doctor", "-o", "json")).Read(ApiJson.Default.DoctorReport));

    /// <summary>Waits until all nodes are well and no guest loses traffic.</summary>
    /// <exception cref="NotInTimeException">A problem remains. The message names it.</exception>
    public Task<TimeSpan> WellAsync(TimeSpan within) => Until.SeenAsync(within, "all nodes are well and all guests answer", async () =>
    {
        foreach (LanNode node in Lan.Nodes)
        {
            StatusReport status = await node.StatusAsync();
            if (!status.Degraded.IsEmpty)
            {
                return $"{node.Name}: {string.Join("; ", status.Degraded)}";
            }
        }

        return await LostAsync() is { Length: > 0 } lost ? $"lost: {lost}" : null;
    });

    public async ValueTask DisposeAsync()
    {
        await EndProgramsAsync();
        if (Affected.IsRunning)
        {
            await Affected.KillAsync();
        }

        await Disk.DisposeAsync();
        await Lan.DisposeAsync();
    }

    private async Task FormAsync()
    {
        foreach (LanNode node in Lan.Nodes)
        {
            node.Start();
        }

        await NodeLan.OneClusterAsync(Lan.Nodes, TimeSpan.FromMinutes(2));
        (await Neighbour.KctlAsync("create", "network", "plain", "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--wait")).OrThrow();
        (await Neighbour.KctlAsync("create", "network", "secret", "--type", "vxlan", "--gateway-ip", "10.91.0.1", "--encryption", "wireguard", "--wait", "--timeout", "60s")).OrThrow();
        (await Affected.KctlAsync("create", "network", "inside", "--type", "nat", "--gateway-ip", "10.92.0.1", "--wait")).OrThrow();
        _plain = [await Lan.AttachAsync(Neighbour, "plain", "plain-a"), await Lan.AttachAsync(Affected, "plain", "plain-b")];
        _secret = [await Lan.AttachAsync(Neighbour, "secret", "secret-a"), await Lan.AttachAsync(Affected, "secret", "secret-b")];
        _inside = await Lan.AttachAsync(Affected, "inside", "inside-b");
        await NodeLan.SettledAsync(Lan.Nodes);
        await WellAsync(TimeSpan.FromMinutes(1));
    }

    /// <summary>Sends requests as large as the guest's MTU allows, because some faults lose only large packets.</summary>
    private static async Task<int> LostAsync(Guest guest, string target)
    {
        const int Headers = 28;
        CommandResult result = await guest.ExecAsync(
            "ping", "-n", "-q", "-M", "dont", "-c", $"{EchoRequests}", "-i", "0.1", "-W", "1", "-s", $"{guest.Nic.Mtu - Headers}", target);
        Match received = Received().Match(result.Stdout);
        return EchoRequests - (received.Success ? int.Parse(received.Groups["count"].ValueSpan, CultureInfo.InvariantCulture) : 0);
    }

    private static async Task NftAsync(string netns, string commands) =>
        (await Command.RunAsync("ip", ["netns", "exec", netns, "nft", "-f", "-"], input: commands)).OrThrow();

    [GeneratedRegex(@"(?<count>\d+) received", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Received();
}
