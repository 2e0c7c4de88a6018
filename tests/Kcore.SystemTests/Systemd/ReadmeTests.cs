using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>
/// Runs the README's commands for real hosts as they are written. A server in the LAN has the names of the repository and of Debian's
/// site, so the shipped catalogue is unchanged too.
/// </summary>
[Collection(Alone.Name)]
[Trait("Category", "slow")]
public sealed class ReadmeTests(ITestOutputHelper output)
{
    /// <summary>The subnet of a second LAN, which has a DHCP server.</summary>
    private const string Office = "10.78.0";

    /// <summary>Argument: the name of the host. The test types as root, and nobody answers the questions of apt.</summary>
    private const string Preparation = """
        hostnamectl hostname "$0"
        ln -s /usr/bin/env /usr/local/bin/sudo
        echo 'APT::Get::Assume-Yes "true";' > /etc/apt/apt.conf.d/yes
        mkdir /mnt/backup
        """;

    private static readonly string[] Names = ["host-a", "host-b", "host-c"];

    private static readonly Uri Image = new("https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-amd64.qcow2");

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(20);

    /// <summary><see cref="OrdinaryLifeTests"/> has the other way to install, from a package file.</summary>
    private static IEnumerable<string> Commands => MarkdownPage.At("README.md").Section("Install it on real hosts").Commands
        .Select(command => command.Text)
        .Where(text => text is not "sudo ./dev deb" && !text.EndsWith("out/kcore.deb", StringComparison.Ordinal));

    [Fact]
    public async Task The_Debian_guest_of_the_README_survives_its_host_and_its_clone_gets_another_lease()
    {
        Skip.For(SystemdLan.WhyNot());
        using RepositoryServer server = new();
        await server.PublishImageAsync(await RequiresVms.CloudAsync(), Image);
        await server.PublishAsync(PackageFile.Find());
        await using SystemdLan lan = await SystemdLan.BootAsync(Names.Length, DebianRelease.Trixie, losesUnflushed: true);
        await using BackgroundProcess serving = await server.ServeAsync(lan);
        await using BackgroundProcess dhcp = await ConnectOfficeAsync(lan, server.PathOf("dhcp.log"));
        await PrepareAsync(lan);

        await FollowReadmeAsync(lan.Hosts[0]);
        await FailOverAsync(lan.Hosts[0], survivor: lan.Hosts[1]);
        await TypeAsync(lan.Hosts[1], "kctl clone vm web-01 web-03");

        Assert.NotEqual(await LeaseAsync(lan.Hosts[1], "web-01"), await LeaseAsync(lan.Hosts[1], "web-03"), StringComparer.Ordinal);
    }

    private static async Task PrepareAsync(SystemdLan lan)
    {
        foreach ((SystemdHost host, string name) in lan.Hosts.Zip(Names))
        {
            await host.RunAsync("sh", "-euc", Preparation, name);
            await File.AppendAllLinesAsync(host.PathOf("/etc/hosts"), lan.Hosts.Zip(Names, (peer, known) => $"{peer.Address} {known}"));
        }

        await RootLogin.AllowAsync(lan.Hosts[0], lan.Hosts[1], lan.Hosts[2]);
        await lan.Hosts[0].RunAsync("scp", "-p", "/root/.ssh/id_ed25519", "/root/.ssh/config", "host-b:.ssh");
    }

    /// <summary>Gives each host the NIC eth1 in the second LAN.</summary>
    /// <returns>The DHCP server.</returns>
    private static async Task<BackgroundProcess> ConnectOfficeAsync(SystemdLan lan, string log)
    {
        string[] inSwitch = ["--target", lan.SwitchPid.ToString(CultureInfo.InvariantCulture), "--net"];
        await Command.OutputAsync("nsenter", [.. inSwitch, "sh", "-euc", $"""
            ip link add office address 02:00:0a:4e:00:fe up type bridge
            ip address add {Office}.254/24 dev office
            for host in {string.Join(' ', lan.Hosts.Select(host => host.Leader))}; do
              ip link add port$host master office up type veth peer name eth1 netns $host
            done
            """]);
        return BackgroundProcess.Start(
            "nsenter",
            [
                .. inSwitch, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--interface=office", "--leasefile-ro",
                $"--dhcp-range={Office}.100,{Office}.200",
            ],
            log);
    }

    private static Task SeenAsync(SystemdHost host, string what, Func<VmSummary, bool> isSo) => Until.SeenAsync(Timeout, what, async () =>
    {
        string json = await host.RunAsync("kctl", "describe", "vm", "web-01", "-o", "json");
        return isSo(JsonSerializer.Deserialize(json, ApiJson.Default.VmDetail)!.Summary) ? null : json;
    });

    private static async Task OpenWebUiAsync(SystemdHost host, string command)
    {
        await host.RunAsync("systemd-run", "--unit=ui", "--property=StandardOutput=file:/root/ui.log", "sh", "-c", command);
        await Until.SeenAsync("the web UI prints its link", async () =>
            await host.RunAsync("cat", "/root/ui.log") is var log && log.Contains("http://", StringComparison.Ordinal) ? null : log);
        await host.RunAsync("systemctl", "stop", "ui");
    }

    private async Task FollowReadmeAsync(SystemdHost host)
    {
        foreach (string command in Commands)
        {
            if (command.StartsWith("ssh ", StringComparison.Ordinal))
            {
                // Plain ssh does not wait for the guest. cloud-init fails this command if any part of the seed has caused a warning.
                await TypeAsync(host, "kctl ssh web-01 -- sudo cloud-init status --wait --long");
            }

            await (command is "sudo kctl ui" ? OpenWebUiAsync(host, command) : TypeAsync(host, command));
        }

        // The restored guest would only take CPU time from the others.
        await TypeAsync(host, "kctl delete vm web-02 --force");
    }

    /// <summary>The guest also gets a NIC in the second LAN, which it configures when it boots on another host.</summary>
    private async Task FailOverAsync(SystemdHost owner, SystemdHost survivor)
    {
        await TypeAsync(owner, "kctl create network office --type bridge --all-nodes --uplink eth1 --wait");
        await TypeAsync(owner, "kctl attach nic --vm web-01 --network office");
        await SeenAsync(owner, "the VM is protected", vm => vm is { Protected: true, Node: "host-a" });
        await TypeAsync(owner, "kctl ssh web-01 -- 'echo order 12852 > order && sync'");

        await owner.PowerOffAsync();

        await SeenAsync(survivor, "the VM runs on another host", vm => vm is { State: "Running", Node: not "host-a" });
        Assert.Equal("order 12852\n", await TypeAsync(survivor, "kctl ssh web-01 -- cat order"));
    }

    private Task<string> LeaseAsync(SystemdHost host, string vm) =>
        TypeAsync(host, $"kctl ssh {vm} -- 'until hostname -I | grep -o \"{Office}.[0-9]*\"; do sleep 1; done'");

    private async Task<string> TypeAsync(SystemdHost host, string command)
    {
        CommandResult result = await host.TryAsync(["env", "--chdir=/root", "sh", "-c", command], Timeout);
        output.WriteLine($"{host.Name} # {command}\n{result.Stderr}{result.Stdout}");
        return result.OrThrow().Stdout;
    }
}
