using System.Diagnostics;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>From two hosts without Kcore to two virtual machines that reach each other, with the commands of the documentation.</summary>
[Trait("Category", "slow")]
public sealed class InstallCommandTests(ITestOutputHelper output)
{
    private const string Package = "/root/kcore.deb", Image = "/root/tiny.raw";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task Two_bare_hosts_need_five_commands_until_two_VMs_reach_each_other()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(2);
        SystemdHost first = lan.Hosts[0], second = lan.Hosts[1];
        File.Copy(PackageFile.Find(), first.PathOf(Package));
        foreach (SystemdHost host in lan.Hosts)
        {
            await HypervisorFiles.InstallAsync(host);
            File.Copy(image, host.PathOf(Image));
        }

        await RootLogin.AllowAsync(first, second);
        string target = $"root@{second.Address}";
        long start = Stopwatch.GetTimestamp();
        await DoAsync(first, "apt-get", "install", "--yes", Package);
        string joined = await DoAsync(first, "kctl", "node", "install", "--ssh", target, "--package", Package);
        await DoAsync(first, "kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1");
        string[] small = ["--network", "private", "--image", Image, "--cpus", "1", "--memory", "192", "--disk", "1", "-o", "json"];
        VmSummary one = Vm(await DoAsync(first, ["kctl", "create", "vm", "web-01", .. small]));
        VmSummary two = Vm(await DoAsync(first, ["kctl", "create", "vm", "web-02", "--target-node", second.Name, .. small]));
        await Until.SeenAsync(Timeout, "both VMs answer the other host", async () =>
        {
            CommandResult[] pings = [await first.TryAsync("ping", "-c", "1", "-W", "1", two.Address!), await second.TryAsync("ping", "-c", "1", "-W", "1", one.Address!)];
            return Array.Find(pings, p => p.ExitCode != 0)?.ToString();
        });
        output.WriteLine($"{Stopwatch.GetElapsedTime(start).TotalSeconds:0} s from two bare hosts to two VMs that answer each other's host");

        // The new host moved, not the first one.
        Assert.Contains($"node {second.Name} is in cluster", joined, StringComparison.Ordinal);
        Assert.Contains($"with {first.Name}", joined, StringComparison.Ordinal);
        Assert.DoesNotContain("Joined cluster", await first.JournalAsync("kcored.service"), StringComparison.Ordinal);
    }

    private async Task<string> DoAsync(SystemdHost host, params string[] command)
    {
        long start = Stopwatch.GetTimestamp();
        string said = (await host.TryAsync(command, Timeout)).OrThrow().Stdout;
        output.WriteLine($"{Stopwatch.GetElapsedTime(start).TotalSeconds:0.0} s: {string.Join(' ', command)}");
        return said;
    }

    private static VmSummary Vm(string receipt) => JsonSerializer.Deserialize(receipt, ApiJson.Default.VmReceipt)!.Vm;
}
