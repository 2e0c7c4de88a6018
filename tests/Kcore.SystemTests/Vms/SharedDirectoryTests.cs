using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Vms;

/// <summary>Two nodes whose storage is one directory. A link plays the share, so that it can be mounted late.</summary>
public sealed class SharedDirectoryTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private const string Vm = "consensus";

    [Fact]
    public async Task A_share_that_is_mounted_over_a_replica_keeps_the_disk_and_takes_no_move_or_replica()
    {
        await ReadyAsync();
        (LanNode owner, LanNode other) = (Nodes.B, Nodes.C);
        string share = Directory.CreateDirectory(Path.Combine(owner.Directory, "nas")).FullName;
        string mountPoint = Directory.CreateDirectory(Path.Combine(other.Directory, "nas")).FullName;
        try
        {
            await RestartAsync(owner, share);
            await RestartAsync(other, mountPoint);
            await RunAsync(
                "create", "vm", Vm, "--network", VmNodes.Network, "--image", Nodes.Image, "--memory", "256", "--disk", "1",
                "--firmware", "bios", "--stopped");
            await RunAsync("attach", "disk", Vm, "--size", "8M", "--name", "data", "--storage", "nas");
            await Until.SeenAsync("the VM may be protected", async () =>
            {
                KctlResult result = await owner.KctlAsync("set", "vm", Vm, "--protect", "--copy-on", other.Name);
                return result.ExitCode == 0 ? null : result.Stderr;
            });

            // Two local directories of one machine are no NAS.
            await Until.SeenAsync("the VM is protected", async () =>
            {
                string description = (await RunAsync("describe", "vm", Vm)).Stdout;
                return description.Replace(" ", "", StringComparison.Ordinal).Contains("Protected:yes", StringComparison.Ordinal)
                    ? null
                    : description;
            });

            Directory.Move(mountPoint, mountPoint + "-hidden");
            Directory.CreateSymbolicLink(mountPoint, share);
            await RunAsync("set", "vm", Vm, "--protect=false");
            await Until.SeenAsync("the other node has removed its replica", () => Task.FromResult(
                Directory.EnumerateDirectories(other.Directory, Vm, SearchOption.AllDirectories)
                    .FirstOrDefault(folder => File.Exists(Path.Combine(folder, "disk0.raw")))));

            await RefusedAsync("move", "vm", Vm, "--to", other.Name);
            await RefusedAsync("set", "vm", Vm, "--protect");
            string disk = Assert.Single(Directory.GetFiles(share, "*.raw", SearchOption.AllDirectories));
            Assert.Equal(Path.Combine(share, "vms", Vm, "attached-data.raw"), disk);
            await Until.SeenAsync("a third node shows the finding", async () =>
            {
                string report = (await Nodes.A.KctlAsync("status")).Stdout;
                return report.Contains("give each host its own subdirectory", StringComparison.Ordinal) ? null : report;
            });
        }
        finally
        {
            await owner.KctlAsync("delete", "vm", Vm, "--force");
            await RestartAsync(owner, storage: null);
            await RestartAsync(other, storage: null);
        }
    }

    private async Task<KctlResult> RunAsync(params string[] command) => (await Nodes.B.KctlAsync(command)).OrThrow();

    private async Task RefusedAsync(params string[] command) =>
        Assert.Contains("shares its storage 'nas'", (await Nodes.B.KctlAsync(command)).Stderr, StringComparison.Ordinal);

    private async Task RestartAsync(LanNode node, string? storage)
    {
        DaemonSettings settings = VmNodes.BiosSettings;
        if (storage is not null)
        {
            settings = settings with { Program = Path.Combine(node.Directory, "kcored-with-nas") };
            Executable.Write(settings.Program, $"#!/bin/sh\nexport KCORE_STORAGE__NAS={storage}\nexec {Binaries.Daemon} \"$@\"\n");
        }

        await node.TerminateAsync();
        node.Start(settings);
        await NodeLan.OneClusterAsync(Nodes.Lan.Nodes, Until.Timeout);
    }
}
