using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Containers;

/// <summary>Debian's podman on booted hosts, configured as in docs/guide/containers.md.</summary>
public abstract class PodmanTests(InstalledCluster cluster) : HostsTest(cluster)
{
    private protected const string Programs = "/usr:/usr:ro";

    private const string Reserved = "10.250.0.50";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>Few, because each needs about a second. <c>KCORE_TEST_CONTAINERS=1000</c> starts more containers than the subnet has addresses.</summary>
    private static readonly int ShortLived = int.Parse(Environment.GetEnvironmentVariable("KCORE_TEST_CONTAINERS") ?? "10", CultureInfo.InvariantCulture);

    /// <summary>Creates the network <c>kcore</c> of podman for the network <c>private</c>. A shell script.</summary>
    private protected abstract string Network { get; }

    [Fact]
    public async Task Containers_of_two_hosts_serve_each_other_and_leave_no_lease_after_a_power_failure()
    {
        SystemdHost a = Cluster.Hosts[0], b = Cluster.Hosts[1];
        await Cluster.AgreeAsync(Timeout);
        await a.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1/24", "--wait");
        await a.RunAsync("kctl", "reserve", "nic", "web", "--network", "private", "--ip", Reserved);
        foreach (SystemdHost host in (SystemdHost[])[a, b])
        {
            await PodmanOnHost.PrepareAsync(host, Network);
        }

        await PodmanAsync(a, "podman", "run", "--detach", "--name", "web", "--network", "kcore", "--network-alias", "site", "--publish", "8080:80", "--volume", Programs, "box", "busybox", "httpd", "-f", "-p", "80", "-h", "/www");

        // This is the first guest of its host. Its first query must be answered already.
        Assert.Equal("h1\n", await PodmanAsync(b, InContainer("http://web/")));
        await FetchedAsync(b, InContainer("http://site/"));
        await FetchedAsync(b, "curl", "--silent", "--max-time", "5", $"http://{a.Address}:8080/");
        for (int i = 0; i < 3; i++)
        {
            await PodmanAsync(a, "podman", "restart", "--time", "0", "web");
            Assert.Equal(Reserved, (await PodmanAsync(a, "podman", "inspect", "--format", "{{.NetworkSettings.Networks.kcore.IPAddress}}", "web")).Trim());
        }

        await FetchedAsync(b, InContainer("http://web/"));
        await CheckMoreAsync(b, Cluster.Hosts[2]);

        await Task.WhenAll(new[] { a, b }.Select(host => ManyAsync(host, ShortLived / 2)));
        await LeasedAsync(b, "web");

        await PodmanAsync(a, "podman", "run", "--detach", "--name", "lost", "--network", "kcore", "--volume", Programs, "box", "sleep", "1000");
        await LeasedAsync(b, "lost", "web");
        await a.PowerOffAsync();
        await a.PowerOnAsync(Timeout);
        await LeasedAsync(b);
        await PodmanAsync(a, "podman", "start", "web");
        await LeasedAsync(b, "web");

        await a.RunAsync("systemctl", "stop", "kcored.service");
        await FetchedAsync(b, "curl", "--silent", "--max-time", "5", $"http://{a.Address}:8080/");
        Assert.NotEqual(0, (await RunAsync(a, ["podman", "run", "--rm", "--network", "kcore", "--volume", Programs, "box", "busybox", "true"])).ExitCode);
        await PodmanAsync(a, "podman", "rm", "--force", "--time", "0", "web");
    }

    /// <summary>Checks what only some versions can do, and leaves no guest. The container <c>web</c> runs on a further host.</summary>
    private protected virtual Task CheckMoreAsync(SystemdHost withPodman, SystemdHost other) => Task.CompletedTask;

    private protected static string[] InContainer(string url) => ["podman", "run", "--rm", "--network", "kcore", "--volume", Programs, "box", "curl", "--silent", "--max-time", "20", url];

    private static Task FetchedAsync(SystemdHost host, params IReadOnlyList<string> command) => PrintsAsync(host, "h1", command);

    private protected static Task PrintsAsync(SystemdHost host, string line, IReadOnlyList<string> command) => Until.SeenAsync(Timeout, $"the page of {line}", async () =>
        await RunAsync(host, command) is var answer && answer.ExitCode == 0 && answer.Stdout == line + "\n" ? null : answer.ToString());

    /// <summary>Runs containers that end at once, two at a time.</summary>
    private static async Task ManyAsync(SystemdHost host, int count) => (await host.TryAsync(
        ["env", "--chdir=/", "sh", "-c", $"seq {count} | xargs -P 2 -I N podman run --rm --network kcore --volume {Programs} box busybox true"],
        TimeSpan.FromSeconds(60 + (5 * count)))).OrThrow();

    private protected static async Task<string> PodmanAsync(SystemdHost host, params IReadOnlyList<string> command) => (await RunAsync(host, command)).OrThrow().Stdout;

