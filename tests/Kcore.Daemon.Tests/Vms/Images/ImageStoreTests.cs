using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using static Kcore.Daemon.Tests.Vms.Images.Refusals;

namespace Kcore.Daemon.Tests.Vms.Images;

public sealed class ImageStoreTests : IAsyncLifetime
{
    private const int Mebibyte = 1024 * 1024;
    private const string NeedsQemu = "needs the program qemu-img (./dev setup installs it)";

    private ImageLab _lab = null!;

    private static bool HasQemu => File.Exists("/usr/bin/qemu-img");

    public async ValueTask InitializeAsync() => _lab = await ImageLab.MakeAsync();

    public async ValueTask DisposeAsync() => await _lab.DisposeAsync();

    [Fact]
    public async Task A_raw_file_of_the_host_becomes_an_image_and_a_disk()
    {
        byte[] content = ImageLab.Disk(4 * Mebibyte);
        string path = await WriteAsync("my disk's.raw", content);

        CachedImage image = await _lab.EnsureAsync(path, caller: ImageLab.Self);
        string disk = _lab.At("disk0.raw");
        await ImageStore.CreateDiskAsync(image, disk, 64 * Mebibyte, null, default);

        Assert.Equal(("my-disk-s.raw", ImageLab.Sha256(content), 4L * Mebibyte, path), (image.Name, image.Sha256, image.SizeBytes, image.Source));
        byte[] made = await File.ReadAllBytesAsync(disk);
        Assert.Equal(64 * Mebibyte, made.Length);
        Assert.Equal(content, made[..content.Length]);
        Assert.False(made.AsSpan(content.Length).ContainsAnyExcept((byte)0));
        Assert.InRange(await UsedAsync(disk), 2 * Mebibyte, 3 * Mebibyte);
    }

