using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Containers;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Groups of guests that other programs run: containers of podman on one host, and a virtual machine of libvirt on the other.</summary>
public sealed class GroupMemberTests
{
    private const string Programs = "/usr:/usr:ro";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_rules_of_a_group_admit_and_refuse_containers_of_podman_and_virtual_machines_of_libvirt()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(2);
        SystemdHost a = lan.Hosts[0], b = lan.Hosts[1];
        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
        await Task.WhenAll(lan.Hosts.Select(h => InstalledCluster.InstallAsync(h, PackageFile.Find(), key)));
        await Until.SeenAsync(Timeout, "the hosts are one cluster", async () =>
            (await a.TryAsync("kctl", "status")).Stdout is var status && status.Contains("2 alive", StringComparison.Ordinal) ? null : status);
        await a.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1/24", "--dhcp", "--wait");
        await a.RunAsync("kctl", "create", "group", "web", "--member", "web", "--allow", "none");
        await b.RunAsync("kctl", "create", "group", "db", "--member", "db", "--allow", "web:80");

        await Task.WhenAll(PodmanOnHost.PrepareAsync(a, BookwormPodmanTests.Cni), LibvirtOnHost.RunAsync(b, image, "db", "kbr-private"));
        string web = await ContainerAsync(a, "web"), other = await ContainerAsync(a, "other"), db = "";
        await Until.SeenAsync(Timeout, "the virtual machine is a NIC with its name", async () =>
        {
            NicInfo[] nics = [.. JsonSerializer.Deserialize(await a.RunAsync("kctl", "get", "nics", "-o", "json"), ApiJson.Default.ImmutableArrayNicInfo)];
            db = nics.FirstOrDefault(n => n is { Name: "db", Node: "h2", Address: not null })?.Address!.Split('/')[0] ?? "";
            return db.Length > 0 ? null : string.Join('\n', nics.Select(n => n.ToString()));
        });

        await Until.SeenAsync(Timeout, "the container that is a member reaches the virtual machine", async () =>
            await FetchAsync(a, web, $"http://{db}/") is { Stdout: "db\n" } ? null : await b.RunAsync("tail", "-n", "20", "/root/console.log"));
        Assert.NotEqual(0, (await FetchAsync(a, other, $"http://{db}/")).ExitCode);
        await RefusedAsync(b, "db", from: "other", at: "db", "tcp 80");

        // The virtual machine sends packets to the guest that asks for them.
        Assert.Equal(0, (await FetchAsync(a, web, $"http://{db}/cgi-bin/observe", seconds: 60)).ExitCode);
        string next = await RefusedAsync(a, "web", from: "db", at: "web", "udp 7001");
        Assert.Equal("kctl set group web --allow db:7001/udp", next);
        await a.RunAsync(next.Split(' '));
        await Until.SeenAsync(Timeout, "the packets of the virtual machine are admitted", async () =>
            (await DescribeAsync(a, "web")).Rules.Any(r => r is { Rule: "db:7001/udp", Admitted: > 0 }) ? null : "not yet");
    }

    /// <summary>Starts a container without a program of its own.</summary>
    /// <returns>Its process id.</returns>
    private static async Task<string> ContainerAsync(SystemdHost host, string name)
    {
        // podman needs a working directory of the host itself.
        string[] podman = ["env", "--chdir=/", "podman"];
        (await host.TryAsync([.. podman, "run", "--detach", "--name", name, "--network", "kcore", "--volume", Programs, "box", "sleep", "1000"], Timeout)).OrThrow();
        return (await host.RunAsync([.. podman, "inspect", "--format", "{{.State.Pid}}", name])).Trim();
    }

    private static Task<CommandResult> FetchAsync(SystemdHost host, string container, string url, int seconds = 5) =>
        host.TryAsync(
            ["nsenter", $"--net=/proc/{container}/ns/net", "curl", "--silent", "--connect-timeout", "5", "--max-time", $"{seconds}", url],
            Timeout);

    /// <summary>Waits until a group reports a refused connection.</summary>
    /// <returns>The command that would allow it.</returns>
    private static async Task<string> RefusedAsync(SystemdHost host, string group, string from, string at, string port)
    {
        string next = "";
        await Until.SeenAsync(Timeout, $"{from} is refused at {at}, {port}", async () =>
        {
            GroupDetail detail = await DescribeAsync(host, group);
            next = detail.Refused.FirstOrDefault(r => r.From == from && r.At == at && r.Port == port)?.Next ?? "";
            return next.Length > 0 ? null : string.Join('\n', detail.Refused);
        });
        return next;
    }

    private static async Task<GroupDetail> DescribeAsync(SystemdHost host, string group) =>
        JsonSerializer.Deserialize(await host.RunAsync("kctl", "describe", "group", group, "-o", "json"), ApiJson.Default.GroupDetail)!;
}
