using Kcore.Contracts;
using Kcore.Daemon.Vms.Images;
using static Kcore.Daemon.Tests.Vms.Images.Refusals;

namespace Kcore.Daemon.Tests.Vms.Images;

/// <summary>A dry run refuses the images that the real run refuses, and stores nothing.</summary>
public sealed class ImageCheckTests : IAsyncLifetime
{
    private const int Mebibyte = 1 << 20;

    private ImageLab _lab = null!;

    public async ValueTask InitializeAsync() => _lab = await ImageLab.MakeAsync();

    public async ValueTask DisposeAsync() => await _lab.DisposeAsync();

    [Fact]
    public async Task A_usable_image_passes_without_a_download()
    {
        _lab.Publish("published", ImageLab.Disk(Mebibyte));
        await File.WriteAllBytesAsync(_lab.At("d.raw"), ImageLab.Disk(4 * Mebibyte));

        await CheckAsync("published");
        await CheckAsync(_lab.At("d.raw"), 4 * Mebibyte);
        Assert.False(Directory.Exists(_lab.Cache) && _lab.Files().Length > 0);

        await _lab.EnsureAsync(_lab.At("d.raw"), caller: ImageLab.Self);
        await CheckAsync("d.raw", 4 * Mebibyte);
    }

    [Fact]
    public async Task An_image_that_the_real_run_refuses_is_refused_with_the_same_error()
    {
        await File.WriteAllBytesAsync(_lab.At("d.zip"), "PK\x03\x04"u8.ToArray());
        await File.WriteAllBytesAsync(_lab.At("empty"), []);
        foreach (string image in new[] { "debian-99", _lab.At("missing.raw"), _lab.At("d.zip"), _lab.At("empty"), _lab.At("."), "https://example.org/d.raw", "http://example.org/d.raw" })
        {
            Problem real = await RefusedAsync(_lab.EnsureAsync(image, caller: ImageLab.Self)), dry = await RefusedAsync(CheckAsync(image));
            Assert.Equal((real.Code, real.Message), (dry.Code, dry.Message));
        }
    }

    [Fact]
    public async Task A_disk_smaller_than_the_image_is_refused()
    {
        await File.WriteAllBytesAsync(_lab.At("d.raw"), ImageLab.Disk(4 * Mebibyte));
        Assert.Contains("is smaller than image d.raw", (await RefusedAsync(CheckAsync(_lab.At("d.raw"), Mebibyte))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_ISO_file_is_recognised_on_the_host_and_in_the_cache()
    {
        byte[] disk = ImageLab.Disk(Mebibyte);
        await File.WriteAllBytesAsync(_lab.At("d.raw"), disk);

        // Random bytes in the volume descriptor would claim a longer file.
        disk.AsSpan(16 * 2048, 2048).Clear();
        "\u0001CD001"u8.CopyTo(disk.AsSpan(16 * 2048));
        await File.WriteAllBytesAsync(_lab.At("setup.iso"), disk);
        _lab.Publish("published", disk);

        Assert.False(await CheckAsync(_lab.At("d.raw")));
        Assert.True(await CheckAsync(_lab.At("setup.iso")));
        Assert.Null(await CheckAsync("published"));

        await _lab.EnsureAsync(_lab.At("setup.iso"), caller: ImageLab.Self);
        Assert.True(await CheckAsync("setup.iso"));
    }

    private Task<bool?> CheckAsync(string image, long? diskBytes = null) => _lab.Store.CheckAsync(new ImageRequest(image, null, null, ImageLab.Self), diskBytes, default);
}
