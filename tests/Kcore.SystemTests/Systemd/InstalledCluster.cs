using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Xunit.Sdk;

namespace Kcore.SystemTests.Systemd;

/// <summary>Three hosts with one cluster key and the package; nothing else is configured on them.</summary>
public class InstalledCluster : SharedFixture
{
    /// <summary>The group of all devices of Kcore, 0x6b63, in decimal as iproute2 prints it.</summary>
    internal const string DeviceGroup = "27491";

    internal const string PackageInHost = "/root/kcore.deb";

    private SystemdLan? _lan;
    private Task<NicInfo[]>? _guests;

    /// <summary>The booted hosts. If hosts cannot be booted, the test is skipped for the reason in <see cref="SystemdLan.WhyNot"/>.</summary>
    internal IReadOnlyList<SystemdHost> Hosts =>
        _lan?.Hosts ?? throw SkipException.ForSkip(SystemdLan.WhyNot() ?? "no hosts were booted");

    private protected virtual DebianRelease Release => DebianRelease.Bookworm;

    /// <summary>Must be called before each test. <c>HostsTest</c> does that.</summary>
    internal Task ReadyAsync() => RenewAsync();

    protected override async Task CreateAsync()
    {
        if (SystemdLan.WhyNot() is not null)
        {
            return;
        }

        string package = PackageFile.Find();
        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
        _lan = await SystemdLan.BootAsync(3, Release);
        await Task.WhenAll(_lan.Hosts.Select(async host =>
        {
            await LookBeforeAsync(host);
            await InstallAsync(host, package, key);
        }));
    }

    /// <summary>Prepares a host before the package is installed.</summary>
    private protected virtual Task LookBeforeAsync(SystemdHost host) => Task.CompletedTask;

    public override Task ThrowIfCrashedAsync() => _lan?.ThrowIfCrashedAsync() ?? Task.CompletedTask;

    public override async ValueTask DisposeAsync()
    {
        await using SystemdLan? ended = _lan;
        (_lan, _guests) = (null, null);
    }

    /// <summary>Waits until every node sees all three nodes alive, in one cluster with one catalog.</summary>
    internal async Task AgreeAsync(TimeSpan within)
    {
        try
        {
            await Until.SeenAsync(within, "three members alive on every host, one cluster, one digest", LookAsync);
        }
        catch (NotInTimeException e)
        {
            string[] journals = await Task.WhenAll(Hosts.Select(host => host.JournalAsync("kcored.service")));
            throw new InvalidOperationException($"{e.Message}\n{string.Join('\n', journals)}", e);
        }
    }

    private async Task<string?> LookAsync()
    {
        // Exit code 9 (degraded) still prints the report, so only the output counts here.
        CommandResult[] answers = await Task.WhenAll(Hosts.Select(host => host.TryAsync("kctl", "status", "-o", "json")));
        StatusReport[] reports = [.. answers.Select(a => JsonSerializer.Deserialize(a.Stdout, ApiJson.Default.StatusReport)!)];
        return reports.All(r => r.Members.Count(m => m.Status is "alive") == 3)
            && reports.Select(r => r.ClusterId).Distinct(StringComparer.Ordinal).Count() == 1
            && reports.Select(r => r.Digest).Distinct(StringComparer.Ordinal).Count() == 1
            ? null
            : string.Join('\n', answers.Select(a => a.ToString()));
    }

    /// <summary>
    /// Creates the network <c>private</c> and a guest on every host: a namespace with a NIC. Only the first call creates them.
    /// No lock is needed, because tests of one cluster run one after the other.
    /// </summary>
    /// <returns>The guests' NICs, in the order of the hosts.</returns>
    internal Task<NicInfo[]> GuestsAsync() => _guests ??= ConnectGuestsAsync();

    private async Task<NicInfo[]> ConnectGuestsAsync()
    {
        await AgreeAsync(Until.Timeout);
        await Hosts[0].RunAsync(
            "kctl", "create", "network", "private", "--external-ip", Hosts[0].Address.ToString(),
            "--gateway-ip", "10.250.0.1", "--internal-netmask", "255.255.255.0", "--type", "vxlan");
        List<NicInfo> nics = [];
        foreach (SystemdHost host in Hosts)
        {
            await Until.SeenAsync($"network private on {host.Name}", async () =>
                (await host.TryAsync("kctl", "get", "networks")).Stdout is var list && list.Contains("private", StringComparison.Ordinal)
                    ? null
                    : list);
            await host.RunAsync("ip", "netns", "add", "guest");
            string json = await host.RunAsync(
                "kctl", "attach", "nic", $"guest-{host.Name}", "--network", "private", "--netns", "guest", "-o", "json");
            nics.Add(JsonSerializer.Deserialize(json, ApiJson.Default.NicInfo)!);
        }

        return [.. nics];
    }

    /// <summary>The address of a NIC without its prefix length.</summary>
    internal static string AddressOf(NicInfo nic) =>
        nic.Address?.Split('/')[0] ?? throw new InvalidOperationException($"{nic.Name} has no address: {nic.Reason}");

    /// <summary>Pings every 10 ms from a guest while <paramref name="meanwhile"/> runs, and reports the lost requests.</summary>
    internal static async Task<PingReport> PingWhileAsync(SystemdHost from, string address, Func<Task> meanwhile, string netns = "guest")
    {
        string log = Path.GetTempFileName();
        try
        {
            await using BackgroundProcess ping = from.Start(
                ["ip", "netns", "exec", netns, "ping", "-n", "-D", "-i", "0.01", address], log);
            await Task.Delay(TimeSpan.FromSeconds(1));
            PingReport report;
            try
            {
                await meanwhile();
                await Task.Delay(TimeSpan.FromSeconds(1));
                report = await ContinuousPing.ReportUntilNowAsync(log);
            }
            finally
            {
                // Send the signal inside the host, because nsenter does not forward it and ping would never end.
                await from.RunAsync("pkill", "-INT", "-x", "ping");
            }

            await ping.WaitForExitAsync();
            return report;
        }
        finally
        {
            File.Delete(log);
        }
    }

    internal static async Task InstallAsync(SystemdHost host, string package, string key)
    {
        Directory.CreateDirectory(host.PathOf("/etc/kcore"));
        string keyFile = host.PathOf("/etc/kcore/cluster.key");
        await using (FileStream file = new(keyFile, new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        }))
        {
            await file.WriteAsync(System.Text.Encoding.ASCII.GetBytes(key));
        }

        File.Copy(package, host.PathOf(PackageInHost));
        CommandResult installed = await host.TryAsync(["dpkg", "--install", PackageInHost], TimeSpan.FromMinutes(2));
        if (installed.ExitCode != 0)
        {
            throw new InvalidOperationException($"{installed}\n{await host.JournalAsync("kcored.service")}");
        }
    }
}
