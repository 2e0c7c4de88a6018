using System.Text;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Vms;

/// <summary>Snapshots, backups and copies of a VM with a further disk, whose content the guest sees afterwards.</summary>
public sealed class SeveralDisksTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(40);

    [SkippableFact]
    public async Task A_roll_back_a_restore_and_a_copy_return_all_disks()
    {
        await ReadyAsync();
        LanNode node = Nodes.B;
        string folder = Directory.CreateDirectory(Path.Combine(node.Directory, "all-disks")).FullName;
        TestVm vm = await TestVm.CreateAsync(node, "several", VmNodes.Network, Nodes.Image);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        (await node.KctlAsync("attach", "disk", vm.Name, "--size", "64M", "--name", "data")).OrThrow();
        await SeesAsync(vm, "data=first", "64 MiB: first");

        (await Nodes.A.KctlAsync("snapshot", "vm", vm.Name, "--name", "one")).OrThrow();
        (await node.KctlAsync("backup", "vm", vm.Name, "--to", folder, "--new")).OrThrow();
        await SeesAsync(vm, "data=second", "64 MiB: second");
        (await node.KctlAsync("backup", "vm", vm.Name, "--to", folder)).OrThrow();
        (await node.KctlAsync("attach", "disk", vm.Name, "--size", "8M", "--name", "later")).OrThrow();

        // The snapshot moves with all its disks, while the VM runs and while it is off. Nothing stays on the other node.
        (await node.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name], VmTimes.Boot)).OrThrow();
        (await node.KctlAsync(["move", "vm", vm.Name, "--to", node.Name, "--offline"], VmTimes.Boot)).OrThrow();
        await Until.SeenAsync(Patience, "the files are gone", () => Task.FromResult(Directory.EnumerateFiles(Nodes.C.VmDirectory, "snapshot-one.*", SearchOption.AllDirectories).FirstOrDefault()));
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);

        KctlResult back = (await Nodes.A.KctlAsync("rollback", "vm", $"{vm.Name}/one", "--force")).OrThrow();
        Assert.Contains("disk 'later' was attached after the snapshot", back.Stderr, StringComparison.Ordinal);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        await SeesAsync(vm, "data", "64 MiB: first");
        await SeesAsync(vm, "later", "8 MiB:");

        // The copy has the disk as it was before the roll back.
        string snapshots = (await node.KctlAsync("get", "snapshots", vm.Name, "-o", "name")).OrThrow().Stdout;
        string before = snapshots.Split('\n', StringSplitOptions.RemoveEmptyEntries).Single(s => s != $"{vm.Name}/one");
        (await node.KctlAsync("create", "vm", "several-2", "--from", before, "--stopped")).OrThrow();
        DiskInfo copied = Assert.Single(await DisksAsync(node, "several-2"), d => d.Name == "data");
        Assert.Equal("second\n", Encoding.ASCII.GetString((await File.ReadAllBytesAsync(copied.Path))[..7]));
        (await node.KctlAsync("export", "vm", "several-2", Path.Combine(folder, "copy.raw"))).OrThrow();
        Assert.Equal(await File.ReadAllBytesAsync(copied.Path), await File.ReadAllBytesAsync(Path.Combine(folder, "copy-data.raw")));

        (await node.KctlAsync("delete", "vm", "several-2")).OrThrow();
        (await node.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow();
        (await node.KctlAsync("restore", "vm", vm.Name, "--from", folder)).OrThrow();
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        await SeesAsync(vm, "data", "64 MiB: second");

        (await node.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow();
        foreach (DiskInfo kept in await DisksAsync(node, null))
        {
            (await node.KctlAsync("delete", "disk", kept.Name)).OrThrow();
        }
    }

    /// <param name="vm">Null for kept disks.</param>
    private static async Task<DiskInfo[]> DisksAsync(LanNode node, string? vm) =>
        [.. (await node.KctlAsync("get", "disks", "-o", "json")).OrThrow().Read(ApiJson.Default.DiskReport).Disks.Where(d => d.Vm == vm && d.Node == node.Name)];

    /// <summary>Waits until the guest answers a question about its disk in the expected way.</summary>
    private Task SeesAsync(TestVm vm, string question, string expected) => Until.SeenAsync(Patience, $"{question}: {expected}", async () =>
        (await vm.GetAsync(Nodes.Guest, "cgi-bin/disk?" + question, TimeSpan.FromSeconds(10))).Stdout.Trim() is var said && said == expected ? null : said);
}
