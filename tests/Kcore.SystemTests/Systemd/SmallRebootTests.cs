using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>Reboots in the smallest clusters. Each host serves the request for its own reboot.</summary>
[Trait("Category", "slow")]
public sealed class SmallRebootTests(ITestOutputHelper output)
{
    private const string Create = "create vm db --image /root/sector.raw --firmware bios --memory 192 --disk 1 --shutdown-timeout 1s";
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(4);

    [Fact]
    public async Task The_only_host_reboots_unless_its_VM_could_not_start_again()
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        await HypervisorFiles.InstallAsync(host);
        await InstalledCluster.InstallAsync(host, PackageFile.Find(), string.Concat(Enumerable.Repeat("0123456789abcdef", 4)));
        await CreateAsync(host, Create);

        (await KctlAsync(host, "set vm db --memory 4096G")).OrThrow();
        string refusal = (await KctlAsync(host, "node reboot h1 --restart-vms")).Stderr;
        Assert.Contains("could not start again", refusal, StringComparison.Ordinal);
        (await KctlAsync(host, refusal.Split("Next: kctl ")[1].Trim())).OrThrow();

        await RebootAsync(host, "node reboot h1 --restart-vms");
        await SeenAsync(host, "get vms", "Running");
    }

    [Fact]
    public async Task A_witness_and_one_of_two_servers_reboot()
    {
        Skip.For(SystemdLan.WhyNot());
        await using SystemdLan lan = await SystemdLan.BootAsync(3);
        await WitnessPowerCutTests.InstallAsync(lan.Hosts[0], lan.Hosts[1], lan.Hosts[2]);
        await CreateAsync(lan.Hosts[0], $"{Create} --protect");

        await RebootAsync(lan.Hosts[2], "node reboot h3");
        await RebootAsync(lan.Hosts[0], "node reboot h1");
        await SeenAsync(lan.Hosts[1], "events --timeline", @"node h1 is rebooting \[planned");

        // A reboot without kctl is planned, too.
        await lan.Hosts[2].TryAsync(["systemctl", "reboot"], Timeout);
        await lan.Hosts[2].EndedAsync(Timeout);
        await SeenAsync(lan.Hosts[1], "get nodes", "h3 .*rebooting");
        (await KctlAsync(lan.Hosts[1], "status")).OrThrow();
        await lan.Hosts[2].PowerOnAsync(Timeout);
        await SeenAsync(lan.Hosts[0], "get vms", "Running.*h1|h1.*Running");
        await SeenAsync(lan.Hosts[0], "get nodes", "voter,witness");
    }

    private async Task CreateAsync(SystemdHost host, string command)
    {
        BootSector.WriteImage(host.PathOf("/root/sector.raw"));
        await SeenAsync(host, "node reboot h1 --dry-run", "would reboot");
        (await KctlAsync(host, "create network private --type vxlan --gateway-ip 10.250.0.1 --wait")).OrThrow();
        (await KctlAsync(host, $"{command} --network private")).OrThrow();
        await SeenAsync(host, "get vms", "Running");
    }

    private async Task RebootAsync(SystemdHost host, string command)
    {
        await SeenAsync(host, $"{command} --dry-run", "would reboot");

        // The shutdown may end kctl, so its exit code does not count.
        Assert.Contains("rebooting", (await KctlAsync(host, command)).Stdout, StringComparison.Ordinal);
        await host.EndedAsync(Timeout);
        await host.PowerOnAsync(Timeout);
        await SeenAsync(host, "events", $"node {host.Name} has left maintenance mode");
    }

    private async Task SeenAsync(SystemdHost host, string words, string pattern) => await Until.SeenAsync(Timeout, pattern, async () =>
        await KctlAsync(host, words) is var result && Regex.IsMatch(result.Stdout, pattern, RegexOptions.NonBacktracking)
            ? null
            : result.ToString());

    private async Task<CommandResult> KctlAsync(SystemdHost host, string words)
    {
        CommandResult result = await host.TryAsync(["kctl", .. words.Split(' ')], Timeout);
        output.WriteLine($"kctl {words}: {result.ExitCode}\n{result.Stdout}{result.Stderr}");
        return result;
    }
}
