using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Tests.Platform;

public sealed class LinuxFileTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("kcore-");

    [Fact]
    public async Task A_file_is_read_and_written_at_the_named_offsets()
    {
        string path = Path.Combine(_folder.FullName, "disk");
        await using HostFile file = new LinuxFileSystem().TryOpen(path, OpenMode.New)!;
        byte[] read = new byte[4];

        file.WriteAt("5678"u8, 4);
        file.WriteAt("1234"u8, 0);
        file.ReadAt(read.AsSpan(0, 2), 6);
        await file.ReadAtAsync(read.AsMemory(2), 1, default);

        Assert.Equal("12345678", await File.ReadAllTextAsync(path));
        Assert.Equal("7823"u8, read);
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
