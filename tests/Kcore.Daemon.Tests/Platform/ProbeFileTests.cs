using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Tests.Platform;

/// <summary>Debian's kernels cannot mount ZFS, so these tests only claim that their directory is on it.</summary>
public sealed class ProbeFileTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-probe-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void On_ZFS_all_probes_overwrite_one_named_file()
    {
        Directory.CreateDirectory(Path.Combine(_directory, "vms"));
        using HostFile first = ProbeFile.Open(_directory, isOnZfs: true), second = ProbeFile.Open(_directory, isOnZfs: true);
        first.Write([1, 1]);
        second.Write([2, 2]);

        Assert.Equal([2, 2], File.ReadAllBytes(Assert.Single(Directory.GetFiles(_directory))));
    }

    [Fact]
    public void An_empty_mount_point_on_ZFS_stays_empty()
    {
        ProbeFile.Open(_directory, isOnZfs: true).Dispose();

        Assert.Empty(Directory.GetFileSystemEntries(_directory));
    }

    [Fact]
    public void Other_file_systems_keep_no_file()
    {
        Directory.CreateDirectory(Path.Combine(_directory, "vms"));
        ProbeFile.Open(_directory, isOnZfs: false).Dispose();

        Assert.Empty(Directory.GetFiles(_directory));
    }
}
