using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>
/// What every user does with three hosts, with no other commands than those of the README and of the guide's page on maintenance. After each step,
/// every VM that is wanted answers on each host, and <c>kctl doctor</c> finds nothing.
/// </summary>
public sealed class OrdinaryLifeTests(ITestOutputHelper output)
{
    private const string Package = "/root/out/kcore.deb";

    /// <summary>Replaces the package with one that has the same files and a later version.</summary>
    private const string NextRelease = $"""
        dpkg-deb --raw-extract {Package} /root/next
        sed -i 's/^Version: .*/Version: 99.0/' /root/next/DEBIAN/control
        echo 99.0 > /root/next/usr/share/kcore/version
        dpkg-deb --build -Znone /root/next {Package}
        """;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    private static readonly string[] Documented =
        [.. ((string[])["README.md", "docs/guide/maintenance.md"]).SelectMany(page => MarkdownPage.At(page).Commands).Select(c => c.Text)];

    /// <summary>The hosts of the cluster.</summary>
    private readonly List<SystemdHost> _hosts = [];

    /// <summary>The VMs that are wanted, by name.</summary>
    private readonly Dictionary<string, WantedVm> _vms = new(StringComparer.Ordinal);

    [Fact]
    public async Task VMs_answer_while_hosts_are_installed_backed_up_rebooted_upgraded_and_removed()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(3);
        (SystemdHost a, SystemdHost b, SystemdHost c) = (lan.Hosts[0], lan.Hosts[1], lan.Hosts[2]);
        await PrepareAsync(lan, image);
        try
        {
            await StepAsync("install", () => InstallAsync(a, b, c));
            await StepAsync("create", () => CreateAsync(a, b));
            await StepAsync("back up", () => TypeAsync(a, "sudo kctl backup vm --all --to /mnt/backup --new"));
            await StepAsync("reboot a host with its VM", () => RebootAsync(a, typist: b));
            await StepAsync("reboot a drained host", () => DrainAndRebootAsync(b, typist: c));
            await StepAsync("reboot an empty host", () => RebootAsync(c, typist: a));
            await a.RunAsync("sh", "-euc", NextRelease);
            foreach (SystemdHost host in lan.Hosts)
            {
                await StepAsync($"upgrade {host.Name}", () => UpgradeAsync(host, from: a));
            }

            await StepAsync("restore", () => RestoreAsync(a));
            await StepAsync("remove", () => RemoveAsync(a, typist: b));
        }
        catch
        {
            foreach (SystemdHost host in lan.Hosts)
            {
                output.WriteLine(await host.JournalAsync("kcored.service"));
            }

            throw;
        }
    }

    /// <summary>Gives the hosts what a user has: the package, the recommended hypervisor, ssh, a disk for backups, and an image.</summary>
    private static async Task PrepareAsync(SystemdLan lan, string image)
    {
        await RootLogin.AllowAsync(lan.Hosts[0], lan.Hosts[1], lan.Hosts[2]);
        await Task.WhenAll(lan.Hosts.Select(async host =>
        {
            await HypervisorFiles.InstallAsync(host);
            await host.RunAsync("mkdir", "-p", "/root/out", "/mnt/backup");
            File.Copy(image, host.PathOf("/root/tiny.raw"));
        }));
        File.Copy(PackageFile.Find(), lan.Hosts[0].PathOf(Package));
    }

    private async Task InstallAsync(SystemdHost first, params SystemdHost[] others)
    {
        await TypeAsync(first, "sudo apt-get install ./out/kcore.deb");
        foreach (SystemdHost other in others)
        {
            await TypeAsync(first, "sudo kctl node install --ssh root@host-b --package out/kcore.deb", ("host-b", other.Address.ToString()));
        }

        _hosts.AddRange([first, .. others]);
    }

    private async Task CreateAsync(SystemdHost first, SystemdHost second)
    {
        const string Flags = "--network private --image debian-13 --ssh-key ~/.ssh/id_ed25519.pub --wait";
        (string, string) small = ("debian-13", "/root/tiny.raw --cpus 1 --memory 192 --disk 1");
        await TypeAsync(first, "sudo kctl create network private --type vxlan --gateway-ip 10.250.0.1");
        await TypeAsync(first, $"sudo kctl create vm web-01 {Flags}", small);
        await TypeAsync(first, $"sudo kctl create vm web-02 {Flags} --target-node host-b", small, ("host-b", second.Name));
        _vms["web-01"] = new WantedVm("10.250.0.2", first, Boots: 1);
        _vms["web-02"] = new WantedVm("10.250.0.3", second, Boots: 1);
    }

    private async Task RebootAsync(SystemdHost host, SystemdHost typist)
    {
        Assert.Contains("systemctl reboot", Documented, StringComparer.Ordinal);
        await host.ShutDownAsync("reboot", Timeout);
        await host.PowerOnAsync(Timeout);
        await TypeAsync(typist, "kctl wait node node-b --timeout 10m", ("node-b", host.Name));
        Expect(host, vm => vm with { Boots = vm.Boots + 1 });
    }

    private async Task DrainAndRebootAsync(SystemdHost host, SystemdHost typist)
    {
        await TypeAsync(typist, "kctl node drain node-b --move", ("node-b", host.Name));
        await RebootAsync(host, typist);
        await TypeAsync(typist, "kctl node drain node-b --undo --move", ("node-b", host.Name));

        // The VMs were elsewhere during the reboot.
        Expect(host, vm => vm with { Boots = vm.Boots - 1 });
    }

    private async Task UpgradeAsync(SystemdHost host, SystemdHost from)
    {
        if (host != from)
        {
            File.Copy(from.PathOf(Package), host.PathOf(Package));
        }

        await TypeAsync(host, "sudo apt-get install ./out/kcore.deb");
        Assert.Contains($"kcored 99.0 on node {host.Name}", await host.RunAsync("kctl", "version"), StringComparison.Ordinal);
    }

    private async Task RestoreAsync(SystemdHost host)
    {
        await TypeAsync(host, "sudo kctl delete vm web-02 --force");
        await TypeAsync(host, "sudo kctl restore vm web-02 --from /mnt/backup");
        _vms["web-02"] = _vms["web-02"] with { Host = host, Boots = 1 };
    }

    private async Task RemoveAsync(SystemdHost host, SystemdHost typist)
    {
        await TypeAsync(typist, "kctl node drain node-c --move", ("node-c", host.Name));
        await TypeAsync(typist, "kctl node leave node-c", ("node-c", host.Name));
        await TypeAsync(host, "apt-get purge kcore");
        Assert.Equal("", await host.RunAsync("ip", "-o", "link", "show", "group", InstalledCluster.DeviceGroup));
        _hosts.Remove(host);
        Expect(host, vm => vm with { Host = null });
    }

    private void Expect(SystemdHost host, Func<WantedVm, WantedVm> change)
    {
        foreach ((string name, WantedVm vm) in _vms.Where(v => v.Value.Host == host).ToArray())
        {
            _vms[name] = change(vm);
        }
    }

    /// <summary>Runs a command of the documentation as root.</summary>
    /// <param name="names">The words of the command that are different on these hosts.</param>
    private async Task TypeAsync(SystemdHost host, string command, params (string Shown, string Real)[] names)
    {
        Assert.Contains(command, Documented, StringComparer.Ordinal);
        (string Shown, string Real)[] all = [.. names, ("sudo ", ""), ("apt-get", "apt-get --yes")];
        string real = all.Aggregate(command, (text, name) => text.Replace(name.Shown, name.Real, StringComparison.Ordinal));
        output.WriteLine($"{host.Name} # {real}\n{(await host.TryAsync(["env", "--chdir=/root", "sh", "-c", real], Timeout)).OrThrow().Stdout}");
    }

    private async Task StepAsync(string step, Func<Task> action)
    {
        await action();
        await Task.WhenAll(_hosts.Select(host => Until.SeenAsync(Timeout, $"after the step '{step}', all is well on {host.Name}", () => WrongOnAsync(host))));
    }

    private async Task<string?> WrongOnAsync(SystemdHost host)
    {
        foreach ((string name, WantedVm wanted) in _vms)
        {
            await host.RunAsync("ping", "-c", "1", "-W", "1", wanted.Address);
            VmSummary vm = JsonSerializer.Deserialize(await host.RunAsync("kctl", "describe", "vm", name, "-o", "json"), ApiJson.Default.VmDetail)!.Summary;
            int boots = (await host.RunAsync("kctl", "console", "vm", name, "--log")).Split(TestVm.ReadyLine).Length - 1;
            if ((vm.State, vm.Node, boots) != ("Running", wanted.Host?.Name ?? vm.Node, wanted.Boots))
            {
                return $"{name} is {vm.State} on {vm.Node}, and has booted {boots} times instead of {wanted.Boots}";
            }
        }

        // The machine of the test may lack KVM.
        CommandResult doctor = await host.TryAsync("kctl", "doctor", "-o", "json");
        return doctor.ExitCode == 0
            && JsonSerializer.Deserialize(doctor.Stdout, ApiJson.Default.DoctorReport)!.Checks.All(check => check is { Result: "ok" } or { Name: "kvm" })
                ? null
                : doctor.ToString();
    }

    /// <param name="Host">Null if Kcore has chosen one.</param>
    /// <param name="Boots">How often its console log shows a boot.</param>
    private sealed record WantedVm(string Address, SystemdHost? Host, int Boots);
}