    [Fact]
    public async Task A_qcow2_file_is_converted()
    {
        Assert.SkipUnless(HasQemu, NeedsQemu);
        byte[] content = ImageLab.Disk(3 * Mebibyte);
        string raw = await WriteAsync("content.raw", content);
        string path = _lab.At("image.qcow2");
        await Command.OutputAsync("qemu-img", "convert", "-f", "raw", "-O", "qcow2", "-c", raw, path);

        CachedImage image = await _lab.EnsureAsync(path, caller: ImageLab.Self);

        Assert.Equal(content, await File.ReadAllBytesAsync(image.Path));
        Assert.Equal(ImageLab.Sha256(await File.ReadAllBytesAsync(path)), image.Sha256);
        Assert.Equal([image.Sha256 + ".json", image.Sha256 + ".raw"], _lab.Files());
        Problem problem = await RefusedAsync(_lab.Store.EnsureAsync(new ImageRequest("image.qcow2", null, "raw", null), null, default));
        Assert.Contains("qcow2, not raw", problem.Message, StringComparison.Ordinal);

        List<string> steps = [];
        await _lab.Store.EnsureAsync(new ImageRequest(path, null, null, ImageLab.Self), p => steps.Add(p.What), default);
        Assert.DoesNotContain(steps, step => step.StartsWith("converting", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("a backing file", "-b", "/etc/hostname", "-F", "raw")]
    [InlineData("an external data file", "-o", "data_file=DATA,data_file_raw=on")]
    [InlineData("is encrypted", "--object", "secret,id=s,data=x", "-o", "encrypt.format=aes,encrypt.key-secret=s")]
    public async Task An_image_that_could_name_files_of_the_host_is_refused(string reason, params string[] options)
    {
        Assert.SkipUnless(HasQemu, NeedsQemu);
        string path = await _lab.Qcow2Async("hostile.qcow2", [.. options.Select(o => o.Replace("DATA", _lab.At("data"), StringComparison.Ordinal))]);
        byte[] content = await File.ReadAllBytesAsync(path);
        _lab.Publish("hostile", content);

        Problem fromPath = await RefusedAsync(_lab.EnsureAsync(path, caller: ImageLab.Self));
        Problem fromServer = await RefusedAsync(_lab.EnsureAsync("hostile"));

        Assert.Equal((ErrorCode.InvalidArgument, ErrorCode.InvalidArgument), (fromPath.Code, fromServer.Code));
        Assert.Contains(reason, fromPath.Message, StringComparison.Ordinal);
        Assert.Contains(reason, fromServer.Message, StringComparison.Ordinal);
        Assert.Empty(_lab.Files());
    }

    [Fact]
    public async Task A_disk_smaller_than_its_image_is_refused_with_both_sizes()
    {
        CachedImage image = await _lab.EnsureAsync(await WriteAsync("a.raw", ImageLab.Disk(3 * Mebibyte)), caller: ImageLab.Self);

        Problem problem = await RefusedAsync(ImageStore.CreateDiskAsync(image, _lab.At("disk0.raw"), 2 * Mebibyte, null, default));

        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Contains("2 MiB", problem.Message, StringComparison.Ordinal);
        Assert.Contains("3 MiB", problem.Message, StringComparison.Ordinal);
        Assert.Equal("the smallest possible size is 1G", Assert.Single(problem.Details));
        Assert.False(File.Exists(_lab.At("disk0.raw")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_full_disk_is_reported_before_or_during_the_download_and_nothing_stays(bool isLengthUnknown)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root to mount a small file system");
        (ServedFile served, _) = _lab.Publish("large", ImageLab.Disk(32 * Mebibyte));
        served.IsChunked = isLengthUnknown;
        Directory.CreateDirectory(_lab.Cache);
        await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=8m", "kcore-images-test", _lab.Cache);
        try
        {
            _lab.Restart();
            Problem problem = await RefusedAsync(_lab.EnsureAsync("large"));

            Assert.Equal(ErrorCode.ResourceExhausted, problem.Code);
            Assert.Contains(isLengthUnknown ? "became full" : "32 MiB needed, 8 MiB free", problem.Message, StringComparison.Ordinal);
            Assert.Empty(_lab.Files());
        }
        finally
        {
            _lab.Store.Dispose();
            await Command.OutputAsync("umount", "--lazy", _lab.Cache);
        }
    }

    [Fact]
    public async Task Only_regular_files_are_read()
    {
        string pipe = _lab.At("pipe");
        await Command.OutputAsync("mkfifo", pipe);

        Assert.Contains("not a regular file", (await RefusedAsync(_lab.EnsureAsync(pipe, caller: ImageLab.Self))).Message, StringComparison.Ordinal);
        Assert.Contains("not a regular file", (await RefusedAsync(_lab.EnsureAsync("/dev/zero", caller: ImageLab.Self))).Message, StringComparison.Ordinal);
        Assert.Contains("not a regular file", (await RefusedAsync(_lab.EnsureAsync(_lab.At(""), caller: ImageLab.Self))).Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.NotFound, (await RefusedAsync(_lab.EnsureAsync(_lab.At("missing"), caller: ImageLab.Self))).Code);
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync(await WriteAsync("empty", []), caller: ImageLab.Self))).Code);
    }

    [Fact]
    public async Task The_disk_of_a_running_VM_is_no_image()
    {
        const string Qemu = "/usr/bin/qemu-system-x86_64";
        Assert.SkipUnless(File.Exists(Qemu), $"{Qemu} is missing");
        string disk = await WriteAsync("running.raw", ImageLab.Disk(Mebibyte));
        string log = _lab.At("qemu.log");
        await using (BackgroundProcess.Start(Qemu, ["-display", "none", "-S", "-drive", $"format=raw,if=virtio,file={disk}"], log))
        {
            await Until.SeenAsync(TimeSpan.FromSeconds(30), "QEMU has opened the disk", async () =>
            {
                Problem? problem = await RefusedOrNullAsync(disk);
                return problem?.Message.Contains("disk of a running VM", StringComparison.Ordinal) == true ? null : File.Exists(log) ? await File.ReadAllTextAsync(log) : "QEMU has not started";
            });
        }

        Assert.Equal(Mebibyte, (await _lab.EnsureAsync(disk, caller: ImageLab.Self)).SizeBytes);
    }

    [Fact]
    public async Task A_path_is_opened_with_the_permissions_of_the_caller()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root to become another user");
        const uint Nobody = 65534;
        const uint Unknown = 54321;
        string path = await WriteAsync("secret.raw", ImageLab.Disk(Mebibyte));
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        foreach (uint user in new[] { Nobody, Unknown })
        {
            Problem problem = await RefusedAsync(_lab.EnsureAsync(path, caller: new PathCaller(user, user)));
            Assert.Equal((ErrorCode.PermissionDenied, $"the user with id {user} may not read {path}"), (problem.Code, problem.Message));
        }

        // The caller is a user of another node and has no identity on this host.
        Assert.Equal(ErrorCode.PermissionDenied, (await RefusedAsync(_lab.EnsureAsync(path))).Code);
        Assert.Empty(_lab.Files());

        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        Assert.Equal(Mebibyte, (await _lab.EnsureAsync(path, caller: new PathCaller(Unknown, Unknown))).SizeBytes);
    }

