using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Replication;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The disk of the owner is damaged, and a comparison finds that the replica differs.</summary>
public sealed class KeptBlocksTests : IAsyncLifetime
{
    private readonly CopyNode _node = new();

    private string Disk => Path.Combine(_node.Directories.Data, "disk-of-the-owner");

    private KeptDisks Kept => new DiskStore(_node.Directories).Kept;

    public async ValueTask InitializeAsync() => await _node.CopyAsync("boot", "data1", "log");

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public async Task An_equal_replica_leaves_nothing()
    {
        Assert.Equal(0, await CompareAsync("boot"));
        Assert.Empty(Kept.All());
    }

    [Fact]
    public async Task The_kept_blocks_have_a_note_and_repair_the_disk()
    {
        Assert.Null(await CompareAsync("b\0\0t"));

        DiskFile kept = Assert.Single(Kept.All());
        Assert.Equal(($"{CopyNode.Vm.Name}-disk0-blocks", CopyNode.Vm.Name), (kept.Name, KeptNote.Read(kept)?.Vm));
        await Command.OutputAsync("dd", $"if={kept.Path}", $"of={Disk}", "bs=64K", "conv=sparse,notrunc");
        Assert.Equal("boot", await File.ReadAllTextAsync(Disk));
    }

    [Fact]
    public async Task A_later_comparison_keeps_its_blocks_in_another_disk()
    {
        Assert.Null(await CompareAsync("b\0\0t"));
        DiskFile first = Assert.Single(Kept.All());
        await File.WriteAllTextAsync(first.Path, "older blocks");

        Assert.Null(await CompareAsync("b\0\0t"));

        Assert.Equal("older blocks", await File.ReadAllTextAsync(first.Path));
        await using FileStream second = File.OpenRead(Kept.Find($"{first.Name}-2").Path);
        byte[] start = new byte[4];
        await second.ReadExactlyAsync(start);
        Assert.Equal("boot"u8.ToArray(), start);
    }

    [Fact]
    public async Task Blocks_that_cannot_be_kept_are_not_given_up()
    {
        Directory.Delete(_node.Directories.Kept);
        await File.WriteAllTextAsync(_node.Directories.Kept, "no directory");

        IOException failure = await Assert.ThrowsAsync<IOException>(() => CompareAsync("b\0\0t"));

        Assert.Contains("differs from its replica", failure.Message, StringComparison.Ordinal);
        Assert.True(_node.IsSound);
    }

    [Theory]
    [InlineData(KeptBlocks.InFlightMax, true)]
    [InlineData(KeptBlocks.InFlightMax + 1, false)]
    public void Only_the_few_blocks_of_interrupted_writes_are_quiet_and_expire(int blocks, bool isQuiet)
    {
        DateTimeOffset until = DateTimeOffset.UnixEpoch + KeptBlocks.QuietFor;
        var kept = new KeptBlocks(Kept, CopyNode.Vm.Name, _node.Files.Of(_node.Record)[0], until);
        for (int i = 0; i < blocks; i++)
        {
            kept.Add("data"u8, i * 4);
        }

        Assert.Equal(isQuiet, !_node.Disposal.Findings.Any());
        ExpiredBlocks.Delete(Kept, until);
        Assert.Single(Kept.All());
        ExpiredBlocks.Delete(Kept, until.AddSeconds(1));
        Assert.Equal(isQuiet, Kept.All().IsEmpty);
    }

    [Fact]
    public async Task A_comparison_reads_no_common_hole_and_finds_data_that_the_disk_has_lost()
    {
        const long Bytes = 16L << 30, At = 5L << 30;
        await using var replica = new ServedCopy(Disk + ".replica", Bytes);
        await Command.OutputAsync("truncate", "--size", $"{Bytes}", Disk);
        await using (FileStream file = File.OpenWrite(replica.Path))
        {
            file.Position = At;
            file.WriteByte(7);
        }

        List<long> reads = [];
        await using ServedCopy sums = replica.ForChecksums();
        sums.BeforeRead = reads.Add;
        await using PeerConnection connection = await sums.ConnectAsync(default);
        ReplicationClient client = await ReplicationClient.ConnectAsync(connection.Stream, default);
        var disk = new Disk(CopyNode.Vm.AllDisks[0], Disk);

        Assert.Null(await new ReplicaComparison(disk, client, null, null, TimeProvider.System).RunAsync(default));

        Assert.Equal([At], replica.Kept.Keys);
        Assert.All(reads, at => Assert.InRange(at, At, At + (32 << 20)));
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData("a read has failed", false)]
    public async Task A_former_disk_is_saved_also_if_its_update_begins_before_it_is_labelled_as_a_replica(string? error, bool isSaved)
    {
        var labels = new DiskLabels(_node.Directories);
        labels.Write(_node.Record, DiskLabel.Of(_node.Record) with { Role = DiskRole.Disk, History = _node.History, Error = error });

        await _node.AnnounceAsync(CopyNode.Vm);

        Assert.Equal(isSaved, CopyBases.Of([], labels.Of(_node.Record)).HasEarlierState);
    }

