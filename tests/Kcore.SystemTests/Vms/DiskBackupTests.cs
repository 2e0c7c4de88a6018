using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Backups of running VMs, and VMs that are created from them.</summary>
public sealed class DiskBackupTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task A_running_VM_is_backed_up_from_another_node_and_restored_after_its_deletion()
    {
        await ReadyAsync();
        LanNode b = Nodes.B;
        string folder = Directory.CreateDirectory(Path.Combine(b.Directory, "backup")).FullName;
        TestVm vm = await TestVm.CreateAsync(Nodes.C, "saved-01", VmNodes.Network, Nodes.Image);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);

        long whole = (await BackUpAsync(b, vm, folder)).Read;

        // The hypervisor continues to record the changes, so a crash of the daemon does not matter.
        await Nodes.C.KillAsync();
        Nodes.C.Start();
        Assert.InRange((await BackUpAsync(b, vm, folder)).Read, 0, whole / 4);
        using (GuestWatch watch = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address))
        {
            long written = watch.Record;
            DiskRecords records = await DiskRecords.ReadAsync((await BackUpAsync(b, vm, folder)).File);
            Assert.True(records.IsWhole && records.Last >= written, $"the guest had written {written}, the backup has {records}");
            Assert.Equal((0, 0), (watch.FailedWrites, watch.EndedConnections));
        }

        VmDetail before = await vm.DetailAsync();
        await vm.DeleteAsync();
        (await b.KctlAsync("restore", "vm", vm.Name, "--from", folder)).OrThrow();
        var restored = new TestVm(b, vm.Created);
        VmDetail after = await restored.DetailAsync();
        Assert.Equal(before.Uuid, after.Uuid);
        Assert.NotEqual(before.GenerationId, after.GenerationId);
        VmSummary now = await restored.SummaryAsync();
        Assert.Equal((b.Name, "Running", vm.Address), (now.Node, now.State, now.Address));
        await restored.ServesAsync(Nodes.Guest, VmTimes.Boot);
        await restored.DeleteAsync();
    }

    /// <summary>Backs up the VM, whose node may have just started again.</summary>
    /// <returns>The file, and the number of bytes that were read.</returns>
    private static async Task<(string File, long Read)> BackUpAsync(LanNode node, TestVm vm, string folder)
    {
        string made = "";
        await Until.SeenAsync(VmTimes.Boot, $"VM {vm.Name} is backed up", async () =>
        {
            KctlResult result = await node.KctlAsync("backup", "vm", vm.Name, "--to", folder, "--new", "-o", "json");
            made = result.Stdout;
            return result.ExitCode == 0 ? null : result.Stderr;
        });
        JsonElement backup = JsonElement.Parse(made)[0];
        string file = backup.GetProperty("file").GetString()!;
        (await Command.RunAsync("qemu-img", ["check", file])).OrThrow();
        return (file, backup.GetProperty("readBytes").GetInt64());
    }
}
