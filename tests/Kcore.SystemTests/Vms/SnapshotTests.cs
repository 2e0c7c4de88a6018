using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

/// <summary>Snapshots of a VM that is off, so that the test can change and compare the disks itself.</summary>
public sealed class SnapshotTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [SkippableFact]
    public async Task A_roll_back_keeps_both_disks_and_a_snapshot_becomes_another_VM()
    {
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.A, "kept-01", VmNodes.Network, Nodes.Image, "--stopped");
        string disk = (await vm.DetailAsync()).Disks[0].Path, first = await HashAsync(disk);
        (await Nodes.C.KctlAsync("snapshot", "vm", vm.Name, "--name", "first")).OrThrow();
        await using (FileStream file = File.OpenWrite(disk))
        {
            file.Position = file.Length / 2;
            await file.WriteAsync("written after the snapshot"u8.ToArray());
        }

        string second = await HashAsync(disk);
        VmDetail original = await vm.DetailAsync();
        (await Nodes.C.KctlAsync("rollback", "vm", $"{vm.Name}/first")).OrThrow();
        VmDetail rolledBack = await vm.DetailAsync();
        Assert.Equal(original.Uuid, rolledBack.Uuid);
        Assert.NotEqual(original.GenerationId, rolledBack.GenerationId);
        Assert.Equal(first, await HashAsync(disk));

        string[] kept = (await Nodes.B.KctlAsync("get", "snapshots", vm.Name, "-o", "name")).OrThrow().Stdout.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(2, kept.Length);
        string before = Assert.Single(kept, k => k != $"{vm.Name}/first");
        (await Nodes.B.KctlAsync("create", "vm", "kept-02", "--from", before, "--stopped")).OrThrow();
        var copy = new TestVm(Nodes.B, vm.Created with { Vm = vm.Created.Vm with { Name = "kept-02" } });
        Assert.Equal(second, await HashAsync((await copy.DetailAsync()).Disks[0].Path));
        Assert.NotEqual(vm.Address, (await copy.SummaryAsync()).Address);
        Assert.NotEqual(original.Uuid, Assert.IsType<string>((await copy.DetailAsync()).Uuid));

        await copy.DeleteAsync();
        await vm.DeleteAsync();
    }

    private static async Task<string> HashAsync(string path)
    {
        await using FileStream file = File.OpenRead(path);
        return Convert.ToHexString(await SHA256.HashDataAsync(file));
    }
}
