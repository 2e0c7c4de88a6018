using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>The hosts of a cluster are upgraded and rebooted, one after the other, while their VMs run.</summary>
[Trait("Category", "slow")]
public sealed partial class DrainTests(VmHosts cluster, ITestOutputHelper output) : HostsTest(cluster), IClassFixture<VmHosts>
{
    private const int VmsOnEachHost = 2;

    /// <summary>Makes the package of a later version from the same files.</summary>
    private const string MakeNew = """
        dpkg-deb --raw-extract /root/kcore.deb /root/new
        sed -i 's/^Version: .*/Version: 99.0/' /root/new/DEBIAN/control
        dpkg-deb --build -Znone /root/new /root/new.deb
        """;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    [Fact]
    public async Task No_VM_boots_again_while_each_host_is_drained_upgraded_and_rebooted()
    {
        try
        {
            await MaintainAsync(Cluster.Hosts);
        }
        finally
        {
            foreach (SystemdHost host in Cluster.Hosts)
            {
                output.WriteLine(await host.JournalAsync("kcored.service"));
            }
        }
    }

    private async Task MaintainAsync(IReadOnlyList<SystemdHost> hosts)
    {
        string image = await RequiresVms.TinyAsync();
        await Cluster.AgreeAsync(TimeSpan.FromSeconds(60));
        await hosts[0].RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        List<VmSummary> vms = [];
        foreach (SystemdHost host in hosts)
        {
            File.Copy(image, host.PathOf("/root/tiny.raw"));
            for (int i = 1; i <= VmsOnEachHost; i++)
            {
                vms.Add(await CreateAsync(host, string.Create(CultureInfo.InvariantCulture, $"web-{host.Name}-{i}")));
            }
        }

        foreach (VmSummary vm in vms)
        {
            await Until.SeenAsync(Timeout, $"{vm.Name} has booted", async () => await BootsAsync(hosts[0], vm.Name) == 1 ? null : "no");
        }

        foreach (SystemdHost host in hosts)
        {
            SystemdHost other = hosts.First(h => h != host);
            string observer = $"observer-{host.Name}";
            await other.RunAsync("ip", "netns", "add", observer);
            await other.RunAsync("kctl", "attach", "nic", observer, "--network", "private", "--netns", observer);
            Dictionary<string, string> logs = vms.ToDictionary(v => v.Name, _ => Path.GetTempFileName(), StringComparer.Ordinal);
            BackgroundProcess[] pings =
                [.. vms.Select(v => other.Start(["ip", "netns", "exec", observer, "ping", "-n", "-D", "-i", "0.05", v.Address!], logs[v.Name]))];

            await RunAsync(other, "kctl", "node", "drain", host.Name, "--move");
            Assert.DoesNotContain(await VmsAsync(other), v => v.Node == host.Name);
            await host.RunAsync("sh", "-euc", MakeNew);
            await RunAsync(host, "dpkg", "--install", "/root/new.deb");
            await host.PowerOffAsync();
            await host.PowerOnAsync(Timeout);
            await Cluster.AgreeAsync(Timeout);
            await RunAsync(other, "kctl", "node", "drain", host.Name, "--undo", "--move");

            // Each guest must have answered again, or its last silence would not count.
            foreach (VmSummary vm in vms)
            {
                await other.RunAsync("ip", "netns", "exec", observer, "ping", "-c", "3", "-i", "0.05", "-w", "60", vm.Address!);
            }

            // Send the signal inside the host, because nsenter does not forward it.
            await other.RunAsync("pkill", "-INT", "-x", "ping");
            foreach (BackgroundProcess ping in pings)
            {
                await ping.WaitForExitAsync();
                await ping.DisposeAsync();
            }

            await other.RunAsync("kctl", "detach", "nic", observer, "--network", "private");
            foreach ((string vm, string log) in logs)
            {
                output.WriteLine($"{host.Name} was away: {vm} was silent for {LongestSilence(await File.ReadAllTextAsync(log)):0.00} s");
                File.Delete(log);
            }

            Assert.Equal(vms.Select(v => (v.Name, v.Node, "Running")).Order(), (await VmsAsync(other)).Select(v => (v.Name, v.Node, v.State)).Order());
            foreach (VmSummary vm in vms)
            {
                Assert.Equal(1, await BootsAsync(other, vm.Name));
            }
        }
    }

    private static async Task<VmSummary> CreateAsync(SystemdHost host, string name) => JsonSerializer.Deserialize(
        await RunAsync(host, "kctl", "create", "vm", name, "--network", "private", "--image", "/root/tiny.raw", "--cpus", "1", "--memory", "192", "--disk", "1", "-o", "json"),
        ApiJson.Default.VmReceipt)!.Vm;

    private static async Task<VmSummary[]> VmsAsync(SystemdHost host) =>
        [.. JsonSerializer.Deserialize(await host.RunAsync("kctl", "get", "vms", "-o", "json"), ApiJson.Default.ImmutableArrayVmSummary)];

    /// <summary>Returns how often the guest has booted.</summary>
    private static async Task<int> BootsAsync(SystemdHost host, string vm) =>
        (await host.RunAsync("kctl", "console", "vm", vm, "--log")).Split('\n').Count(l => l.StartsWith(TestVm.ReadyLine, StringComparison.Ordinal));

    private static async Task<string> RunAsync(SystemdHost host, params string[] command) => (await host.TryAsync(command, Timeout)).OrThrow().Stdout;

    /// <summary>Returns the longest time between two answers in the output of ping, in seconds.</summary>
    private static double LongestSilence(string log)
    {
        double[] answers = [.. Answer().Matches(log).Select(m => double.Parse(m.Groups["at"].ValueSpan, CultureInfo.InvariantCulture))];
        return answers.Skip(1).Zip(answers, (after, before) => after - before).Max();
    }

    [GeneratedRegex(@"^\[(?<at>[0-9.]+)\] \d+ bytes from ", RegexOptions.Multiline | RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 30000)]
    private static partial Regex Answer();
}
