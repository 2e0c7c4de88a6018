using Kcore.Netlink.Virtualization;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.Drivers;

[Trait("Category", "long")]
public sealed class DirectIoTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-direct-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    /// <summary>Debian's kernels cannot mount ZFS, so this test has only its type.</summary>
    [Fact]
    public void A_disk_on_ZFS_uses_the_cache() => Assert.False(DirectIo.IsSafeOn(0x2fc12fc1));

    [Theory]
    [InlineData("ext4", true)]
    [InlineData("btrfs", false)]
    public async Task A_disk_of_whole_4K_sectors_bypasses_the_page_cache_except_on_btrfs(string fileSystem, bool isDirect)
    {
        string program = $"/sbin/mkfs.{fileSystem}", volume = Path.Combine(_directory, "volume");
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "mounting a file system needs root");
        Assert.SkipUnless(File.Exists(program), $"needs {program}");
        using (FileStream file = File.Create(volume))
        {
            file.SetLength(128 << 20);
        }

        string place = Directory.CreateDirectory(Path.Combine(_directory, "place")).FullName, disk = Path.Combine(place, "disk0.raw");
        await Command.OutputAsync(program, "-q", volume);
        Assert.SkipWhen((await Command.RunAsync("mount", ["-o", "loop", volume, place])).ExitCode != 0, $"this kernel cannot mount {fileSystem}");
        try
        {
            await File.WriteAllBytesAsync(disk, new byte[4096]);
            Assert.Equal(isDirect, DirectIo.IsSupported(disk));

            await File.AppendAllBytesAsync(disk, new byte[512]);
            Assert.False(DirectIo.IsSupported(disk));
        }
        finally
        {
            await Command.RunAsync("umount", ["--lazy", place]);
        }
    }
}
