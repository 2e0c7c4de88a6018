using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd.Parts;

/// <summary>
/// The hosts of <c>docs/guide/small-office.md</c> with the direct cable, and one protected VM in their LAN. Each host has a single drive.
/// </summary>
internal sealed class Office(SystemdLan lan) : IAsyncDisposable
{
    public const string Vm = "files";

    /// <summary>The bridges in the namespace of the switch. The direct cable is one too, so that both ends can lose the carrier.</summary>
    public const string Switch = "lan", Cable = "cable";

    public const string Image = "/root/tiny.raw";

    public static TimeSpan Timeout { get; } = TimeSpan.FromMinutes(4);

    public static string VmAddress { get; } = $"{SystemdLan.AddressOf(120)}";

    public static string ClusterAddress { get; } = $"{SystemdLan.AddressOf(150)}";

    /// <summary>The name of the switch's namespace, which stands for the users in the LAN.</summary>
    public string Users { get; } = $"kcore-office-{lan.SwitchPid}";

    public IReadOnlyList<SystemdHost> Hosts => [.. Servers, Witness];

    public SystemdHost[] Servers => [lan.Hosts[0], lan.Hosts[1]];

    /// <summary>The third host, unless a test has replaced it.</summary>
    public SystemdHost Witness { get; set; } = lan.Hosts[2];

    /// <summary>The port of a host on the <see cref="Switch"/> has the name of the host.</summary>
    public static string CableEndOf(SystemdHost host) => $"{host.Name}-cable";

    /// <param name="released">A package to install instead of the present one.</param>
    /// <param name="usesCable">False leaves the direct cable unused, which 0.2.0 requires.</param>
    public async Task CreateAsync(string image, string? released = null, bool usesCable = true)
    {
        await NameSwitchAsync();
        await LinkAsync("add", Cable, "up", "type", "bridge");
        await Task.WhenAll(Servers.Select(PlugInAsync));
        await WitnessPowerCutTests.InstallAsync(Servers[0], Servers[1], Witness, released);
        await CreateLanAsync();
        if (usesCable)
        {
            await KctlAsync("set", "cluster", "--link", "10.99.0.0/24");
        }

        await KctlAsync("set", "cluster", "--address", ClusterAddress);
        await CreateVmAsync(image);
    }

    /// <summary>Gives the namespace of the switch the name <see cref="Users"/>.</summary>
    public Task NameSwitchAsync() => Command.OutputAsync("ip", "netns", "attach", Users, $"{lan.SwitchPid}");

    public Task CreateLanAsync() => KctlAsync("create", "network", "lan", "--type", "bridge", "--all-nodes", "--wait");

    /// <summary>Creates the protected VM on the first server.</summary>
    public async Task CreateVmAsync(string image)
    {
        File.Copy(image, Servers[0].PathOf(Image));
        await KctlAsync(TestVm.CreateWords(Vm, "lan", Image, "--ip", VmAddress, "--protect", "--wait"));
        await Task.WhenAll(Hosts.Select(host => host.RunAsync("sync", "--file-system", "/")));
    }

    /// <summary>Runs a command that has to succeed on the first server, and returns its output.</summary>
    public async Task<string> KctlAsync(params string[] words) =>
        (await Servers[0].TryAsync(["kctl", .. words], Timeout)).OrThrow().Stdout;

    /// <summary>Runs <c>ip link</c> in the namespace of the switch.</summary>
    public Task LinkAsync(params string[] words) => Command.OutputAsync("ip", ["-n", Users, "link", .. words]);

    public async Task BootAsync(SystemdHost host)
    {
        await host.PowerOnAsync(Timeout);
        await (host == Witness ? Task.CompletedTask : PlugInAsync(host));
    }

    public async Task<bool> ReachesAsync(string address) =>
        (await Netns.ExecAsync(Users, "ping", "-c", "1", "-W", "0.5", address)).ExitCode == 0;

    /// <summary>A link that has failed twice is on probation for ten minutes.</summary>
    public Task UsesCableAsync() => Until.SeenAsync(Timeout + TimeSpan.FromMinutes(10), "the servers use the direct cable", async () =>
    {
        // In the mesh, a node advertises another address than that of its host.
        StatusReport status = JsonSerializer.Deserialize(await KctlAsync("status", "-o", "json"), ApiJson.Default.StatusReport)!;
        string advertised = status.Members.Single(member => member.Name == Servers[1].Name).Address;
        string route = await Servers[0].RunAsync("ip", "route", "get", advertised);
        return route.Contains("dev eth1", StringComparison.Ordinal) ? null : route;
    });

    /// <summary>Waits until any part may fail: the VM is protected, and no host has a failure.</summary>
    public Task HealthyAsync(string name = Vm) => Until.SeenAsync(Timeout, "the office is healthy", async () =>
    {
        await Task.Delay(TimeSpan.FromSeconds(2));
        foreach (SystemdHost host in Hosts)
        {
            await host.RunAsync("kctl", "status");
        }

        string vm = await Witness.RunAsync("kctl", "describe", "vm", name, "-o", "json");
        return JsonSerializer.Deserialize(vm, ApiJson.Default.VmDetail) is { Copy.IsComplete: true, Summary.State: "Running" } ? null : vm;
    });

    /// <summary>Returns the journal and the events of each host, for the output of a failed test.</summary>
    public async Task<string> JournalsAsync() => string.Join('\n', await Task.WhenAll(lan.Hosts.Select(async host =>
        $"{await host.JournalAsync("kcored")}\n{await host.TryAsync("kctl", "events")}")));

    public async ValueTask DisposeAsync() => await Command.RunAsync("ip", ["netns", "delete", Users]);

    private async Task PlugInAsync(SystemdHost host)
    {
        // The kernel may not have removed the link of an earlier boot yet.
        await Netns.ExecAsync(Users, "ip", "link", "delete", CableEndOf(host));
        await LinkAsync("add", CableEndOf(host), "up", "master", Cable, "type", "veth", "peer", "name", "eth1", "netns", $"{host.Leader}");
        await host.RunAsync("ip", "address", "add", $"10.99.0.{host.Address.GetAddressBytes()[3]}/24", "dev", "eth1");
        await host.RunAsync("ip", "link", "set", "eth1", "up");
    }
}
