using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Migration;

public sealed class SnapshotTransferTests : IDisposable
{
    private static readonly DateTimeOffset _now = new(2026, 12, 22, 12, 0, 0, TimeSpan.Zero);
    private static readonly VmDisk[] _disks = [new("data", 4, 0), new("log", 3, 1) { Storage = "fast" }];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-snapshots-");
    private readonly VmDirectories _source;
    private readonly SnapshotFiles _sent;

    public SnapshotTransferTests()
    {
        _source = Node("a", hasStorage: true);
        _sent = new SnapshotFiles(_source.Of("web-01"), "before-upgrade");
        File.WriteAllBytes(_sent.Disk, [.. new byte[1 << 20], .. "boot"u8]);
        File.SetLastWriteTimeUtc(_sent.Disk, _now.UtcDateTime);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_snapshot_arrives_on_another_node_with_its_time(bool hasFirmware)
    {
        if (hasFirmware)
        {
            await File.WriteAllTextAsync(_sent.Firmware.Variables, "variables");
            await File.WriteAllTextAsync(_sent.Firmware.Tpm, "keys");
        }

        SnapshotFiles received = await SendAsync(Node("b", hasStorage: false));

        Assert.Equal(_now, received.DescribeBoot("b").CreatedAt);
        Assert.Equal(await File.ReadAllBytesAsync(_sent.Disk), await File.ReadAllBytesAsync(received.Disk));
        Assert.Equal(hasFirmware ? "variables keys" : "", string.Join(' ', received.Firmware.All.Where(File.Exists).Select(File.ReadAllText)));
        Assert.Equal(hasFirmware ? 3 : 1, Directory.GetFiles(received.Vm.Directory).Length);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Data_disks_arrive_in_their_storage_if_the_node_has_it(bool hasStorage)
    {
        AddDisks();
        VmDirectories target = Node("b", hasStorage);

        SnapshotFiles received = await SendAsync(target);

        ImmutableArray<VmDisk> disks = SnapshotDisks.Of(received);
        Assert.Equal([(null, null), (hasStorage ? "fast" : null, "fast")], disks.Select(d => (d.Storage, d.ChosenStorage)));
        Assert.Equal(["data", "log"], disks.Select(d => File.ReadAllText(new SnapshotDisks(target).PathOf(received, d))));
    }

    [Fact]
    public async Task An_interrupted_transfer_makes_no_snapshot_and_leaves_nothing_and_can_be_repeated()
    {
        AddDisks();
        VmDirectories target = Node("b", hasStorage: true);

        await Assert.ThrowsAsync<EndOfStreamException>(() => SendAsync(target, lostBytes: 1));
        Assert.Empty(SnapshotFiles.Of(target.Of("web-01")));
        new SnapshotDisks(target).DeleteUnfinished(target.Of("web-01"));
        Assert.Empty(Directory.GetFiles(Path.Combine(_directory.FullName, "b"), "*", SearchOption.AllDirectories));

        await Assert.ThrowsAsync<EndOfStreamException>(() => SendAsync(target, lostBytes: 1));
        Assert.Equal(_disks, SnapshotDisks.Of(await SendAsync(target)));
    }

    [Fact]
    public async Task A_file_with_the_name_of_a_copy_is_neither_overwritten_nor_deleted()
    {
        AddDisks();
        VmDirectories target = Node("b", hasStorage: true);
        string found = new SnapshotDisks(target).PathOf(_sent with { Vm = target.Of("web-01") }, _disks[1]);
        VmDisks.MakeDirectory(Path.GetDirectoryName(found)!);
        await File.WriteAllTextAsync(found, "of an earlier VM");

        await Assert.ThrowsAsync<IOException>(() => SendAsync(target));
        new SnapshotDisks(target).DeleteUnfinished(target.Of("web-01"));

        Assert.Equal("of an earlier VM", await File.ReadAllTextAsync(found));
    }

    [Fact]
    public void A_snapshot_does_not_move_without_one_of_its_disks()
    {
        AddDisks();
        string log = new SnapshotDisks(_source).PathOf(_sent, _disks[1]);
        File.Delete(log);

        Assert.Contains(log, Assert.Throws<RefusedException>(() => new SnapshotTransfer(_source).Describe(_sent)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""{"Disks":[null]}""")]
    [InlineData("""{"Disks":[{"Name":"../x","Bytes":1,"Port":0}]}""")]
    public void A_damaged_list_of_disks_is_refused(string json) => Assert.Null(SnapshotList.Parse(json));

    private VmDirectories Node(string name, bool hasStorage)
    {
        DirectoryInfo root = _directory.CreateSubdirectory(name);
        var node = new VmDirectories(Path.Combine(root.FullName, "data"), Path.Combine(root.FullName, "run"));
        VmDisks.MakeDirectory(node.Of("web-01"));
        return hasStorage ? node with { Storages = node.Storages.Add("fast", root.CreateSubdirectory("fast").FullName) } : node;
    }

    private void AddDisks()
    {
        var copies = new SnapshotDisks(_source);
        copies.Write(_sent, new SnapshotList(_disks));
        foreach (VmDisk disk in _disks)
        {
            VmDisks.MakeDirectory(Path.GetDirectoryName(copies.PathOf(_sent, disk))!);
            File.WriteAllText(copies.PathOf(_sent, disk), disk.Name);
        }
    }

    private async Task<SnapshotFiles> SendAsync(VmDirectories target, int lostBytes = 0)
    {
        var sender = new SnapshotTransfer(_source);
        using var stream = new MemoryStream();
        await sender.SendAsync(_sent, stream, _ => { }, default);
        stream.SetLength(stream.Length - lostBytes);
        stream.Position = 0;
        await new SnapshotTransfer(target).ReceiveAsync(target.Of("web-01"), sender.Describe(_sent), new VmSet(ImmutableSortedDictionary<string, VmRecord>.Empty), stream, default);
        return _sent with { Vm = target.Of("web-01") };
    }
}
