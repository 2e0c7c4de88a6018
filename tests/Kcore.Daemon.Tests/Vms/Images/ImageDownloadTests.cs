using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Images;
using static Kcore.Daemon.Tests.Vms.Images.Refusals;

namespace Kcore.Daemon.Tests.Vms.Images;

/// <summary>Downloads from an HTTPS server of the test, which simulates the faults of real servers.</summary>
public sealed class ImageDownloadTests : IAsyncLifetime
{
    private const int Mebibyte = 1024 * 1024;

    private ImageLab _lab = null!;

    public async ValueTask InitializeAsync() => _lab = await ImageLab.MakeAsync();

    public async ValueTask DisposeAsync() => await _lab.DisposeAsync();

    [Theory]
    [InlineData(null)]
    [InlineData("\"a1\"")]
    public async Task A_download_that_is_interrupted_twice_continues_where_it_was(string? tag)
    {
        byte[] disk = ImageLab.Disk(8 * Mebibyte);
        (ServedFile served, _) = _lab.Publish("test", disk);
        served.ETag = tag;
        served.Breaks.Enqueue(2 * Mebibyte);
        served.Breaks.Enqueue(2 * Mebibyte);

        CachedImage image = await _lab.EnsureAsync("test");

        Assert.Equal(ImageLab.Sha256(disk), image.Sha256);
        Assert.Equal(disk, await File.ReadAllBytesAsync(image.Path));
        Assert.Equal(3, served.Requests.Length);
        Assert.Null(served.Requests[0]);
        Assert.True(served.Requests[1] > 0 && served.Requests[2] > served.Requests[1]);
        Assert.Equal([image.Sha256 + ".json", image.Sha256 + ".raw"], _lab.Files());
    }

    [Fact]
    public async Task A_download_continues_after_a_restart_of_the_daemon()
    {
        byte[] disk = ImageLab.Disk(4 * Mebibyte);
        (ServedFile served, _) = _lab.Publish("test", disk);
        served.Release = Task.Delay(Timeout.Infinite);
        using var stop = new CancellationTokenSource();
        Action<TransferProgress> progress = new Trigger(p => p.DoneBytes > 0, stop.Cancel).Report;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _lab.Store.EnsureAsync(new ImageRequest("test", null, null, null), progress, stop.Token));

        _lab.Restart();
        served.Release = Task.CompletedTask;
        CachedImage image = await _lab.EnsureAsync("test");

