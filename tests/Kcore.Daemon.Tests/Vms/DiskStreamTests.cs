using System.Security.Cryptography;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Tests.Vms;

public sealed class DiskStreamTests : IDisposable
{
    private const long Size = 64L << 20;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-disk-stream-");

    [Fact]
    public async Task A_disk_arrives_with_its_content_its_size_and_its_holes()
    {
        byte[] stream = await SentAsync(withVariables: true);
        await ReceiveAsync(stream);

        Assert.Equal(Hash("disk"), Hash("received"));
        Assert.Equal(Hash("variables"), Hash("received-variables"));
        Assert.Equal(Size, new FileInfo(PathOf("received")).Length);
        Assert.InRange(stream.Length, 1, Size / 4);
        Assert.InRange(VmSample.DisksAt(PathOf("received")).Boot.DataBytes(), 1, Size / 4);
    }

    [Fact]
    public async Task A_vm_without_uefi_variables_arrives_without_them()
    {
        await ReceiveAsync(await SentAsync(withVariables: false));
        Assert.Equal(0, new FileInfo(PathOf("received-variables")).Length);
    }

    [Theory]
    [InlineData(40)]
    [InlineData(-1)]
    public async Task A_changed_byte_is_noticed(int position)
    {
        byte[] stream = await SentAsync(withVariables: false);
        stream[position < 0 ? stream.Length + position : position] ^= 1;
        await Assert.ThrowsAsync<InvalidDataException>(() => ReceiveAsync(stream));
    }

    [Fact]
    public async Task A_transfer_that_ends_early_is_noticed()
    {
        byte[] stream = await SentAsync(withVariables: false);
        await Assert.ThrowsAsync<EndOfStreamException>(() => ReceiveAsync(stream[..^1]));
    }

    [Fact]
    public async Task A_disk_larger_than_announced_is_refused() =>
        await Assert.ThrowsAsync<InvalidDataException>(async () => await ReceiveAsync(await SentAsync(withVariables: false), Size / 2));

    [Fact]
    public async Task Other_files_arrive_in_their_order_and_the_data_of_a_running_guest_stays_out()
    {
        await SentAsync(withVariables: false);
        await File.WriteAllTextAsync(PathOf("log"), "booted");
        using var sent = new MemoryStream();
        await DiskStream.SendAsync(VmSample.DisksAt(PathOf("disk")), PathOf("variables"), sent, _ => { }, CancellationToken.None, [PathOf("missing"), PathOf("log")], isEmpty: true);
        Assert.InRange(sent.Length, 1, 1000);

        using var disk = new SparseFile(PathOf("received"));
        using var variables = new SparseFile(PathOf("received-variables"));
        using var first = new SparseFile(PathOf("received-first"));
        using var second = new SparseFile(PathOf("received-second"));
        await DiskStream.ReceiveAsync(new MemoryStream(sent.ToArray()), [(disk, Size)], variables, [first, second], CancellationToken.None);
        Assert.Equal((Size, 0, "booted"), (new FileInfo(PathOf("received")).Length, first.Length, await File.ReadAllTextAsync(PathOf("received-second"))));
        await Assert.ThrowsAsync<InvalidDataException>(() => ReceiveAsync(sent.ToArray()));
    }

    [Fact]
    public async Task Data_disks_arrive_in_their_order_with_their_sizes()
    {
        await SentAsync(withVariables: false);
        string[] further = [PathOf("data"), PathOf("log")];
        await File.WriteAllBytesAsync(further[0], RandomNumberGenerator.GetBytes(200_000));
        await File.WriteAllBytesAsync(further[1], RandomNumberGenerator.GetBytes(70_000));
        long reported = 0;
        using var sent = new MemoryStream();
        await DiskStream.SendAsync(
            VmSample.DisksAt([PathOf("disk"), .. further]), PathOf("variables"), sent, bytes => reported = bytes, CancellationToken.None);
        Assert.Equal(VmSample.DisksAt([PathOf("disk"), .. further]).Sum(d => d.DataBytes()), reported);

        Task ReceiveAllAsync(params (string Name, long Bytes)[] expected) => WithFilesAsync(expected, async (disks, variables) =>
            await DiskStream.ReceiveAsync(new MemoryStream(sent.ToArray()), disks, variables, [], CancellationToken.None));
        await ReceiveAllAsync(("received", Size), ("received-data", 200_000), ("received-log", 70_000));
        Assert.Equal([Hash("disk"), Hash("data"), Hash("log")], (string[])[Hash("received"), Hash("received-data"), Hash("received-log")]);

        await Assert.ThrowsAsync<InvalidDataException>(() => ReceiveAllAsync(("a", Size), ("b", 200_000)));
        await Assert.ThrowsAsync<InvalidDataException>(() => ReceiveAllAsync(("c", Size), ("d", 200_000), ("e", 80_000)));
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);

    private string Hash(string name) => Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(PathOf(name))));

    private async Task<byte[]> SentAsync(bool withVariables)
    {
        using (FileStream disk = File.Create(PathOf("disk")))
        {
            disk.SetLength(Size);
            disk.Write(RandomNumberGenerator.GetBytes(100_000));
            disk.Position = Size / 2;
            disk.Write(RandomNumberGenerator.GetBytes(1_500_000));
        }

        if (withVariables)
        {
            File.WriteAllBytes(PathOf("variables"), RandomNumberGenerator.GetBytes(540_672));
        }

        using var sent = new MemoryStream();
        await DiskStream.SendAsync(VmSample.DisksAt(PathOf("disk")), PathOf("variables"), sent, _ => { }, CancellationToken.None);
        return sent.ToArray();
    }

    private async Task WithFilesAsync((string Name, long Bytes)[] expected, Func<(SparseFile File, long Bytes)[], SparseFile, Task> use)
    {
        (SparseFile File, long Bytes)[] disks = [.. expected.Select(e => (new SparseFile(PathOf(e.Name)), e.Bytes))];
        using var variables = new SparseFile(PathOf("received-variables"));
        try
        {
            await use(disks, variables);
        }
        finally
        {
            Array.ForEach(disks, d => d.File.Dispose());
        }
    }

    private async Task ReceiveAsync(byte[] stream, long size = Size)
    {
        using var disk = new SparseFile(PathOf("received"));
        using var variables = new SparseFile(PathOf("received-variables"));
        await DiskStream.ReceiveAsync(new MemoryStream(stream), [(disk, size)], variables, [], CancellationToken.None);
    }
}
