using System.Net.Sockets;
using System.Text;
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
        VmDetail before = await vm.DetailAsync();
        await vm.DeleteAsync();
        (await b.KctlAsync("restore", "vm", vm.Name, "--from", folder)).OrThrow();
        var restored = new TestVm(b, vm.Created);
        VmDetail after = await restored.DetailAsync();
        Assert.Equal(before.Uuid, after.Uuid);
        Assert.NotEqual(before.GenerationId, after.GenerationId);
        VmSummary now = await restored.SummaryAsync();
        Assert.Equal((b.Name, "Running", vm.Address), (now.Node, now.State, now.Address));
        await ResizeIsRefusedAsync(restored);
        await restored.DeleteAsync();
        (await b.KctlAsync("delete", "disk", $"{vm.Name}-data")).OrThrow();
    }

    /// <summary>Holds a moment of the disks open, as a slow backup does, and tries to enlarge them.</summary>
    private static async Task ResizeIsRefusedAsync(TestVm vm)
    {
        LanNode node = vm.Node;
        (await node.KctlAsync("attach", "disk", vm.Name, "--size", "1", "--name", "data")).OrThrow();
        string[][] resizes = [["set", "vm", vm.Name, "--disk", "2"], ["set", "disk", vm.Name, "data", "--size", "2"]];
        string[] disks = Directory.GetFiles(Path.Combine(node.VmDirectory, "vms", vm.Name), "*.raw");
        using (var backup = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            await backup.ConnectAsync(new UnixDomainSocketEndPoint(node.Socket));
            await backup.SendAsync(Encoding.ASCII.GetBytes(
                $"GET /v1/vms/{vm.Name}/disk?moment=0123abcd&disks=data HTTP/1.1\r\nHost: kcored\r\nConnection: Upgrade\r\nUpgrade: nbd\r\n\r\n"));
            byte[] answer = new byte[4096];
            Assert.StartsWith("HTTP/1.1 101", Encoding.ASCII.GetString(answer, 0, await backup.ReceiveAsync(answer)), StringComparison.Ordinal);

            Assert.All(
                await Task.WhenAll(resizes.Select(r => node.KctlAsync(r))),
                refused => Assert.Contains("cannot be enlarged while they are read", refused.Stderr, StringComparison.Ordinal));
            Assert.Equal([1L << 30, 1L << 30], disks.Select(d => new FileInfo(d).Length));
        }

        foreach (string[] resize in resizes)
        {
            (await node.KctlAsync(resize)).OrThrow();
        }

        Assert.Equal([2L << 30, 2L << 30], disks.Select(d => new FileInfo(d).Length));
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
