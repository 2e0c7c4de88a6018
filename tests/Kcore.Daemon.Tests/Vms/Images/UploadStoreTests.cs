using System.IO.Compression;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.TestKit;
using static Kcore.Daemon.Tests.Vms.Images.Refusals;

namespace Kcore.Daemon.Tests.Vms.Images;

public sealed class UploadStoreTests
{
    private const int Part = 1 << 19;

    private static readonly byte[] Disk = ImageLab.Disk(4 * Part);

    private readonly SteppedTime _time = new();

    internal static CreateFileUploadRequest RequestFor(string name, byte[] file) => new()
    {
        Name = name,
        SizeBytes = file.Length,
        Identity = "1",
        Head = Convert.ToBase64String(file, 0, Math.Min(file.Length, CreateFileUploadRequest.HeadBytes)),
    };

    [Fact]
    public async Task An_upload_continues_after_a_cut_part_and_a_restart_and_becomes_an_offered_image()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        UploadStore store = StoreOf(lab);
        string id = (await CreateAsync(store, RequestFor("../my disk.raw", Disk))).Id;
        await WriteAsync(store, id, 0, Disk[..(2 * Part)]);

        // These bytes are written where the disk has a hole, and then the part fails.
        Assert.Equal(ErrorCode.InvalidArgument, (await RefusedAsync(WriteAsync(store, id, 2 * Part, Disk))).Code);
        Assert.Contains($"continues at offset {2 * Part}", (await RefusedAsync(WriteAsync(store, id, 0, Disk))).Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.FailedPrecondition, (await RefusedAsync(store.CompleteAsync(id, null, default))).Code);
        lab.Restart();
        store = StoreOf(lab);
        FileUploadInfo again = await CreateAsync(store, RequestFor("../my disk.raw", Disk));
        await WriteAsync(store, id, again.ReceivedBytes, Disk[(2 * Part)..]);
        ImageInfo image = (await store.CompleteAsync(id, null, default)).Image!;

