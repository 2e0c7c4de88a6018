using Kcore.Daemon.Vms.Images;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Images;

public sealed class KnownFilesTests
{
    [Fact]
    public async Task A_file_is_read_again_only_after_a_change_also_one_that_keeps_its_size_and_date()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        lab.Time = new SteppedTime(DateTimeOffset.UtcNow.AddHours(1));
        lab.Restart();
        string path = lab.At("disk.raw");
        byte[] first = ImageLab.Disk(1 << 20), second = ImageLab.Disk(1 << 20, seed: 2);
        await File.WriteAllBytesAsync(path, first);

        Assert.Equal((ImageLab.Sha256(first), true), await PullAsync(lab, path));
        Assert.Equal((ImageLab.Sha256(first), false), await PullAsync(lab, path));

        DateTime written = File.GetLastWriteTimeUtc(path);
        await File.WriteAllBytesAsync(path, second);
        File.SetLastWriteTimeUtc(path, written);
        Assert.Equal((ImageLab.Sha256(second), true), await PullAsync(lab, path));
    }

    [Fact]
    public async Task A_file_that_was_just_written_is_not_remembered()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        lab.Time = new SteppedTime(DateTimeOffset.UtcNow);
        lab.Restart();
        string path = lab.At("disk.raw");
        await File.WriteAllBytesAsync(path, ImageLab.Disk(1 << 20));

        await PullAsync(lab, path);

        Assert.True((await PullAsync(lab, path)).WasRead);
    }

    private static async Task<(string Sha256, bool WasRead)> PullAsync(ImageLab lab, string path)
    {
        bool wasRead = false;
        CachedImage image = await lab.Store.EnsureAsync(new ImageRequest(path, null, null, ImageLab.Self), _ => wasRead = true, default);
        return (image.Sha256, wasRead);
    }
}
