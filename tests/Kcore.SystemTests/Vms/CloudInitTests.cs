using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>An ordinary distribution with the real cloud-init. The tiny guest of the other tests has its own code to read the seed.</summary>
[Collection(AloneOnVmNodes.Name)]
public sealed class CloudInitTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    /// <summary>Without KVM, the guest answers after a minute on an idle machine.</summary>
    private static readonly TimeSpan _boots = TimeSpan.FromMinutes(8);

    [Trait("Category", "slow")]
    [Fact]
    public async Task Debian_gets_the_addresses_that_the_cluster_allocated_and_its_agent_completes_the_files_in_a_backup()
    {
        string image = await RequiresVms.DebianAsync();
        await ReadyAsync();
        await using TestNetwork back = await TestNetwork.CreateAsync(Nodes.Lan, Nodes.Nodes, "back", "10.98.0", "--ipv6");
        await using TestNetwork front = await TestNetwork.CreateAsync(Nodes.Lan, Nodes.Nodes, "front", "10.98.1", "--ipv6");
        await using TestNetwork far = await TestNetwork.CreateAsync(Nodes.Lan, Nodes.Nodes, "far", "10.98.2", "--ipv6");
        Guest visitor = await far.AttachAsync(Nodes.A, "far-visitor");
        TestVm vm = await TestVm.CreateAsync(Nodes.C, "debian", front.Name, image, "--network", back.Name, "--memory", "512M", "--disk", "2G", "--cpus", "2");
        TimeSpan boot = await Until.SeenAsync(_boots, $"{vm.Address} answers a ping", async () =>
            (await Nodes.Guest.ExecAsync("ping", "-n", "-c", "1", "-W", "1", vm.Address)) is { ExitCode: not 0 } ping ? ping.Stdout : null);
        Output.WriteLine($"answers {boot.TotalSeconds:0.0} s after its start");

        // cloud-init prints the addresses it found; the login prompt with the host name comes half a minute later.
        await Until.SeenAsync(_boots, "cloud-init reports the address", async () =>
        {
            string console = await vm.ConsoleAsync();
            return console.Split('\n').Any(l => l.Contains("ci-info:", StringComparison.Ordinal) && l.Contains($" {vm.Address} ", StringComparison.Ordinal))
                ? null
                : console[Math.Max(0, console.Length - 2000)..];
        });

        // The visitor is in another network. So the answer by IPv6 needs the default route. Without a route of its own, that of the second NIC would leave by the first one and be dropped.
        VmDetail detail = await vm.DetailAsync();
        foreach (string address in new[] { detail.Nics[0].Ipv6Address, detail.Nics[1].Address, detail.Nics[1].Ipv6Address }.Select(a => a!.Split('/')[0]))
        {
            await Until.SeenAsync(_boots, $"{address} answers a guest of another network", async () =>
                (await visitor.ExecAsync("ping", "-n", "-c", "1", "-W", "1", address)) is { ExitCode: not 0 } ping ? ping.Stdout : null);
        }

        // The agent starts late during the boot.
        string folder = Directory.CreateDirectory(Path.Combine(Nodes.C.Directory, "backup-debian")).FullName;
        await Until.SeenAsync(_boots, "the file systems are frozen for a backup", async () =>
        {
            string backup = (await Nodes.C.KctlAsync("backup", "vm", vm.Name, "--to", folder, "--new")).OrThrow().Stdout;
            return backup.Contains("file systems complete", StringComparison.Ordinal) ? null : backup;
        });
        await vm.DeleteAsync();
    }
}
