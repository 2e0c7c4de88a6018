using Kcore.SystemTests.Documentation;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>Fresh hosts install and upgrade Kcore from an apt repository in their LAN, with the commands of the guide.</summary>
[Trait("Category", "slow")]
public sealed class RepositoryTests(ITestOutputHelper output)
{
    private const string Install = "docs/guide/install.md";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    [Fact]
    public Task Hosts_with_Debian_12_install_run_a_VM_and_upgrade() => InstallAndUpgradeAsync(DebianRelease.Bookworm);

    [Fact]
    public Task Hosts_with_Debian_13_install_run_a_VM_and_upgrade() => InstallAndUpgradeAsync(DebianRelease.Trixie);

    [Fact]
    public async Task Lintian_reports_no_error_in_the_three_packages()
    {
        Skip.For(SystemdLan.WhyNot());
        using RepositoryServer server = new();
        await server.PublishAsync(PackageFile.Find());
        await using SystemdLan lan = await SystemdLan.BootAsync(1, DebianRelease.Trixie);
        string[] packages = [PackageFile.Find(), PackageFile.Provider, server.Keyring];
        foreach (string package in packages)
        {
            File.Copy(package, lan.Hosts[0].PathOf($"/root/{Path.GetFileName(package)}"));
        }

        // lintian exits with 2 if it reports an error.
        CommandResult report = await lan.Hosts[0].TryAsync(["sh", "-c", "cd /root && lintian --allow-root --fail-on error *.deb"], Timeout);

        output.WriteLine(report.ToString());
        Assert.True(report.ExitCode == 0, report.ToString());
    }

    private async Task InstallAndUpgradeAsync(DebianRelease release)
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync(), package = PackageFile.Find();
        string version = (await Command.OutputAsync("dpkg-deb", "--field", package, "Version")).Trim(), newer = $"{version}.1";
        using RepositoryServer server = new();
        await server.PublishAsync(package);
        await using SystemdLan lan = await SystemdLan.BootAsync(2, release);
        await using BackgroundProcess serving = await server.ServeAsync(lan);
        SystemdHost first = lan.Hosts[0], second = lan.Hosts[1];
        await PrepareAsync(lan, release);

        foreach (ShownCommand command in MarkdownPage.At(Install).Commands.TakeWhile(c => c.Text is not "kctl status"))
        {
            await TypeAsync(first, Install, command.Text);
        }

        // The new host gets the version of the cluster, not the newest one.
        await server.PublishAsAsync(package, newer);
        await TypeAsync(first, Install, "kctl node install --ssh root@node-b");
        await AssertVersionAsync(lan, version);
        Assert.Contains("install ok installed", await second.RunAsync("dpkg", "--status", "kcore-archive-keyring"), StringComparison.Ordinal);

        File.Copy(image, first.PathOf("/root/tiny.raw"));
        await TypeAsync(first, Install, "kctl create network private --type vxlan --gateway-ip 10.250.0.1");
        (await first.TryAsync(["kctl", .. TestVm.CreateWords("web-01", "private", "/root/tiny.raw")], Timeout)).OrThrow();
        await AnswersAsync(second);

        await TypeAsync(first, "docs/guide/repository.md", "kctl cluster upgrade");
        await AssertVersionAsync(lan, newer);
        await AnswersAsync(second);
        Assert.Equal(2, (await first.RunAsync("kctl", "console", "vm", "web-01", "--log")).Split(TestVm.ReadyLine).Length);
    }

    private static async Task PrepareAsync(SystemdLan lan, DebianRelease release)
    {
        await RootLogin.AllowAsync(lan.Hosts[0], lan.Hosts[1]);
        await File.AppendAllTextAsync(lan.Hosts[0].PathOf("/etc/hosts"), $"{lan.Hosts[1].Address} node-b\n");
        foreach (SystemdHost host in lan.Hosts)
        {
            await (release is DebianRelease.Bookworm ? HypervisorFiles.InstallAsync(host) : Task.CompletedTask);
        }
    }

    private static async Task AssertVersionAsync(SystemdLan lan, string version)
    {
        foreach (SystemdHost host in lan.Hosts)
        {
            Assert.Contains($"kcored {version} on node {host.Name}", await host.RunAsync("kctl", "version"), StringComparison.Ordinal);
        }
    }

    private static Task AnswersAsync(SystemdHost host) => SucceedsAsync(host, "the VM answers", "curl", "--fail", "--max-time", "3", "http://10.250.0.2");

    private static Task SucceedsAsync(SystemdHost host, string what, params string[] command) =>
        Until.SeenAsync(TimeSpan.FromMinutes(3), what, async () => await host.TryAsync(command) is { ExitCode: not 0 } failed ? failed.ToString() : null);

    /// <summary>Runs a command that the page shows.</summary>
    private async Task TypeAsync(SystemdHost host, string page, string command)
    {
        Assert.Contains(command, MarkdownPage.At(page).Commands.Select(c => c.Text), StringComparer.Ordinal);
        string real = command.Replace("apt-get", "apt-get --yes", StringComparison.Ordinal);
        output.WriteLine((await host.TryAsync(["env", "--chdir=/root", "sh", "-c", real], Timeout)).OrThrow().ToString());
    }
}