    [Fact]
    public void Blocks_that_the_guest_may_have_written_are_never_a_finding()
    {
        var kept = new KeptBlocks(Kept, CopyNode.Vm.Name, _node.Files.Of(_node.Record)[0], DateTimeOffset.UnixEpoch);

        Assert.All(Enumerable.Range(0, 2 * KeptBlocks.InFlightMax), i => Assert.True(kept.TryAdd("data"u8, i * 4)));

        Assert.Equal(DateTimeOffset.UnixEpoch, KeptNote.Read(Assert.Single(Kept.All()))?.ExpiresAt);
        Assert.Empty(_node.Disposal.Findings);
    }

    [Theory]
    [InlineData(nameof(BlockSaving.Required))]
    [InlineData(nameof(BlockSaving.Optional))]
    public async Task An_update_of_a_stopped_VM_saves_what_it_overwrites(string saving)
    {
        await UpdateAsync("b\0\0t", Enum.Parse<BlockSaving>(saving));

        Assert.Equal("b\0\0t", _node.ContentOf(_node.Record)[0]);
        Assert.Equal(["boot"], _node.Kept);
    }

    [Fact]
    public async Task Only_blocks_that_prove_damage_keep_an_update_from_a_node_that_cannot_save_them()
    {
        Directory.Delete(_node.Directories.Kept);
        await File.WriteAllTextAsync(_node.Directories.Kept, "no directory");

        await Assert.ThrowsAnyAsync<IOException>(() => UpdateAsync("b\0\0t", BlockSaving.Required));
        Assert.Equal("boot", _node.ContentOf(_node.Record)[0]);

        await UpdateAsync("b\0\0t", BlockSaving.Optional);
        Assert.Equal("b\0\0t", _node.ContentOf(_node.Record)[0]);
    }

    [Theory]
    [InlineData(5L, 5L, "mirror.1.1", nameof(BlockSaving.Required))]
    [InlineData(5L, 5L, "file:4:1~", nameof(BlockSaving.Required))]
    [InlineData(5L, 5L, "file:4:1", nameof(BlockSaving.Optional))]
    [InlineData(5L, 4L, "mirror.1.1", nameof(BlockSaving.Optional))]
    [InlineData(null, null, "mirror.1.1", nameof(BlockSaving.None))]
    public void A_replica_must_match_only_if_it_counted_until_a_crash(long? epoch, long? stoppedIn, string stored, string saving)
    {
        var bases = new CopyBases(new(StringComparer.Ordinal) { ["disk0"] = stored }) { Epoch = epoch, HasEarlierState = epoch > 0 };

        Assert.Equal(saving, bases.SavingOf("disk0", DiskLabel.Of(CopyNode.Vm) with { StoppedIn = stoppedIn }).ToString());
    }

    private async Task UpdateAsync(string content, BlockSaving saving)
    {
        await File.WriteAllTextAsync(Disk, content);
        (Stream stream, Task serving) = await _node.ConnectAsync("disk0");
        try
        {
            var disk = new Disk(CopyNode.Vm.AllDisks[0], Disk);
            await StoppedDisk.CopyAsync(disk, "file:1", stream, null, _ => { }, TimeProvider.System, default, saving);
        }
        finally
        {
            await stream.DisposeAsync();
            await serving;
        }
    }

    private async Task<int?> CompareAsync(string content)
    {
        await File.WriteAllTextAsync(Disk, content);
        (Stream stream, Task serving) = await _node.ConnectAsync("disk0", isComparison: true);
        try
        {
            ReplicationClient replica = await ReplicationClient.ConnectAsync(stream, default);
            var disk = new Disk(CopyNode.Vm.AllDisks[0], Disk);
            return await new ReplicaComparison(disk, replica, null, null, TimeProvider.System).RunAsync(default);
        }
        finally
        {
            await stream.DisposeAsync();
            await serving;
        }
    }
}
