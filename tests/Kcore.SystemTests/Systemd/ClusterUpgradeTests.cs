using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

[Trait("Category", "slow")]
public sealed class ClusterUpgradeTests(ITestOutputHelper output)
{
    /// <summary>The commit of the last release.</summary>
    internal const string LastRelease = "8febbfe";

    private const string Web = "10.250.0.2", Db = "10.250.0.3";

    private const string Furnish = """
        printf '%s\n' 'timeout 1 cat > /dev/null' "printf 'HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n'" > /root/receiver
        systemd-run systemd-socket-activate --listen=127.0.0.1:8080 --accept --inetd sh /root/receiver
        mkdir /srv/backup
        kctl backup vm --all --to /srv/backup --new
        kctl create backup nightly --to /srv/backup --node h1 --keep-daily 7
        kctl set cluster --https 8443
        kctl create user operator --role operator
        kctl create alert ops --to http://127.0.0.1:8080/hook
        """;

    private const string ListSettings = "for kind in backups users alerts; do kctl get $kind -o name; done";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(20), Soon = TimeSpan.FromMinutes(3);

    [Fact]
    public async Task Three_hosts_are_upgraded_from_the_last_release_and_rebooted_while_two_guests_keep_their_connection()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(3);
        using Workstation desk = new(lan);
        await desk.PrepareAsync();
        await InstallAsync(lan, await ReleasedAsync("--deb", LastRelease), image);
        SystemdHost first = lan.Hosts[0];
        await ConnectGuestsAsync(first);

