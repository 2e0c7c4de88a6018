using System.Globalization;
using System.Security.Cryptography;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>A cluster in a LAN whose router is a DHCP server and sends router advertisements. The server knows a client only by its client id.</summary>
internal sealed class DhcpLan : IAsyncDisposable
{
    public const string Bridge = "kbr-lan", Card = "eth0", Router6 = "fd77::1";

    /// <summary>The test kit gives each host a static address before it boots. This unit removes it.</summary>
    private const string Unconfigure = """
        [Unit]
        DefaultDependencies=no
        Wants=network-pre.target
        Before=network-pre.target
        [Service]
        Type=oneshot
        RemainAfterExit=yes
        ExecStart=/bin/sh -c 'ip link set eth0 down; ip address flush dev eth0'
        [Install]
        WantedBy=sysinit.target
        """;

    private readonly SystemdLan _lan;
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-dhcp-lan").FullName;
    private BackgroundProcess? _server;

    private DhcpLan(SystemdLan lan) => _lan = lan;

    public IReadOnlyList<SystemdHost> Hosts => _lan.Hosts;

    /// <summary>The log of the DHCP server.</summary>
    public string Log => File.ReadAllText(Path.Combine(_directory, "log"));

    public static Task<DhcpLan> BootAsync(params (DebianRelease Release, CardSetup Setup)[] hosts) => BootAsync(hosts, InstallAsync);

    public static Task<DhcpLan> BootWithoutKcoreAsync(params (DebianRelease Release, CardSetup Setup)[] hosts) =>
        BootAsync(hosts, _ => Task.CompletedTask);

    public static async Task<string> LogsAsync(SystemdHost host) =>
        (await host.TryAsync("cat", $"/run/kcore/host-bridges/{Bridge}.log")).Stdout
        + await host.JournalAsync("kcore*")
        + await host.JournalAsync("systemd-networkd.service");

    /// <summary>Returns the IPv4 addresses and routes of a device, without its name.</summary>
    public static async Task<string> ConfigurationAsync(SystemdHost host, string device) => (await host.TryAsync(
        "sh",
        "-c",
        $"ip -o -4 address show dev {device} | awk '{{ print $4 }}'; ip -4 route show dev {device} | sort")).Stdout;

    /// <summary>Drops all requests to the DHCP server, until <see cref="ResumeServerAsync"/> is called.</summary>
    public Task SilenceServerAsync() =>
        RouterAsync("nft 'add table ip silent; add chain ip silent input { type filter hook input priority 0; udp dport 67 drop; }'");

    public Task ResumeServerAsync() => RouterAsync("nft delete table ip silent");

    /// <summary>The DHCP server returns after the hosts and without its leases. Only a host that asks for its address keeps it.</summary>
    public async Task CutPowerAsync(TimeSpan serverDelay)
    {
        await Task.WhenAll(Hosts.Select(host => host.PowerOffAsync()));
        await _server!.DisposeAsync();
        File.Delete(Path.Combine(_directory, "leases"));
        Task boots = Task.WhenAll(Hosts.Select(host => host.PowerOnAsync(Until.Timeout + serverDelay)));
        await Task.Delay(serverDelay);
        StartServer(first: 50);
        await boots;
    }

    /// <summary>Waits until the server has renewed the lease of each host once more.</summary>
    public async Task RenewedAsync(IEnumerable<SystemdHost> hosts)
    {
        int known = Log.Length;
        foreach (SystemdHost host in hosts)
        {
            string mac = (await host.RunAsync("cat", $"/sys/class/net/{Card}/address")).Trim();
            await Until.SeenAsync($"{host.Name} renews its lease", () => Task.FromResult(
                Log[known..].Split('\n').Any(l => l.Contains("DHCPACK", StringComparison.Ordinal) && l.Contains(mac, StringComparison.Ordinal)) ? null : Log));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _lan.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    private static async Task<DhcpLan> BootAsync((DebianRelease Release, CardSetup Setup)[] hosts, Func<DhcpLan, Task> finish)
    {
        Skip.For(SystemdLan.WhyNot());
        var lan = new DhcpLan(await SystemdLan.BootAsync([.. hosts.Select(h => h.Release)]));
        try
        {
            // Hosts drop their default route if the router does not forward (RFC 4861, 7.2.5).
            await lan.RouterAsync($"""
                echo 1 > /proc/sys/net/ipv6/conf/all/forwarding; echo 1 > /proc/sys/net/ipv6/conf/lan/addr_gen_mode
                ip -6 address flush dev lan; ip address add fe80::1/64 dev lan nodad; ip address add {Router6}/64 dev lan nodad
                """);
            lan.StartServer(first: 100);
            await Task.WhenAll(lan.Hosts.Select((host, i) => ConfigureAsync(host, hosts[i].Setup)));
            await finish(lan);
            return lan;
        }
        catch
        {
            await lan.DisposeAsync();
            throw;
        }
    }

    private static async Task InstallAsync(DhcpLan lan)
    {
        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
        await Task.WhenAll(lan.Hosts.Select(host => InstalledCluster.InstallAsync(host, PackageFile.Find(), key)));
        await Until.SeenAsync("the hosts are one cluster", async () =>
            (await lan.Hosts[0].TryAsync("kctl", "get", "nodes")).Stdout is var nodes && nodes.Split(" alive ").Length > lan.Hosts.Count
                ? null
                : nodes);
    }

    private static async Task ConfigureAsync(SystemdHost host, CardSetup setup)
    {
        string text = setup.Text.Replace("ADDRESS", host.Address.ToString(), StringComparison.Ordinal);
        await File.WriteAllTextAsync(host.PathOf(setup.File), text);
        await File.WriteAllTextAsync(host.PathOf("/etc/systemd/system/unconfigure.service"), Unconfigure);

        // A container has no device units. With the same secret, dhcpcd gives twins the same IPv6 addresses.
        await host.RunAsync("sh", "-ec", $"""
            grep -v sys-subsystem /lib/systemd/system/ifup@.service > /etc/systemd/system/ifup@.service
            mkdir -p /var/lib/dhcpcd; seq -s : 10 73 > /var/lib/dhcpcd/secret
            systemctl enable --now unconfigure; systemctl enable {setup.Service}; systemctl restart {setup.Service}
            [ {setup.Service} != networking ] || ifup {Card}
            """);
        await Until.SeenAsync($"{host.Name} has an address", async () =>
            await ConfigurationAsync(host, Card) is var now && now.Contains("default via", StringComparison.Ordinal) ? null : now);
    }

    /// <summary>
    /// Clients renew their leases every 8 s. A new dhcpcd replaces the kernel's default route for IPv6 until the next advertisement,
    /// which comes within a minute.
    /// </summary>
    private void StartServer(int first) => _server = BackgroundProcess.Start(
        "nsenter",
        InSwitch(
            "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=lan", "--no-ping", "--dhcp-authoritative",
            $"--dhcp-leasefile={_directory}/leases",
            $"--dhcp-range={SystemdLan.AddressOf(first)},{SystemdLan.AddressOf(200)},10m", "--dhcp-sequential-ip",
            "--dhcp-option=option:T1,8", $"--dhcp-option=option:dns-server,{SystemdLan.Router}", "--dhcp-range=fd77::,ra-only",
            "--ra-param=lan,60,1800"),
        Path.Combine(_directory, "log"));

    private async Task RouterAsync(string script) => (await Command.RunAsync("nsenter", InSwitch("sh", "-ec", script))).OrThrow();

    private string[] InSwitch(params string[] command) => ["--target", _lan.SwitchPid.ToString(CultureInfo.InvariantCulture), "--net", .. command];
}
