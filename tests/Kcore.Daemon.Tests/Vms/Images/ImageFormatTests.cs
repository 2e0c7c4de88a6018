using Kcore.Contracts;
using Kcore.Daemon.Vms.Images;
using Kcore.TestKit.Processes;
using static Kcore.Daemon.Tests.Vms.Images.Refusals;

namespace Kcore.Daemon.Tests.Vms.Images;

/// <summary>Images that other programs have written, and what is left of them after an interrupted copy.</summary>
public sealed class ImageFormatTests : IAsyncLifetime
{
    private const int Mebibyte = 1024 * 1024;

    private ImageLab _lab = null!;

    public async ValueTask InitializeAsync() => _lab = await ImageLab.MakeAsync();

    public async ValueTask DisposeAsync() => await _lab.DisposeAsync();

    [Theory]
    [InlineData("a.vmdk", "qemu-img convert -f raw -O vmdk disk.raw a.vmdk")]
    [InlineData("stream.vmdk", "qemu-img convert -f raw -O vmdk -o subformat=streamOptimized disk.raw stream.vmdk")]
    [InlineData("a.vdi", "qemu-img convert -f raw -O vdi disk.raw a.vdi")]
    [InlineData("a.vhdx", "qemu-img convert -f raw -O vhdx disk.raw a.vhdx")]
    [InlineData("a.vhd", "qemu-img convert -f raw -O vpc -o force_size=on disk.raw a.vhd")]
    [InlineData("a.qcow2", "qemu-img convert -f raw -O qcow2 disk.raw a.qcow2")]
    [InlineData("a.raw.gz", "gzip -1 -c disk.raw > a.raw.gz")]
    [InlineData("a.qcow2.xz", "qemu-img convert -f raw -O qcow2 disk.raw a && xz -0 -c a > a.qcow2.xz")]
    [InlineData("a.vhdx.zst", "qemu-img convert -f raw -O vhdx disk.raw a && zstd -q -c a > a.vhdx.zst")]
    [InlineData("a.ova", "qemu-img convert -f raw -O vmdk -o subformat=streamOptimized disk.raw d.vmdk && echo '<Envelope/>' > d.ovf && tar -cf a.ova d.ovf d.vmdk")]
    [InlineData("long.raw.zst", "zstd -q --long=28 -c < disk.raw > long.raw.zst")]
    [InlineData("google.tar.gz", "tar --format=oldgnu -Sczf google.tar.gz disk.raw")]
    [InlineData("pax.tar", "tar --format=pax -Scf pax.tar disk.raw")]
    public async Task An_image_is_used_if_it_is_complete(string name, string command)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img") && File.Exists("/usr/bin/zstd"), "needs the programs qemu-img and zstd (./dev setup installs them)");
        byte[] disk = ImageLab.Disk(4 * Mebibyte);
        await File.WriteAllBytesAsync(_lab.At("disk.raw"), disk);
        await ShellAsync($"fallocate --dig-holes disk.raw && {command}");
        string path = _lab.At(name);
        byte[] content = await File.ReadAllBytesAsync(path);

        await File.WriteAllBytesAsync(path, content[..(content.Length / 2)]);
        Problem problem = await RefusedAsync(_lab.EnsureAsync(path, caller: ImageLab.Self));
        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Contains("is damaged", problem.Message, StringComparison.Ordinal);
        Assert.Empty(_lab.Files());

        await File.WriteAllBytesAsync(path, content);
        CachedImage image = await _lab.EnsureAsync(path, caller: ImageLab.Self);