        string[] command = ["kctl", "cluster", "upgrade", "--package", Path.GetFullPath(PackageFile.Find()), "--reboot", "--timeout", "3m"];
        await FollowRebootsAsync(lan, desk.RunAsync(command));
        await CheckUndisturbedAsync(first);
        Assert.StartsWith("all nodes run version ", (await desk.RunAsync(command)).Stdout, StringComparison.Ordinal);
    }

    /// <summary>The released kctl runs on a node, so the last reboot ends kctl.</summary>
    [Fact]
    public async Task Three_hosts_of_the_last_release_survive_a_broken_package_and_are_upgraded_and_rebooted_by_one_command()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        string released = await ReleasedAsync("--deb", LastRelease);
        await using SystemdLan lan = await SystemdLan.BootAsync(3);
        SystemdHost first = lan.Hosts[0];
        await RootLogin.AllowAsync(first, [.. lan.Hosts]);
        await InstallAsync(lan, released, image);
        await ConnectGuestsAsync(first);
        await first.RunAsync("sh", "-euc", Furnish);
        string settings = await first.RunAsync("sh", "-euc", ListSettings), before = await VersionsAsync(first);
        File.Copy(PackageFile.Find(), first.PathOf("/root/new.deb"));
        PackageVariant.PlanBrokenDaemon(lan);
        string broken = await PackageVariant.MakeAsync(first, "/root/new.deb", ".1", PackageVariant.BreakDaemon);
        Task<CommandResult> UpgradeAsync(string package) =>
            first.TryAsync(["kctl", "cluster", "upgrade", "--package", package, "--reboot", "--timeout", "3m"], Timeout);

        CommandResult failed = await UpgradeAsync(broken);

        output.WriteLine(failed.ToString());
        Assert.Contains("node h2 runs version 0.4.0", failed.Stderr, StringComparison.Ordinal);
        Assert.Equal(before, await VersionsAsync(first));
        await DataFlowsAsync(first);

        await FollowRebootsAsync(lan, UpgradeAsync("/root/new.deb"));

        await Until.SeenAsync(Soon, "h1 has its VM back", async () =>
            (await DescribeAsync(first, "web-01")).Summary is { Node: "h1", State: "Running" } ? null : await first.JournalAsync("kcore-refill.service"));
        await CheckUndisturbedAsync(first);
        Assert.Equal(settings, await first.RunAsync("sh", "-euc", ListSettings));
        (await first.TryAsync(["kctl", "backup", "vm", "--all", "--schedule", "nightly", "--wait"], Soon)).OrThrow();
        string version = await first.RunAsync("dpkg-deb", "--field", "/root/new.deb", "Version");
        Assert.Equal(string.Concat(Enumerable.Repeat(version, 3)), await VersionsAsync(first));
        Assert.Contains("this downgrade is not safe", (await UpgradeAsync(InstalledCluster.PackageInHost)).Stderr, StringComparison.Ordinal);
    }

    /// <summary>The commands are those of docs/reference/old-versions.md.</summary>
    [Fact]
    public async Task A_cluster_of_0_3_0_is_refused_with_both_ways_and_is_upgraded_while_its_daemons_are_stopped()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync(), released = await ReleasedAsync("--deb", "d423c01");
        await using SystemdLan lan = await SystemdLan.BootAsync(3);
        SystemdHost first = lan.Hosts[0];
        await RootLogin.AllowAsync(first, [.. lan.Hosts]);
        await InstallAsync(lan, released, image);
        await ConnectGuestsAsync(first);
        string before = await VersionsAsync(first), boot = (await GetAsync(first, $"{Web}/cgi-bin/observe")).Split(' ')[0];
        Assert.All(lan.Hosts, host => File.Copy(PackageFile.Find(), host.PathOf("/root/new.deb")));

        CommandResult refused = await first.TryAsync(["kctl", "cluster", "upgrade", "--package", "/root/new.deb"], Timeout);

        output.WriteLine(refused.ToString());
        Assert.NotEqual(0, refused.ExitCode);
        Assert.Contains("Upgrade all hosts to 0.4.0 first", refused.Stderr, StringComparison.Ordinal);
        Assert.Contains("systemctl stop kcored", refused.Stderr, StringComparison.Ordinal);
        Assert.Equal(before, await VersionsAsync(first));
        await DataFlowsAsync(first);

        await ProtectedAsync(first);
        (await first.TryAsync(["kctl", "stop", "vm", "db-01"], Soon)).OrThrow();
        await Task.WhenAll(lan.Hosts.Select(host => host.RunAsync("systemctl", "stop", "kcored")));
        foreach (SystemdHost host in lan.Hosts)
        {
            (await host.TryAsync(["apt-get", "install", "--yes", "--no-install-recommends", "/root/new.deb"], Soon)).OrThrow();
        }

        string versions = string.Concat(Enumerable.Repeat(await first.RunAsync("dpkg-deb", "--field", "/root/new.deb", "Version"), 3));
        await Until.SeenAsync(Soon, "all nodes are upgraded", async () =>
            await VersionsAsync(first) is var now && now != versions ? now : null);
        (await first.TryAsync(["kctl", "start", "vm", "db-01"], Soon)).OrThrow();
        await Until.SeenAsync(Soon, "db-01 has booted", async () =>
            await GetAsync(first, Db) is var name && name.Trim() == "db-01" ? null : name);
        await ProtectedAsync(first);
        Assert.StartsWith(boot + " ", await GetAsync(first, $"{Web}/cgi-bin/observe"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task VMs_that_cannot_migrate_stop_a_reboot_and_return_after_the_suggested_command()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(3);
        SystemdHost first = lan.Hosts[0];
        await RootLogin.AllowAsync(first, [.. lan.Hosts]);
        await InstallAsync(lan, PackageFile.Find(), image);

        // The host of kctl has to finish by itself, so it gets a VM too.
        SystemdHost[] owners = [first, lan.Hosts[1]];
        await Task.WhenAll(owners.Select(host => host.RunAsync(["kctl", .. TestVm.CreateWords($"on-{host.Name}", "default", "/root/tiny.raw")])));
        string[] boots = await Task.WhenAll(owners.Select(BootOfGuestAsync));

        CommandResult refused = await first.TryAsync(["kctl", "cluster", "reboot"], Soon);

        Assert.All(owners, host => Assert.Contains($"VM 'on-{host.Name}'", refused.Stderr, StringComparison.Ordinal));
        Assert.Equal(boots, await Task.WhenAll(owners.Select(BootOfGuestAsync)));

        await FollowRebootsAsync(lan, first.TryAsync(refused.Stderr.Split("Next: ")[1].Trim().Split(' '), Timeout));

        Assert.Empty((await Task.WhenAll(owners.Select(BootOfGuestAsync))).Intersect(boots, StringComparer.Ordinal));
        await Until.SeenAsync(Soon, "no node is in maintenance mode", async () =>
            await first.RunAsync("kctl", "get", "nodes") is var nodes && nodes.Contains("drained", StringComparison.Ordinal) ? nodes : null);
    }

    /// <summary>
    /// A single host is upgraded from any version. This changes the command line of the DHCP server, whose transient unit a running VM
    /// keeps loaded.
    /// </summary>
    [Theory]
    [InlineData(DebianRelease.Bookworm)]
    [InlineData(DebianRelease.Trixie)]
    public async Task A_network_with_a_running_VM_has_DHCP_after_an_upgrade_without_a_reboot(DebianRelease release)
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.GenericAsync(), released = await ReleasedAsync("--deb", "18e2f6a");
        await using SystemdLan lan = await SystemdLan.BootAsync(1, release);
        SystemdHost host = lan.Hosts[0];
        await (release is DebianRelease.Bookworm ? HypervisorFiles.InstallAsync(host) : Task.CompletedTask);
        File.Copy(image, host.PathOf("/root/guest.raw"));
        File.Copy(PackageFile.Find(), host.PathOf("/root/new.deb"));
        await InstalledCluster.InstallAsync(host, released, NewKey());
        await Until.SeenAsync(Soon, "the network default exists", async () =>
            await host.TryAsync("kctl", "describe", "network", "default") is { ExitCode: not 0 } failed ? failed.ToString() : null);
        await GetsLeaseAsync("before");
        string commandLine = await CommandLineAsync();

        (await host.TryAsync(["dpkg", "--install", "/root/new.deb"], Soon)).OrThrow();

        await GetsLeaseAsync("after");
        Assert.NotEqual(commandLine, await CommandLineAsync(), StringComparer.Ordinal);

        Task<string> CommandLineAsync() => host.RunAsync("sh", "-c", "cat /proc/$(systemctl show -P MainPID kcore-dhcp-default)/cmdline");

        async Task GetsLeaseAsync(string vm)
        {
            (await host.TryAsync(["kctl", .. TestVm.CreateWords(vm, "default", "/root/guest.raw")], Soon)).OrThrow();
            await Until.SeenAsync(Soon, $"VM '{vm}' has a lease", async () =>
                (await host.TryAsync("kctl", "console", "vm", vm, "--log")).Stdout.Contains(" by DHCP", StringComparison.Ordinal)
                    ? null
                    : $"{await host.TryAsync("kctl", "status")}");
        }
    }

    private static string NewKey() => Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";

    /// <summary>Waits until the guest that is named after a host answers there, and returns its boot id.</summary>
    private static async Task<string> BootOfGuestAsync(SystemdHost host)
    {
        string answer = "";
        await Until.SeenAsync(Soon, $"the guest of {host.Name} answers", async () =>
        {
            VmSummary vm = (await DescribeAsync(host, $"on-{host.Name}")).Summary;
            answer = vm.Address is null ? "" : await GetAsync(host, $"{vm.Address.Split('/')[0]}/cgi-bin/observe");
            return answer.Length > 0 ? null : $"{vm}";
        });
        return answer.Split(' ')[0];
    }

    /// <summary>Boots each host again when it has shut down, the first one last.</summary>
    private async Task FollowRebootsAsync(SystemdLan lan, Task<CommandResult> upgrade)
    {
        foreach (SystemdHost host in lan.Hosts.OrderBy(h => h == lan.Hosts[0]))
        {
            Task ended = host.EndedAsync(Timeout);
            if (await Task.WhenAny(ended, upgrade) == upgrade && !(await upgrade).Stderr.Contains("this host reboots now", StringComparison.Ordinal))
            {
                Assert.Fail($"{host.Name} was not rebooted: {await upgrade}");
            }

            await ended;
            await host.PowerOnAsync(Soon);
        }

        output.WriteLine((await upgrade).ToString());
    }

    private static async Task CheckUndisturbedAsync(SystemdHost first)
    {
        await DataFlowsAsync(first);
        VmDetail web = await DescribeAsync(first, "web-01"), db = await DescribeAsync(first, "db-01");
        Assert.Equal(("h1", "h2"), (web.Summary.Node, db.Summary.Node));
        await ProtectedAsync(first);
        Assert.DoesNotContain("drained", await first.RunAsync("kctl", "get", "nodes"), StringComparison.Ordinal);
    }

    internal static Task<string> VersionsAsync(SystemdHost host) =>
        host.RunAsync("sh", "-c", """kctl get nodes -o json | sed -n 's/.*"version": "\(.*\)".*/\1/p'""");

    internal static async Task<string> ReleasedAsync(params string[] arguments) =>
        (await Command.RunAsync(Path.Combine(Repository.Root, "bench/upgrade/release"), arguments, limit: TimeSpan.FromMinutes(40))).OrThrow().Stdout.Trim();

    private static async Task InstallAsync(SystemdLan lan, string package, string image)
    {
        string key = NewKey();
        await Task.WhenAll(lan.Hosts.Select(async host =>
        {
            await HypervisorFiles.InstallAsync(host);
            File.Copy(image, host.PathOf("/root/tiny.raw"));

            // The hosts reach no mirror, for which apt would wait.
            await host.RunAsync("sh", "-euc", "rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*; systemctl enable ssh");
            await InstalledCluster.InstallAsync(host, package, key);
        }));
        await Until.SeenAsync(Soon, "three voters", async () => await lan.Hosts[0].TryAsync("kctl", "cluster", "status") is var status
            && status.Stdout.Contains("yes, 3 voters", StringComparison.Ordinal) ? null : status.ToString());
    }

    /// <summary>The receiver accepts only one connection, and no boot starts it or the sender. So data flows only while both guests keep it.</summary>
    private static async Task ConnectGuestsAsync(SystemdHost host)
    {
        await host.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        await host.RunAsync(["kctl", .. TestVm.CreateWords("web-01", "private", "/root/tiny.raw")]);
        await host.RunAsync(["kctl", .. TestVm.CreateWords("db-01", "private", "/root/tiny.raw", "--target-node", "h2", "--protect")]);
        await TypeAsync(host, "db-01", Db, "sleep 9999 | nc -l -p 7000 > /www/received &");
        await TypeAsync(host, "web-01", Web, $"while sleep 1; do while echo; do sleep 1; done | nc {Db} 7000; done &");
        await DataFlowsAsync(host);
        await ProtectedAsync(host);
    }

    private static async Task TypeAsync(SystemdHost host, string vm, string address, string line)
    {
        await Until.SeenAsync(Soon, $"{vm} has booted", async () => await GetAsync(host, address) is var name && name.Trim() == vm ? null : name);
        await host.RunAsync("sh", "-c", """(sleep 1; echo "$1"; sleep 1) | kctl console vm "$0" """, vm, line);
    }

    private static Task DataFlowsAsync(SystemdHost host)
    {
        int? before = null;
        return Until.SeenAsync("db-01 receives data from web-01", async () =>
        {
            int now = (await GetAsync(host, $"{Db}/received")).Length;
            before ??= now;
            return now > before ? null : $"{now} bytes";
        });
    }

    private static Task ProtectedAsync(SystemdHost host) => Until.SeenAsync(Soon, "db-01 is protected", async () =>
        (await DescribeAsync(host, "db-01")).Copy is var copy && copy is { IsComplete: true } ? null : $"{copy}");

    private static Task<string> GetAsync(SystemdHost host, string url) => host.RunAsync("curl", "--silent", "--fail", "--max-time", "3", $"http://{url}");

    private static async Task<VmDetail> DescribeAsync(SystemdHost host, string vm) =>
        JsonSerializer.Deserialize(await host.RunAsync("kctl", "describe", "vm", vm, "-o", "json"), ApiJson.Default.VmDetail)!;
}
