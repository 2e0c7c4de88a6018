using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;

namespace Kcore.SystemTests.Systemd;

/// <summary>Two emulated guests with Debian need a CPU each. Beside other tests, their services time out during the boot.</summary>
[Collection(Alone.Name)]
[Trait("Category", "slow")]
public sealed class AnsibleTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(8);

    [Fact]
    public async Task Ansible_reaches_two_VMs_through_their_host_and_does_not_evaluate_their_descriptions()
    {
        Skip.For(SystemdLan.WhyNot());
        Assert.SkipUnless(File.Exists("/usr/bin/ansible"), "needs the package ansible-core");
        string image = await RequiresVms.DebianAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(1);
        SystemdHost host = lan.Hosts[0];
        using Workstation desk = new(lan);
        await desk.PrepareAsync();
        await HypervisorFiles.InstallAsync(host);
        File.Copy(image, host.PathOf("/root/debian-test"));
        File.Copy(PackageFile.Find(), host.PathOf(InstalledCluster.PackageInHost));
        (await host.TryAsync(["dpkg", "--install", InstalledCluster.PackageInHost], Timeout)).OrThrow();
        await desk.RunAsync("kctl", "pull", "image", "/root/debian-test");
        await desk.RunAsync("kctl", "create", "network", "private", "--gateway-ip", "10.250.0.1");
        string[] names = ["web-01", "web-02"];
        foreach (string name in names)
        {
            await desk.RunAsync(
                "kctl", "create", "vm", name, "--network", "private", "--image", "debian-test", "--cpus", "1", "--memory", "512M", "--disk", "2G",
                "--ssh-key", "./key.pub", "--label", "env=prod", "--description", "{{ 6 * 7 }}");
        }

        foreach (string name in names)
        {
            await Until.SeenAsync(Timeout, $"cloud-init has finished in {name}", async () =>
                await host.RunAsync("kctl", "logs", name) is var log && log.Contains("finished at", StringComparison.Ordinal) ? null : log);
        }

        await desk.RunAsync("sh", "-euc", """printf '#!/bin/sh\nexec kctl inventory "$@"\n' > kcore.sh && chmod +x kcore.sh""");
        string said = (await desk.RunAsync(
            "env", "ANSIBLE_SSH_ARGS=-o ControlMaster=no", "ansible", "-i", "kcore.sh", "label_env_prod:&network_private:&node_h1", "--timeout", "120",
            "-m", "raw", "-a", "echo $(whoami)@$(hostname) {{ kcore_description | quote }}")).Stdout;

        Assert.All(names, name => Assert.Contains($"debian@{name} {{{{ 6 * 7 }}}}", said, StringComparison.Ordinal));
    }
}
