using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Containers;

/// <summary>Debian's Docker on booted hosts, configured as in docs/guide/containers.md.</summary>
public sealed class DockerTests(InstalledCluster cluster) : HostsTest(cluster), IClassFixture<InstalledCluster>
{
    private const string Fixed = "10.250.0.50", Programs = "/usr:/usr:ro", Hanging = "/run/systemd/system/kcored.service.d";

    private const string Compose = """
        version: "3"
        services:
          shop:
            image: web
            command: /bin/busybox httpd -f -h /www
            networks: [private]
        networks:
          private:
            external: true
        """;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task Containers_of_two_hosts_and_a_VM_find_each_other_and_come_back_after_a_power_failure()
    {
        SystemdHost a = Cluster.Hosts[0], b = Cluster.Hosts[1], c = Cluster.Hosts[2];
        await Cluster.AgreeAsync(Timeout);
        await a.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1/24", "--wait");

        // "ip netns exec" replaces this file with that of the namespace, if it exists.
        await c.RunAsync("touch", "/etc/resolv.conf");
        await c.RunAsync("ip", "netns", "add", "guest");
        await c.RunAsync("kctl", "attach", "nic", "visitor", "--network", "private", "--netns", "guest");
        await HypervisorFiles.InstallAsync(c);
        await VmOnHost.CreateAsync(c, "private");
        await Task.WhenAll(new[] { a, b }.Select(ConfigureAsync));

        await ServeAsync(a, "web", "--ip", Fixed, "--publish", "8080:80", "--restart", "always");
        await ServeAsync(b, "db");
        await FetchedAsync(b, [.. In("db"), .. Curl, "http://web/"]);
        await FetchedAsync(a, [.. In("web"), .. Curl, "http://db/"]);
        await FetchedAsync(c, ["ip", "netns", "exec", "guest", .. Curl, "http://db/"]);
        await FetchedAsync(c, [.. Curl, $"http://{a.Address}:8080/"]);
        await VmOnHost.FetchesAsync(c, "http://db/", "container");
        await SucceedsAsync(a, [.. In("web"), .. Curl, $"http://{VmOnHost.Name}/"], $"{VmOnHost.Name}\n");
        await c.RunAsync("kctl", "delete", "vm", VmOnHost.Name, "--force");

        string address = await AddressAsync(b, "db");
        for (int i = 0; i < 3; i++)
        {
            await DockerAsync(b, "restart", "--time", "0", "db");
            Assert.Equal(address, await AddressAsync(b, "db"));
        }

        Directory.CreateDirectory(b.PathOf("/root/shop"));
        await File.WriteAllTextAsync(b.PathOf("/root/shop/docker-compose.yml"), Compose);
        (await b.TryAsync(["env", "--chdir=/root/shop", "docker-compose", "up", "--detach"], TimeSpan.FromMinutes(2))).OrThrow();
        await FetchedAsync(a, [.. In("web"), .. Curl, "http://shop/"]);

        // Docker starts while kcored hangs, and removes containers.
        await ServeAsync(b, "late", "--restart", "always");
        Directory.CreateDirectory(b.PathOf(Hanging));
        await File.WriteAllTextAsync(b.PathOf($"{Hanging}/hang.conf"), "[Service]\nExecStart=\nExecStart=/bin/sleep infinity\n");
        await b.RunAsync("systemctl", "daemon-reload");
        await b.RunAsync("systemctl", "stop", "kcored.service");
        await FetchedAsync(b, [.. In("db"), .. Curl, "http://web/"]);
        await b.RunAsync("systemctl", "start", "--no-block", "kcored.service");
        await b.RunAsync("systemctl", "restart", "docker.service");
        Assert.Equal("activating\n", (await b.TryAsync("systemctl", "is-active", "kcored.service")).Stdout);
        Assert.Contains("private", await DockerAsync(b, "network", "ls"), StringComparison.Ordinal);
        Assert.Contains("systemctl status kcored", (await b.TryAsync("docker", "start", "db")).Stderr, StringComparison.Ordinal);
        await DockerAsync(b, "rm", "--force", "db");
        Directory.Delete(b.PathOf(Hanging), recursive: true);
        await b.RunAsync("systemctl", "daemon-reload");
        await b.RunAsync("systemctl", "restart", "kcored.service");
        await SucceedsAsync(b, ["docker", "inspect", "--format", "{{.State.Running}}", "late"], "true\n");
        await Until.SeenAsync(Timeout, "the NIC of the removed container is gone", async () =>
            await b.RunAsync("kctl", "get", "nics") is var left && left.Contains("\ndb ", StringComparison.Ordinal) ? left : null);

        await a.PowerOffAsync();
        await a.PowerOnAsync(Timeout);
        await FetchedAsync(c, ["ip", "netns", "exec", "guest", .. Curl, "http://web/"]);
        Assert.Equal(Fixed, await AddressAsync(a, "web"));
    }

    private static string[] Curl => ["curl", "--silent", "--max-time", "5"];

    private static async Task ConfigureAsync(SystemdHost host)
    {
        await DockerOnHost.StartAsync(host);
        await DockerAsync(host, "network", "create", "-d", "kcore", "--ipam-driver", "kcore", "--subnet", "10.250.0.0/24", "private");
    }

    private static Task<string> ServeAsync(SystemdHost host, string name, params string[] options) => DockerAsync(
        host,
        ["run", "--detach", "--name", name, "--network", "private", "--volume", Programs, .. options, "web", "/bin/busybox", "httpd", "-f", "-h", "/www"]);

    private static string[] In(string container) => ["docker", "exec", "--env", "PATH=/usr/bin", container];

    private static async Task<string> DockerAsync(SystemdHost host, params IReadOnlyList<string> arguments)
    {
        CommandResult result = await host.TryAsync(["docker", .. arguments], TimeSpan.FromMinutes(1));
        return result.ExitCode == 0 ? result.Stdout : throw new InvalidOperationException($"{result}\n{await JournalAsync(host)}");
    }

    private static async Task<string> AddressAsync(SystemdHost host, string name) =>
        (await DockerAsync(host, "inspect", "--format", "{{.NetworkSettings.Networks.private.IPAddress}}", name)).Trim();

    private static Task FetchedAsync(SystemdHost host, IReadOnlyList<string> command) => SucceedsAsync(host, command, "container\n");

    /// <param name="expected">The output of the command. Null for any.</param>
    private static Task SucceedsAsync(SystemdHost host, IReadOnlyList<string> command, string? expected = null) => Until.SeenAsync(
        Timeout,
        $"{string.Join(' ', command)} succeeds on {host.Name}",
        async () => await host.TryAsync(command) is var answer && answer.ExitCode == 0 && answer.Stdout == (expected ?? answer.Stdout)
            ? null
            : $"{answer}\n{await JournalAsync(host)}");

    private static async Task<string> JournalAsync(SystemdHost host) =>
        $"{await host.JournalAsync("kcore-docker.service")}\n{await host.JournalAsync("docker.service")}";
}
