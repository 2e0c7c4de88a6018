using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Disks of other hypervisors, compressed images and archives are images like all others.</summary>
public sealed class ImageCommandTests
{
    /// <summary>The files and how they are made from the disk $0.</summary>
    private static readonly (string Name, string Command)[] _files =
    [
        ("disk.qcow2", "qemu-img convert -f raw -O qcow2 \"$0\" disk.qcow2"),
        ("disk.vmdk", "qemu-img convert -f raw -O vmdk \"$0\" disk.vmdk"),
        ("disk.vdi", "qemu-img convert -f raw -O vdi \"$0\" disk.vdi"),
        ("disk.vhdx", "qemu-img convert -f raw -O vhdx \"$0\" disk.vhdx"),
        ("disk.vhd", "qemu-img convert -f raw -O vpc -o force_size=on \"$0\" disk.vhd"),
        ("disk.raw.gz", "gzip -1 -c \"$0\" > disk.raw.gz"),
        ("disk.vdi.xz", "xz -0 -c disk.vdi > disk.vdi.xz"),
        ("disk.vhdx.zst", "zstd -q -c disk.vhdx > disk.vhdx.zst"),
        ("stream.vmdk", "qemu-img convert -f raw -O vmdk -o subformat=streamOptimized \"$0\" stream.vmdk"),
        ("appliance.ova", "echo '<Envelope/>' > a.ovf && tar -cf appliance.ova a.ovf stream.vmdk"),
        ("disk.tar.gz", "cp --sparse=always \"$0\" disk.raw && tar -S --gzip -cf disk.tar.gz disk.raw"),
    ];

    [Trait("Category", "long")]
    [Fact]
    public async Task Every_format_becomes_the_same_disk_and_boots()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/zstd"), "needs the program zstd (./dev setup installs it)");
        await using VmBench bench = await VmBench.StartAsync();

        // The disk has a hole between two parts with data.
        byte[] data = new byte[1 << 20];
        new Random(1).NextBytes(data);
        await using (FileStream disk = File.OpenWrite(bench.Image))
        {
            disk.Position = 3 << 20;
            await disk.WriteAsync(data);
        }

        foreach ((string name, string command) in _files)
        {
            await Command.OutputAsync("sh", "-c", $"cd \"$1\" && {command}", bench.Image, bench.PathOf(""));
            await bench.RunAsync($"pull image {bench.PathOf(name)}");
            string digest = (await Command.OutputAsync("sha256sum", bench.PathOf(name)))[..64];
            await Command.OutputAsync("cmp", bench.Image, Path.Combine(bench.Directories.Images, digest + ".raw"));
        }

        await bench.RunAsync($"{VmBench.CreateWords("appliance", "appliance.ova")} --disk 16M");
        await bench.SaidAsync("appliance", TestVm.ReadyLine, 1);
        await bench.RunAsync("delete vm appliance --force");
        foreach ((string name, _) in _files)
        {
            await bench.RunAsync($"delete image {name}");
        }

        Assert.Empty(Directory.GetFiles(bench.Directories.Images, "*.raw"));
    }
}
