using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Backups that the daemons make themselves.</summary>
public sealed class BackupScheduleTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    [Fact]
    public async Task Another_node_makes_the_backups_when_the_first_one_fails_or_is_down()
    {
        await ReadyAsync();
        LanNode a = Nodes.A, b = Nodes.B, c = Nodes.C;
        string folder = Directory.CreateDirectory(Path.Combine(c.Directory, "nightly")).FullName;
        TestVm vm = await TestVm.CreateAsync(a, "kept-01", VmNodes.Network, Nodes.Sector);
        (await b.KctlAsync("create", "backup", "nightly", "--to", folder, "--new", "--vm", vm.Name, "--node", b.Name, "--node", c.Name, "--keep-daily", "1")).OrThrow();
        Assert.Contains("unchanged", (await c.KctlAsync("create", "backup", "nightly", "--to", folder, "--vm", vm.Name, "--node", b.Name, "--node", c.Name, "--keep-daily", "1")).OrThrow().Stdout, StringComparison.Ordinal);

        await BackUpAsync(a, vm, b);
        await BackUpAsync(a, vm, b);
        Assert.Equal(2, Directory.GetFiles(Path.Combine(folder, vm.Name), "*.qcow2").Length);

        await b.KillAsync();
        await BackUpAsync(a, vm, c);
        b.Start();
        await b.AnswersAsync();

        string moved = folder + "-away";
        Directory.Move(folder, moved);
        (await a.KctlAsync("backup", "vm", vm.Name, "--schedule", "nightly")).OrThrow();
        await Until.SeenAsync(Timeout, "both nodes report the missing directory", async () =>
            (await a.KctlAsync("doctor")).Stdout is var doctor && doctor.Contains($"failed on node {b.Name}", StringComparison.Ordinal) && doctor.Contains($"failed on node {c.Name}", StringComparison.Ordinal) ? null : doctor);
        Directory.Move(moved, folder);
        await BackUpAsync(a, vm, b);

        string manifest = Path.Combine(a.Directory, "nightly.yaml");
        await File.WriteAllTextAsync(manifest, (await a.KctlAsync("get", "backups", "nightly", "-o", "yaml")).OrThrow().Stdout);
        (await a.KctlAsync("delete", "backup", "nightly")).OrThrow();
        Assert.StartsWith("created", (await a.KctlAsync("apply", "-f", manifest)).OrThrow().Stdout, StringComparison.Ordinal);

        // The schedule still names a VM that was deleted, and what kctl prints is accepted.
        await vm.DeleteAsync();
        (await a.KctlAsync("delete", "-f", manifest)).OrThrow();
        Assert.StartsWith("created", (await a.KctlAsync("apply", "-f", manifest)).OrThrow().Stdout, StringComparison.Ordinal);
        (await a.KctlAsync("delete", "-f", manifest)).OrThrow();
    }

    /// <summary>Requests a backup on one node, and waits until another one has made it.</summary>
    private static async Task BackUpAsync(LanNode here, TestVm vm, LanNode maker)
    {
        DateTimeOffset before = DateTimeOffset.UtcNow;
        (await here.KctlAsync("backup", "vm", vm.Name, "--schedule", "nightly")).OrThrow();
        await Until.SeenAsync(Timeout, $"{maker.Name} backs up {vm.Name}", async () =>
        {
            KctlResult answer = (await here.KctlAsync("get", "backups", "-o", "json")).OrThrow();
            VmBackups found = answer.Read(ApiJson.Default.ImmutableArrayBackupSummary).Single().Vms.Single();
            return found.Latest > before && found.Node == maker.Name && found.State == "Ready" ? null : answer.Stdout;
        });
    }
}