        Assert.Equal(disk, await File.ReadAllBytesAsync(image.Path));
        Assert.True(served.Requests[^1] > 0);
    }

    [Fact]
    public async Task A_server_without_ranges_sends_everything_again()
    {
        byte[] disk = ImageLab.Disk(2 * Mebibyte);
        (ServedFile served, _) = _lab.Publish("test", disk);
        served.HasRanges = false;
        served.Breaks.Enqueue(Mebibyte);

        CachedImage image = await _lab.EnsureAsync("test");

        Assert.Equal(disk, await File.ReadAllBytesAsync(image.Path));
        Assert.Equal(2, served.Requests.Length);
    }

    [Fact]
    public async Task A_file_that_changes_between_two_parts_is_read_from_its_beginning()
    {
        byte[] before = ImageLab.Disk(2 * Mebibyte, seed: 1);
        byte[] after = ImageLab.Disk(2 * Mebibyte, seed: 2);
        (ServedFile served, ServedFile checksums) = _lab.Publish("test", before);
        served.Breaks.Enqueue(Mebibyte);
        served.OnRequest = number =>
        {
            if (number == 2)
            {
                served.Content = after;
                served.LastModified += TimeSpan.FromDays(1);
                checksums.Content = ImageLab.Checksums("test", ImageLab.Sha256(after));
            }
        };

        CachedImage image = await _lab.EnsureAsync("test");

        Assert.Equal(after, await File.ReadAllBytesAsync(image.Path));
        Assert.Equal(2, served.Requests.Length);
    }

    [Fact]
    public async Task An_image_that_is_newer_than_its_checksum_file_is_read_once_more()
    {
        byte[] disk = ImageLab.Disk(Mebibyte);
        byte[] newest = ImageLab.Disk(Mebibyte, seed: 2);
        (ServedFile served, ServedFile checksums) = _lab.Publish("test", disk, digest: new string('1', 64));
        checksums.OnRequest = number =>
        {
            if (number == 2)
            {
                served.Content = newest;
                served.LastModified += TimeSpan.FromDays(1);
                checksums.Content = ImageLab.Checksums("test", ImageLab.Sha256(newest));
            }
        };

        Assert.Equal(ImageLab.Sha256(newest), (await _lab.EnsureAsync("test")).Sha256);
        Assert.Equal(2, served.Requests.Length);
    }

    [Fact]
    public async Task A_wrong_checksum_is_refused_with_both_digests_and_leaves_nothing()
    {
        byte[] disk = ImageLab.Disk(Mebibyte);
        string wrong = new('1', 64);
        (ServedFile served, _) = _lab.Publish("test", disk, wrong);

        Problem problem = await RefusedAsync(_lab.EnsureAsync("test"));

        Assert.Contains(problem.Details, d => d.Contains(wrong, StringComparison.Ordinal));
        Assert.Contains(problem.Details, d => d.Contains(ImageLab.Sha256(disk), StringComparison.Ordinal));
        Assert.Single(served.Requests);
        Assert.Empty(_lab.Files());
    }

    [Fact]
    public async Task A_url_needs_its_digest_and_is_read_once()
    {
        byte[] disk = ImageLab.Disk(Mebibyte);
        ServedFile served = _lab.Server.Files["/pub/disk one.raw"] = new ServedFile(disk);
        string url = _lab.Server.Url("/pub/disk%20one.raw").AbsoluteUri;

        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync(url))).Code);
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync(url.Replace("https", "http", StringComparison.Ordinal), ImageLab.Sha256(disk)))).Code);
        CachedImage image = await _lab.EnsureAsync(url, " SHA256:" + ImageLab.Sha256(disk).ToUpperInvariant());
        CachedImage again = await _lab.EnsureAsync(url, ImageLab.Sha256(disk));
        CachedImage byName = await _lab.EnsureAsync("DISK-one.raw");

        Assert.Equal("disk-one.raw", image.Name);
        Assert.Equal(image, again);
        Assert.Equal(image, byName);
        Assert.Single(served.Requests);
    }

    [Fact]
    public async Task A_SHA_512_is_checked_for_a_url_and_for_a_name_whose_publisher_lists_a_SHA_256()
    {
        byte[] disk = ImageLab.Disk(Mebibyte);
        _lab.Publish("test", disk);
        string url = _lab.Server.Url("/test.img").AbsoluteUri, digest = Convert.ToHexStringLower(SHA512.HashData(disk));

        Assert.Contains($"found:    SHA512 {digest}", (await RefusedAsync(_lab.EnsureAsync(url, new string('1', 128)))).Details);
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync(url, "sha256:" + digest))).Code);
        Assert.Equal(ImageLab.Sha256(disk), (await _lab.EnsureAsync("test", digest)).Sha256);
        Assert.Equal(ImageLab.Sha256(disk), (await _lab.EnsureAsync(url, digest)).Sha256);
    }

    [Fact]
    public async Task A_loop_of_redirects_and_the_page_of_a_web_filter_are_named()
    {
        (ServedFile served, ServedFile checksums) = _lab.Publish("test", ImageLab.Disk(Mebibyte));
        served.RedirectsTo = "/test.img";
        Assert.EndsWith("redirects in a loop", (await RefusedAsync(_lab.EnsureAsync("test"))).Message, StringComparison.Ordinal);

        checksums.Content = "<html>blocked</html>"u8.ToArray();
        Assert.Contains("web filter", (await RefusedAsync(_lab.EnsureAsync("test"))).Details[0], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_redirect_to_http_is_not_followed()
    {
        (ServedFile served, _) = _lab.Publish("test", ImageLab.Disk(Mebibyte));
        served.RedirectsTo = "http://localhost/test.img";

        Problem problem = await RefusedAsync(_lab.EnsureAsync("test"));

        Assert.Contains("http://localhost/test.img, which is not an https address", problem.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task If_the_mirror_of_a_redirect_lacks_the_file_the_next_request_may_lead_to_another_one()
    {
        byte[] disk = ImageLab.Disk(Mebibyte);
        (ServedFile served, _) = _lab.Publish("test", disk);
        _lab.Server.Files["/mirror.img"] = new ServedFile(disk);
        served.OnRequest = number => served.RedirectsTo = _lab.Server.Url(number == 1 ? "/stale-mirror.img" : "/mirror.img").AbsoluteUri;

        Assert.Equal(ImageLab.Sha256(disk), (await _lab.EnsureAsync("test")).Sha256);
        Assert.Equal(2, served.Requests.Length);
    }

    [Fact]
    public async Task A_server_whose_certificate_is_not_trusted_is_refused_at_once()
    {
        var download = new ImageDownload(transport: null, TimeProvider.System, new Random(1));

        Problem problem = await RefusedAsync(download.ReadAsync(_lab.Server.Url("/test.sums"), 100, CancellationToken.None));

        Assert.Contains("cannot be trusted: no certificate authority", problem.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_file_that_does_not_exist_is_named()
    {
        _lab.Publish("test", ImageLab.Disk(Mebibyte));
        _lab.Server.Files.TryRemove("/test.img", out _);

        Problem problem = await RefusedAsync(_lab.EnsureAsync("test"));

        Assert.Equal(ErrorCode.NotFound, problem.Code);
        Assert.Contains(_lab.Server.Url("/test.img").AbsoluteUri, problem.Message, StringComparison.Ordinal);
        Assert.Empty(_lab.Files());
    }

    [Fact]
    public async Task Eight_callers_wait_for_one_download_and_one_that_gives_up_does_not_end_it()
    {
        byte[] disk = ImageLab.Disk(2 * Mebibyte);
        (ServedFile served, ServedFile checksums) = _lab.Publish("test", disk);
        var release = new TaskCompletionSource();
        served.Release = release.Task;
        using var impatient = new CancellationTokenSource();
        Task<CachedImage> first = _lab.EnsureAsync("test", token: impatient.Token);
        Task<CachedImage>[] others = [.. Enumerable.Range(0, 7).Select(_ => _lab.EnsureAsync("test"))];
        Assert.Equal("Pulling", Assert.Single(_lab.Store.List()).State);
        Assert.Throws<Daemon.Catalog.RefusedException>(() => _lab.Store.Delete("test"));

        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        release.SetResult();
        CachedImage[] images = await Task.WhenAll(others);

        Assert.Single(images.Distinct());
        Assert.Single(served.Requests);
        Assert.Single(checksums.Requests);
        Assert.Equal("Ready", Assert.Single(_lab.Store.List()).State);
    }

    [Fact]
    public async Task A_pull_that_everybody_has_left_can_be_continued_at_once()
    {
        byte[] disk = ImageLab.Disk(2 * Mebibyte);
        (ServedFile served, _) = _lab.Publish("test", disk);
        served.Release = Task.Delay(Timeout.Infinite);
        using var stop = new CancellationTokenSource();
        Task<CachedImage> left = _lab.Store.EnsureAsync(new ImageRequest("test", null, null, null), new Trigger(p => p.DoneBytes > 0, stop.Cancel).Report, stop.Token);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);
        served.Release = Task.CompletedTask;

        Assert.Equal(disk, await File.ReadAllBytesAsync((await _lab.EnsureAsync("test")).Path));
    }

    [Fact]
    public async Task Pulling_an_alias_again_replaces_the_image_only_when_it_changed()
    {
        byte[] before = ImageLab.Disk(Mebibyte, seed: 1);
        byte[] after = ImageLab.Disk(Mebibyte, seed: 2);
        (ServedFile served, ServedFile checksums) = _lab.Publish("test", before);
        var refresh = new ImageRequest("test", null, null, null) { IsRefresh = true };
        await _lab.Store.EnsureAsync(refresh, null, default);
        Assert.Equal(ImageLab.Sha256(before), (await _lab.Store.EnsureAsync(refresh, null, default)).Sha256);
        Assert.Single(served.Requests);

        served.Content = after;
        checksums.Content = ImageLab.Checksums("test", ImageLab.Sha256(after));
        Assert.Equal(ImageLab.Sha256(before), (await _lab.EnsureAsync("test")).Sha256);
        CachedImage newest = await _lab.Store.EnsureAsync(refresh, null, default);

        Assert.Equal(ImageLab.Sha256(after), newest.Sha256);
        Assert.Equal([newest.Sha256 + ".json", newest.Sha256 + ".raw"], _lab.Files());
    }

    /// <summary>Runs the action once, at the first matching progress report.</summary>
    private sealed class Trigger(Func<TransferProgress, bool> fits, Action act)
    {
        public void Report(TransferProgress value)
        {
            if (fits(value))
            {
                act();
            }
        }
    }
}