    // podman needs a working directory of the host itself.
    private static Task<CommandResult> RunAsync(SystemdHost host, IReadOnlyList<string> command) =>
        host.TryAsync(["env", "--chdir=/", .. command], TimeSpan.FromMinutes(2));

    /// <summary>Waits until exactly these containers have an address. The log releases one after its container has ended, and other hosts learn it later.</summary>
    private static Task LeasedAsync(SystemdHost host, params string[] containers) => Until.SeenAsync(
        Timeout,
        $"the leases on {host.Name} are those of: {string.Join(' ', containers)}",
        async () => await LeasesAsync(host) is var leases && leases.SequenceEqual(containers, StringComparer.Ordinal) ? null : string.Join(' ', leases));

    private static async Task<string[]> LeasesAsync(SystemdHost host) =>
        [.. JsonSerializer.Deserialize(await host.RunAsync("kctl", "get", "ips", "--network", "private", "-o", "json"), ApiJson.Default.NetworkAddresses)!.Leases.Where(l => l.State == "held").Select(l => l.Nic).Order(StringComparer.Ordinal)];
}

/// <summary>podman 4 of Debian 12, with CNI.</summary>
public sealed class BookwormPodmanTests(InstalledCluster cluster) : PodmanTests(cluster), IClassFixture<InstalledCluster>
{
    /// <summary>Creates the network <c>kcore</c> of podman for the network <c>private</c>. A shell script.</summary>
    internal const string Cni = """
        printf '[network]\nnetwork_backend = "cni"\n' >> /etc/containers/containers.conf
        mkdir -p /etc/cni/net.d
        cat > /etc/cni/net.d/kcore.conflist <<'END'
        {
          "cniVersion": "1.0.0",
          "name": "kcore",
          "plugins": [
            {"type": "kcore", "network": "private", "reuseAfter": "0s", "capabilities": {"ips": true, "mac": true, "aliases": true}},
            {"type": "portmap", "capabilities": {"portMappings": true}}
          ]
        }
        END
        """;

    private protected override string Network => Cni;
}

/// <summary>podman 5 of Debian 13, with netavark.</summary>
[Trait("Category", "slow")]
public sealed class TrixiePodmanTests(TrixieTests.TrixieCluster cluster) : PodmanTests(cluster), IClassFixture<TrixieTests.TrixieCluster>
{
    /// <summary>Starts a container by a unit and one by a compose file. The hosts of the tests have no control groups for containers.</summary>
    private const string Services = $$"""
        mkdir -p /etc/containers/systemd /root/shop
        cat > /etc/containers/systemd/units.network <<END
        [Unit]
        After=kcored.service

        [Network]
        NetworkName=units
        Driver=kcore
        Options=network=private
        Options=reuseAfter=0s
        END
        cat > /etc/containers/systemd/unit.container <<END
        [Container]
        ContainerName=unit
        Image=localhost/box
        Network=units.network
        Volume={{Programs}}
        Exec=busybox httpd -f -h /www
        CgroupsMode=disabled
        END
        systemctl daemon-reload
        systemctl start unit.service
        cd /root/shop
        cat > compose.yaml <<END
        x-podman:
          in_pod: false
        services:
          shop:
            image: localhost/box
            command: busybox httpd -f -h /www
            volumes: ["{{Programs}}"]
            networks: [kcore]
        networks:
          kcore:
            driver: kcore
            driver_opts:
              network: private
              reuseAfter: 10s
        END
        podman-compose up --detach
        """;

    private protected override string Network => "podman network create --driver kcore --opt network=private --opt reuseAfter=0s kcore";

    private protected override async Task CheckMoreAsync(SystemdHost withPodman, SystemdHost other)
    {
        await VmOnHost.CreateAsync(other, "private");
        await PodmanAsync(withPodman, "sh", "-euc", Services);
        await PrintsAsync(withPodman, VmOnHost.Name, InContainer($"http://{VmOnHost.Name}/"));
        await VmOnHost.FetchesAsync(other, "http://web/", "h1");
        await VmOnHost.FetchesAsync(other, "http://unit/", withPodman.Name);
        await VmOnHost.FetchesAsync(other, "http://shop/", withPodman.Name);
        await other.RunAsync("kctl", "delete", "vm", VmOnHost.Name, "--force");

        // This container has no reserved address.
        string[] address = ["podman", "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", "shop_shop_1"];
        string before = await PodmanAsync(withPodman, address);
        await PodmanAsync(withPodman, "podman", "restart", "--time", "0", "shop_shop_1");
        Assert.Equal((true, before), (before.StartsWith("10.250.0.", StringComparison.Ordinal), await PodmanAsync(withPodman, address)));
        await PodmanAsync(withPodman, "podman", "rm", "--force", "--time", "0", "shop_shop_1", "unit");
    }
}