        Assert.Equal((id, "my-disk.raw", "disk", ImageLab.Sha256(Disk)), (again.Id, image.Name, image.Kind, image.Sha256));
        Assert.Equal(image, Assert.Single(lab.Store.List(onlyOffered: true)));
        Assert.Empty(FilesOf(lab));
        Assert.Equal(ErrorCode.AlreadyExists, (await RefusedAsync(CreateAsync(store, RequestFor("MY-disk.raw", Disk[Part..])))).Code);
    }

    [Fact]
    public async Task A_file_is_refused_before_it_is_sent()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        UploadStore store = StoreOf(lab);
        byte[] overlay = await File.ReadAllBytesAsync(await lab.Qcow2Async("top.qcow2", "-u", "-F", "raw", "-b", "base.raw"));
        (CreateFileUploadRequest Request, string Cause)[] files =
        [
            (RequestFor("a.iso", []), "is empty"),
            (RequestFor("a.iso", [.. "<html>\n"u8]), "a web page"),
            (RequestFor("a.iso", new byte[20 * 1024]), "an ISO file has at least"),
            (RequestFor("a.jpg", Disk[..1001]), "is no ISO file"),
            (RequestFor("a.qcow2", overlay), "a backing file"),
            (RequestFor("a.raw", Disk) with { Head = "?" }, "Base64"),
            (RequestFor("a.raw", Disk) with { SizeBytes = 16L << 40 }, "not enough disk space"),
        ];

        foreach ((CreateFileUploadRequest request, string cause) in files)
        {
            Assert.Contains(cause, (await RefusedAsync(CreateAsync(store, request))).Message, StringComparison.Ordinal);
        }

        Task taken = store.CreateAsync(RequestFor("a.raw", Disk), _ => Task.FromResult<IEnumerable<string>>(["node-b"]));
        Assert.Equal("node node-b has an image a.raw already", (await RefusedAsync(taken)).Message);
        Assert.Empty(FilesOf(lab));
    }

    [Fact]
    public async Task Two_uploads_do_not_count_on_the_same_space()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        UploadStore store = StoreOf(lab);
        long most = (new DriveInfo(lab.At("")).AvailableFreeSpace - DiskSpace.ForGuests(lab.At(""))) / Part / 3 * 2 * Part;
        FileUploadInfo first = await CreateAsync(store, RequestFor("a.raw", Disk) with { SizeBytes = most });
        CreateFileUploadRequest second = RequestFor("b.raw", Disk) with { SizeBytes = most };

        Assert.Equal(ErrorCode.ResourceExhausted, (await RefusedAsync(CreateAsync(store, second))).Code);
        await store.DeleteAsync(first.Id, default);
        Assert.Equal("b.raw", (await CreateAsync(store, second)).Name);
    }

    [Fact]
    public async Task An_incomplete_upload_expires_after_a_day_and_a_waiting_one_after_a_week()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        UploadStore store = StoreOf(lab);
        await WriteAsync(store, (await CreateAsync(store, RequestFor("a.raw", Disk))).Id, 0, Disk[..Part]);

        // Only its content shows that this file is a backup.
        FileUploadInfo waiting = (await SendAsync(store, "b.gz", Gzip([.. "VMA\0"u8, .. Disk]))).Upload!;
        Assert.Equal(("proxmox", "Waiting"), (waiting.Kind, waiting.State));
        await File.WriteAllTextAsync(Path.Combine(UploadStore.DirectoryIn(lab.Cache), new string('0', 32) + ".part"), "left by a crash");
        store = StoreOf(lab);

        foreach ((int hours, int left) in ((int, int)[])[(23, 2), (1, 1), (143, 1), (1, 0)])
        {
            _time.Advance(TimeSpan.FromHours(hours));
            store.DeleteExpired();
            Assert.Equal((left, 2 * left), (store.List().Length, FilesOf(lab).Length));
        }
    }

    [Fact]
    public async Task A_compressed_disk_is_unpacked_and_a_damaged_one_is_deleted()
    {
        await using ImageLab lab = await ImageLab.MakeAsync();
        UploadStore store = StoreOf(lab);
        byte[] packed = Gzip(Disk);

        await SendAsync(store, "a.img.gz", packed);
        packed[^6] ^= 1;
        await Assert.ThrowsAsync<RefusedException>(() => SendAsync(store, "b.img.gz", packed));

        Assert.Equal(Disk, await File.ReadAllBytesAsync((await lab.EnsureAsync("a.img.gz")).Path));
        Assert.Empty(FilesOf(lab));
    }

    [Theory]
    [InlineData("a.bin", 0x8001, "CD001", "iso")]
    [InlineData("a.bin", 0, "VMA\0", "proxmox")]
    [InlineData("a.vma.gz", 0, "\u001f\u008b", "proxmox")]
    [InlineData("a.img.gz", 0, "\u001f\u008b", "disk")]
    [InlineData("a.iso", 510, "U\u00aa", "disk")]
    public void The_first_bytes_tell_the_kind(string name, int at, string mark, string kind)
    {
        byte[] head = new byte[CreateFileUploadRequest.HeadBytes];
        System.Text.Encoding.Latin1.GetBytes(mark).CopyTo(head, at);

        Assert.Equal(kind, UploadKinds.Detect(head, head.Length, name).Kind);
    }

    private static Task<FileUploadInfo> CreateAsync(UploadStore store, CreateFileUploadRequest request) =>
        store.CreateAsync(request, _ => Task.FromResult<IEnumerable<string>>([]));

    private static async Task WriteAsync(UploadStore store, string id, long offset, byte[] part)
    {
        using var body = new MemoryStream(part);
        await store.WriteAsync(id, offset, body, default);
    }

    private static async Task<VmProgress> SendAsync(UploadStore store, string name, byte[] file)
    {
        string id = (await CreateAsync(store, RequestFor(name, file))).Id;
        await WriteAsync(store, id, 0, file);
        return await store.CompleteAsync(id, null, default);
    }

    private static byte[] Gzip(byte[] content)
    {
        using var packed = new MemoryStream();
        using (var writer = new GZipStream(packed, CompressionLevel.Fastest))
        {
            writer.Write(content);
        }

        return packed.ToArray();
    }

    private static string[] FilesOf(ImageLab lab) => Directory.GetFiles(UploadStore.DirectoryIn(lab.Cache));

    private UploadStore StoreOf(ImageLab lab) => new(lab.Cache, "node-a", lab.Store, _time);
}
