using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

/// <summary>Backups of running VMs, and VMs that are created from them.</summary>
public sealed class DiskBackupTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [SkippableFact]
    public async Task A_VM_starts_although_an_earlier_one_with_its_name_was_killed()
    {
        await ReadyAsync();
        for (int i = 0; i < 2; i++)
        {
            TestVm vm = await TestVm.CreateAsync(Nodes.C, "again-01", VmNodes.Network, Nodes.Image);
            Assert.Equal("Running", (await vm.SummaryAsync()).State);
            await vm.DeleteAsync();
        }
    }

    [SkippableFact]
    public async Task A_running_VM_is_backed_up_from_another_node_and_restored_after_its_deletion()
    {
        await ReadyAsync();
        LanNode a = Nodes.A, b = Nodes.B;
        string folder = Directory.CreateDirectory(Path.Combine(b.Directory, "backup")).FullName;
        TestVm vm = await TestVm.CreateAsync(a, "saved-01", VmNodes.Network, Nodes.Image);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);

        // A backup deletes only its own unfinished files.
        string download = Path.Combine(Directory.CreateDirectory(Path.Combine(folder, vm.Name)).FullName, "old.qcow2.part");
        await File.WriteAllTextAsync(download, "of a user");
        long whole = (await BackUpAsync(b, vm, folder)).Read;
        Assert.InRange((await BackUpAsync(b, vm, folder)).Read, 0, whole / 4);
        Assert.True(File.Exists(download));

        // The hypervisor continues to record the changes, so a restart of the daemon does not matter.
        await a.KillAsync();
        a.Start();
        Assert.InRange((await BackUpAsync(b, vm, folder)).Read, 0, whole / 4);
        using (GuestWatch watch = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address))
        {
            long written = watch.Record;
            DiskRecords records = await DiskRecords.ReadAsync((await BackUpAsync(b, vm, folder)).File);
            Assert.True(records.IsWhole && records.Last >= written, $"the guest had written {written}, the backup has {records}");
            Assert.Equal((0, 0), (watch.FailedWrites, watch.EndedConnections));
        }

        await Nodes.WebAsync();
        Assert.NotEqual(0, (await b.KctlAsync("restore", "vm", vm.Name, "--from", folder, "--as", "web")).ExitCode);
        await vm.DeleteAsync();
        (await b.KctlAsync("restore", "vm", vm.Name, "--from", folder)).OrThrow();
        var restored = new TestVm(b, vm.Created);
        VmSummary now = await restored.SummaryAsync();
        Assert.Equal((b.Name, "Running", vm.Address), (now.Node, now.State, now.Address));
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
        JsonElement backup = JsonDocument.Parse(made).RootElement[0];
        string file = backup.GetProperty("file").GetString()!;
        (await Command.RunAsync("qemu-img", ["check", file])).OrThrow();
        return (file, backup.GetProperty("readBytes").GetInt64());
    }
}