    [Fact]
    public async Task A_digest_given_with_a_path_is_compared()
    {
        byte[] content = ImageLab.Disk(Mebibyte);
        string path = await WriteAsync("a.raw", content);

        Problem problem = await RefusedAsync(_lab.EnsureAsync(path, new string('1', 64), ImageLab.Self));
        CachedImage image = await _lab.EnsureAsync(path, ImageLab.Sha256(content), ImageLab.Self);

        Assert.Equal(ErrorCode.InvalidArgument, problem.Code);
        Assert.Equal(ImageLab.Sha256(content), image.Sha256);
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync("a.raw", new string('1', 64)))).Code);
    }

    [Fact]
    public async Task One_image_under_two_names_exists_once_and_goes_with_the_last()
    {
        byte[] content = ImageLab.Disk(Mebibyte);
        CachedImage first = await _lab.EnsureAsync(await WriteAsync("a.raw", content), caller: ImageLab.Self);
        CachedImage second = await _lab.EnsureAsync(await WriteAsync("b.raw", content), caller: ImageLab.Self);
        Assert.Equal((first.Path, "b.raw"), (second.Path, second.Name));
        Assert.Equal(["a.raw", "b.raw"], _lab.Store.List().Select(i => i.Name));

        _lab.Store.Delete("A.raw");
        Assert.True(File.Exists(first.Path));
        _lab.Store.Delete(first.Sha256[..12].ToUpperInvariant());
        Assert.Empty(_lab.Files());
        Assert.Equal(ErrorCode.NotFound, Assert.Throws<RefusedException>(() => _lab.Store.Delete("b.raw")).Problem.Code);
    }

    [Fact]
    public async Task A_file_cannot_take_the_name_of_an_alias_or_of_another_file()
    {
        byte[] published = ImageLab.Disk(Mebibyte);
        _lab.Publish("debian-12", published);
        byte[] other = ImageLab.Disk(Mebibyte, seed: 2);
        CachedImage file = await _lab.EnsureAsync(await WriteAsync("debian-12", other), caller: ImageLab.Self);
        Assert.Equal($"debian-12-{ImageLab.Sha256(other)[..8]}", file.Name);
        Assert.Equal(ImageLab.Sha256(published), (await _lab.EnsureAsync("debian-12")).Sha256);

        Directory.CreateDirectory(_lab.At("x"));
        CachedImage first = await _lab.EnsureAsync(await WriteAsync("disk.raw", ImageLab.Disk(Mebibyte, seed: 3)), caller: ImageLab.Self);
        CachedImage second = await _lab.EnsureAsync(await WriteAsync("x/disk.raw", ImageLab.Disk(Mebibyte, seed: 4)), caller: ImageLab.Self);
        Assert.Equal(("disk.raw", $"disk.raw-{second.Sha256[..8]}"), (first.Name, second.Name));

        // The same file with new content is a new version of the image.
        CachedImage next = await _lab.EnsureAsync(await WriteAsync("disk.raw", ImageLab.Disk(Mebibyte, seed: 5)), caller: ImageLab.Self);
        Assert.Equal("disk.raw", next.Name);
        Assert.False(File.Exists(first.Path));
    }

    [Fact]
    public async Task An_unknown_name_is_answered_with_similar_ones()
    {
        _lab.Publish("debian-12", [1]);
        _lab.Publish("ubuntu-24.04", [1]);

        Problem problem = await RefusedAsync(_lab.EnsureAsync("Debain12"));

        Assert.Equal((ErrorCode.InvalidArgument, "there is no image 'Debain12'; similar: debian-12", "kctl get images"), (problem.Code, problem.Message, problem.Next));
        Assert.Equal(["debian-12 Available", "ubuntu-24.04 Available"], _lab.Store.List().Select(i => $"{i.Name} {i.State}"));
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync("./disk.raw"))).Code);
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync(" "))).Code);
    }

    [Fact]
    public async Task The_cache_is_there_after_a_restart_without_what_a_crash_left()
    {
        CachedImage image = await _lab.EnsureAsync(await WriteAsync("a.raw", ImageLab.Disk(Mebibyte)), caller: ImageLab.Self);
        string[] whole = _lab.Files();
        string orphan = new('a', 64), part = new('0', 32);
        foreach (string left in new[] { orphan + ".raw", new string('b', 64) + ".json.new", part + ".part", part + ".part.raw", new string('4', 32) + ".part.json" })
        {
            await File.WriteAllTextAsync(Path.Combine(_lab.Cache, left), "x");
        }

        await File.WriteAllTextAsync(Path.Combine(_lab.Cache, new string('c', 64) + ".json"), "{");
        _lab.Restart();

        Assert.Equal(whole, _lab.Files());
        Assert.Equal(image, await _lab.EnsureAsync("a.raw"));

        File.Delete(image.Path);
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(_lab.EnsureAsync("a.raw"))).Code);
        Assert.Equal(image.Path, (await _lab.EnsureAsync(_lab.At("a.raw"), caller: ImageLab.Self)).Path);
    }

    [Fact]
    public async Task A_directory_that_already_has_images_of_the_user_can_become_the_cache()
    {
        Directory.CreateDirectory(_lab.Cache);
        string[] mine = ["film.part", "film.part.raw", "notes.json", "notes.json.new", "old-server.raw"];
        foreach (string name in mine)
        {
            await File.WriteAllTextAsync(Path.Combine(_lab.Cache, name), "x");
        }

        _lab.Restart();
        _lab.Restart();
        Assert.Equal(mine, _lab.Files());
    }

    private async Task<Problem?> RefusedOrNullAsync(string path)
    {
        try
        {
            await _lab.EnsureAsync(path, caller: ImageLab.Self);
            return null;
        }
        catch (RefusedException e)
        {
            return e.Problem;
        }
    }

    private async Task<string> WriteAsync(string name, byte[] content)
    {
        string path = _lab.At(name);
        await File.WriteAllBytesAsync(path, content);
        return path;
    }

    private static async Task<long> UsedAsync(string path) =>
        512 * long.Parse(await Command.OutputAsync("stat", "--format=%b", path), System.Globalization.CultureInfo.InvariantCulture);
}
