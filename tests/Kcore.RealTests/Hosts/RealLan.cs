using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using Kcore.TestKit.Crashes;
using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Hosts;

/// <summary>
/// A network namespace with a switch, which passes the tags of VLANs. The namespace is also the router of the hosts and everything behind it. It has no route
/// to the subnets of guests, so a guest gets an answer only if its host translates its address.
/// </summary>
internal sealed class RealLan : IAsyncDisposable
{
    public const string Router = "10.69.0.254";

    /// <summary>An address behind every router (RFC 5737).</summary>
    public const string Outside = "203.0.113.9";

    private readonly List<BackgroundProcess> _programs = [];

    private RealLan(string id) => (Netns, Directory) = ($"kl{id}-real", Path.Combine(Path.GetTempPath(), $"kcore-lan-{id}"));

    /// <summary>After a test process was killed, <c>./dev</c> finds the namespace and the directory by their names and removes them.</summary>
    public string Netns { get; }

    /// <summary>Has the disks and the logs of the hosts.</summary>
    public string Directory { get; }

    /// <summary>The hosts that have booted.</summary>
    public ConcurrentBag<RealHost> Hosts { get; } = [];

    public static async Task<RealLan> CreateAsync()
    {
        RealLan lan = new(RandomNumberGenerator.GetHexString(6, lowercase: true));
        System.IO.Directory.CreateDirectory(lan.Directory);
        await File.WriteAllTextAsync(Path.Combine(lan.Directory, "owner"), Environment.ProcessId.ToString(CultureInfo.InvariantCulture));
        await Command.OutputAsync("ip", "netns", "add", lan.Netns);
        await lan.RunAsync($"""
            sysctl -qew net.ipv4.ip_forward=0 net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
            ip link add switch up type bridge mcast_snooping 0
            ip address add {Router}/24 dev switch
            ip link set lo up
            ip address add {Outside} dev lo
            """);
        lan.Start("outside", "sh", "-c", Witness("lan"));
        return lan;
    }

    /// <summary>A shell command for a server on port 7000. It answers with its name and the address under which it sees the client.</summary>
    public static string Witness(string name) => $"exec socat TCP4-LISTEN:7000,reuseaddr,fork SYSTEM:'echo {name} $SOCAT_PEERADDR'";

    /// <summary>A shell command that prints the answer of the <see cref="Witness"/> at an address.</summary>
    public static string Ask(string address) => $"socat -T 20 -u TCP4:{address}:7000,connect-timeout=20 -";

    /// <summary>Runs a shell script in the namespace, and returns its output.</summary>
    public async Task<string> RunAsync(string script) => (await TryAsync(["sh", "-ec", script], TimeSpan.FromMinutes(2))).OrThrow().Stdout.Trim();

    public Task<CommandResult> TryAsync(IReadOnlyList<string> command, TimeSpan limit, string? input = null) =>
        Command.RunAsync("ip", ["netns", "exec", Netns, .. command], input: input, limit: limit);

    /// <summary>Starts a program in the namespace. It ends with the LAN at the latest.</summary>
    public BackgroundProcess Start(string name, params IReadOnlyList<string> command)
    {
        var program = BackgroundProcess.Start("ip", ["netns", "exec", Netns, .. command], Path.Combine(Directory, $"{name}.log"));
        _programs.Add(program);
        return program;
    }

    /// <summary>Returns one line for each frame that matches a filter of tcpdump and crosses the switch while <paramref name="meanwhile"/> runs.</summary>
    public async Task<string[]> CaptureAsync(string filter, Func<Task> meanwhile)
    {
        BackgroundProcess capture = Start($"capture-{_programs.Count}", "tcpdump", "--immediate-mode", "-c", "100", "-enqli", "switch", filter);
        await TestKit.Until.SeenAsync(TimeSpan.FromMinutes(1), "tcpdump listens", async () =>
            File.Exists(capture.LogPath) && (await File.ReadAllTextAsync(capture.LogPath)).Contains("listening on", StringComparison.Ordinal)
                ? null : "not yet");
        try
        {
            await meanwhile();
        }
        finally
        {
            capture.Signal(Signal.Interrupt);
            await capture.WaitForExitAsync();
        }

        return [.. (await File.ReadAllLinesAsync(capture.LogPath)).Where(line => line.Contains(" > ", StringComparison.Ordinal))];
    }

    /// <inheritdoc cref="CrashRecord.ThrowIfAny"/>
    public async Task ThrowIfCrashedAsync() => CrashRecord.ThrowIfAny(await Task.WhenAll(Hosts.Select(host => host.ReadCrashesAsync())));

    /// <exception cref="DaemonCrashedException">A daemon has crashed. The LAN is removed nevertheless.</exception>
    public async ValueTask DisposeAsync()
    {
        try
        {
            await ThrowIfCrashedAsync();
        }
        finally
        {
            await RemoveAsync();
        }
    }

    private async Task RemoveAsync()
    {
        // This includes the connections of ssh that stay open in the background.
        await Command.RunAsync("sh", ["-c", "ip netns pids \"$0\" | xargs -r kill -9", Netns]);
        foreach (BackgroundProcess program in _programs)
        {
            await program.DisposeAsync();
        }

        await Command.OutputAsync("ip", "netns", "delete", Netns);
        System.IO.Directory.Delete(Directory, recursive: true);
    }
}
