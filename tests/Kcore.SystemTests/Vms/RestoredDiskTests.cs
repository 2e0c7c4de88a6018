using Kcore.Contracts;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>A protected VM gets a disk of its backup, to fetch a file.</summary>
public sealed class RestoredDiskTests(ITestOutputHelper output)
{
    private const string Vm = "db";

    [Trait("Category", "slow")]
    [Fact]
    public Task The_VM_stays_protected_and_fails_over_without_the_disk_which_its_old_node_keeps() => RunAsync(output, async cluster =>
    {
        (LanNode a, LanNode b) = (cluster.A, cluster.B);
        string share = Directory.CreateDirectory(Path.Combine(cluster.Lan.Directory, "share")).FullName;
        await cluster.CreateAsync(Vm, "--stopped");
        await cluster.WriteProtectedAsync(Vm, "old");
        (await a.KctlAsync("backup", "vm", Vm, "--to", share, "--new")).OrThrow();
        await cluster.WriteProtectedAsync(Vm, "new");

        // The guest has no driver, so it releases the first disk only when it stops.
        string restore = $"restore disk {Vm} --from {share}";
        foreach (string command in (string[])
            [restore, $"start vm {Vm}", restore, $"detach disk {Vm} restored", $"stop vm {Vm} --force", $"start vm {Vm}"])
        {
            (await a.KctlAsync(command.Split(' '))).OrThrow();
            await ProtectedAsync(a, Vm);
        }

        DiskInfo disk = Assert.Single(await DisksAsync(a), d => d.ReadOnly == true);
        Assert.Equal(("Attached", "old"), (disk.State, TextIn(disk.Path)));

        await cluster.PowerOffAsync(a, Vm);
        await IsAsync(b, Vm, "Running");
        Assert.Equal("new", TextIn(Assert.Single(await DisksAsync(b)).Path));
        await cluster.Lan.HealAsync();
        a.Start();
        await ProtectedAsync(b, Vm);
        await UntilAsync("both disks are detached", () => KeptOn(a) is ["old", "old"]);
    });

    private static async Task<IEnumerable<DiskInfo>> DisksAsync(LanNode node) =>
        (await node.KctlAsync("get", "disks", "-o", "json")).Read(ApiJson.Default.DiskReport).Disks.Where(disk => disk.Vm == Vm);
}