        Assert.Equal((ImageLab.Sha256(content), disk.Length), (image.Sha256, image.SizeBytes));
        Assert.Equal(disk, await File.ReadAllBytesAsync(image.Path));
        Assert.Equal([image.Sha256 + ".json", image.Sha256 + ".raw"], _lab.Files());
    }

    /// <summary>A negative length counts from the end. The first three cuts leave tables that look like those of an empty disk.</summary>
    [Theory]
    [InlineData("qemu-img convert -c -O qcow2 disk.raw image", 196_608)]
    [InlineData("qemu-img convert -O qcow2 disk.raw image", 200_000)]
    [InlineData("qemu-img convert -O qcow2 -o compat=0.10 disk.raw image", 262_144)]
    [InlineData("qemu-img convert -O qcow2 disk.raw image", -3000)]
    [InlineData("qemu-img convert -O qcow2 -o extended_l2=on disk.raw image", 400_000)]
    [InlineData("xorriso -as mkisofs -quiet -no-pad -o image disk.raw", 1 << 20)]
    [InlineData("xorriso -as mkisofs -quiet -no-pad -o image disk.raw", -2048)]
    public async Task A_truncated_file_is_no_image(string command, int length)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img") && File.Exists("/usr/bin/xorriso"), "needs qemu-img and xorriso (./dev setup installs them)");
        await File.WriteAllBytesAsync(_lab.At("disk.raw"), ImageLab.Disk(4 * Mebibyte));
        await ShellAsync(command);
        string path = _lab.At("image");
        byte[] content = await File.ReadAllBytesAsync(path);

        await File.WriteAllBytesAsync(path, content[..(length < 0 ? content.Length + length : length)]);
        Problem problem = await RefusedAsync(_lab.EnsureAsync(path, caller: ImageLab.Self));
        Assert.Contains("is damaged or incomplete", problem.Message, StringComparison.Ordinal);
        Assert.Empty(_lab.Files());

        await File.WriteAllBytesAsync(path, content);
        Assert.Equal(ImageLab.Sha256(content), (await _lab.EnsureAsync(path, caller: ImageLab.Self)).Sha256);
    }

    [Fact]
    public async Task A_VHD_of_fixed_size_has_the_size_of_its_disk()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img"), "needs the program qemu-img (./dev setup installs it)");
        byte[] disk = ImageLab.Disk(4 * Mebibyte);
        await File.WriteAllBytesAsync(_lab.At("disk.raw"), disk);
        await ShellAsync("qemu-img convert -f raw -O vpc -o subformat=fixed,force_size=on disk.raw a.vhd");
        var asked = new ImageRequest(_lab.At("a.vhd"), null, "vhd", ImageLab.Self);

        await _lab.Store.CheckAsync(asked, disk.Length, default);
        Assert.Equal(disk.Length, (await _lab.Store.EnsureAsync(asked, null, default)).SizeBytes);
    }

    [Theory]
    [InlineData("a.vmdk", "qemu-img create -q -f vmdk -o subformat=monolithicFlat a.vmdk 1M", "other files", "qemu-img convert ")]
    [InlineData("a.vmdk", "qemu-img create -q -f vmdk b.vmdk 1M && qemu-img create -q -f vmdk -b b.vmdk -F vmdk a.vmdk", "the disk that it is based on", "qemu-img convert ")]
    [InlineData("a.ova", "truncate -s 1M a.vmdk b.vmdk && tar -cf a.ova a.vmdk b.vmdk", "2 disks", "tar -xf ")]
    [InlineData("a.tar.gz", "tar -czf a.tar.gz disk.raw.txt", "has no disk", "tar -xf ")]
    [InlineData("a.tar", "truncate -s 3T b.raw && tar -Scf a.tar b.raw", "larger than 2 TiB", null)]
    [InlineData("a.gz", "gzip -c disk.raw.txt | gzip | gzip | gzip > a.gz", "packed more than 3 times", null)]
    [InlineData("a.vmdk.gz", "qemu-img create -q -f vmdk -o subformat=monolithicFlat a.vmdk 1M && gzip a.vmdk", "other files", null)]
    public async Task An_unsuitable_file_is_refused_with_the_reason_and_leaves_nothing(string name, string command, string reason, string? next)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img"), "needs the program qemu-img (./dev setup installs it)");
        await File.WriteAllTextAsync(_lab.At("disk.raw.txt"), "text");
        await ShellAsync(command);

        Problem problem = await RefusedAsync(_lab.EnsureAsync(_lab.At(name), caller: ImageLab.Self));

        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Contains(reason, problem.Message, StringComparison.Ordinal);
        Assert.StartsWith(next ?? "", problem.Next ?? "", StringComparison.Ordinal);
        Assert.Empty(_lab.Files());
    }

    [Fact]
    public async Task A_vhdx_file_with_a_parent_is_refused()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-img"), "needs the program qemu-img (./dev setup installs it)");
        await ShellAsync("qemu-img create -q -f vhdx a.vhdx 4M");
        byte[] file = await File.ReadAllBytesAsync(_lab.At("a.vhdx"));

        // Add the location of a parent to the metadata (VHDX Format Specification 1.00, section 2.6).
        int table = file.AsSpan().IndexOf("metadata"u8), entry = table + (32 * (1 + file[table + 10]));
        new Guid("A8D35F2D-B30B-454D-ABF7-D3D84834AB0C").TryWriteBytes(file.AsSpan(entry));
        (file[entry + 18], file[entry + 20]) = (2, 64);
        file[table + 10]++;
        await File.WriteAllBytesAsync(_lab.At("a.vhdx"), file);

        Assert.Contains("the disk that it is based on", (await RefusedAsync(_lab.EnsureAsync(_lab.At("a.vhdx"), caller: ImageLab.Self))).Message, StringComparison.Ordinal);
        Assert.Empty(_lab.Files());
    }

    private async Task ShellAsync(string command) => await Command.OutputAsync("sh", "-c", $"cd \"$0\" && {command}", _lab.At(""));
}
