using System.Runtime.InteropServices;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using static Kcore.Daemon.Tests.Vms.HighAvailability.CopyNode;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>A stopped VM moves to the node of its copy.</summary>
public sealed class ReusedReplicaTests : IAsyncLifetime
{
    private static readonly string[] Before = ["boot", "data1", "log"], After = ["boot", "DATA2", "log"];

    private readonly CopyNode _node = new();

    public async ValueTask InitializeAsync() => await _node.CopyAsync(Before);

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public async Task The_updated_copy_becomes_the_disks()
    {
        Assert.Equal(StampsOf(Before).Bases, (await OfferAsync(_node.History.NextEpoch()))?.Bases);
        await _node.SendAsync("data", After[1], isMove: true);
        await ReceiveAsync(After);
        await _node.Arrivals.TakeOverAsync(Vm.Id, 1, default);

        Assert.Equal(After, _node.ContentOf(Vm));
        Assert.Empty(_node.Kept);
        Assert.DoesNotContain(_node.Files.FoldersOf(Vm.Name + ".copy"), Directory.Exists);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_move_leaves_the_copy_and_calls_it_outdated_only_if_it_was_written(bool isWritten)
    {
        string[] content = isWritten ? After : Before;
        await OfferAsync(_node.History.NextEpoch());
        await (isWritten ? _node.SendAsync("data", After[1], isMove: true) : Task.CompletedTask);
        await ReceiveAsync(content);
        await _node.Arrivals.ForgetAsync(Vm.Id);
        _node.Held.Restore(_node.Record);

        Assert.Equal(content, _node.ContentOf(Vm));
        DiskLabel label = new DiskLabels(_node.Directories).Common(Vm)!;
        Assert.Equal(isWritten ? DiskRole.OutdatedCopy : DiskRole.Copy, label.Role);
        Assert.Equal(StampsOf(content).Bases, label.Bases);
        Assert.Empty(_node.Kept);
    }

    [Fact]
    public async Task A_copy_that_has_another_state_than_the_source_assumes_is_refused()
    {
        await OfferAsync(_node.History.NextEpoch());

        await Assert.ThrowsAsync<RefusedException>(() => ReceiveAsync(After));
        await Assert.ThrowsAsync<RefusedException>(() => _node.Arrivals.TakeOverAsync(Vm.Id, 1, default));
    }

    [Theory]
    [InlineData("da")]
    [InlineData("DATA1")]
    public async Task A_move_does_not_trust_a_file_that_another_program_has_changed(string content)
    {
        _node.Damage(1, content);

        CopyBases? offer = await OfferAsync(_node.History.NextEpoch());

        Assert.DoesNotContain("data", offer?.Bases.Keys.ToArray() ?? []);
        await Assert.ThrowsAsync<RefusedException>(() => _node.Arrivals.TakeOverAsync(Vm.Id, 1, default));
        Assert.True(offer is null || await Record.ExceptionAsync(() => ReceiveAsync(Before)) is RefusedException);
    }

    [Fact]
    public async Task A_copy_from_which_the_disks_do_not_descend_is_not_overwritten()
    {
        Assert.Null(await OfferAsync(DiskHistory.New()));

        await Assert.ThrowsAsync<RefusedException>(() => _node.SendAsync("data", After[1], isMove: true));
    }

    [Fact]
    public async Task No_kept_disk_is_a_second_name_of_a_disk_if_the_record_of_the_move_is_lost()
    {
        await OfferAsync(_node.History.NextEpoch());
        await ReceiveAsync(Before);

        _node.Held.Restore(Vm);

        Assert.Equal(Before, _node.ContentOf(Vm));
        Assert.Empty(_node.Kept);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Files_that_a_power_cut_brings_back_after_a_move_do_not_block_the_next_replica(bool hasDataDisk)
    {
        await OfferAsync(_node.History.NextEpoch());
        await ReceiveAsync(Before);
        VmRecord aside = HeldCopy.Aside(Vm);
        VmFiles held = _node.Directories.Of(aside);
        byte[] heldLabel = await File.ReadAllBytesAsync(held.Label);
        await _node.Arrivals.TakeOverAsync(Vm.Id, 1, default);
        byte[] label = await File.ReadAllBytesAsync(_node.Directories.Of(Vm).Label);
        Directory.CreateDirectory(held.Directory);
        await File.WriteAllBytesAsync(held.Label, heldLabel);
        if (hasDataDisk)
        {
            await File.WriteAllTextAsync(_node.PathsOf(aside)[2], "old");
        }

        _node.Held.Restore(_node.Record);

        Assert.Equal(Before, _node.ContentOf(Vm));
        Assert.Equal(label, await File.ReadAllBytesAsync(_node.Directories.Of(Vm).Label));
        Assert.Equal(hasDataDisk ? ["old"] : [], _node.Kept);
        Assert.DoesNotContain(_node.Files.FoldersOf(aside.Name), Directory.Exists);
    }

    [Fact]
    public void An_interrupted_restore_of_a_held_copy_continues()
    {
        _node.Held.Hold(_node.Record);
        File.Move(_node.Directories.Of(HeldCopy.Aside(Vm)).Disk, _node.Directories.Of(Vm).Disk);

        _node.Held.Restore(_node.Record);

        Assert.Equal(Before, _node.ContentOf(Vm));
        Assert.True(_node.IsSound);
        Assert.Empty(_node.Kept);
    }

    private static CopyBases StampsOf(string[] content) =>
        new(new(Vm.AllDisks.Select(d => d.Name).Zip(content.Select(StampOf)).ToDictionary(StringComparer.Ordinal), StringComparer.Ordinal));

    private async Task<CopyBases?> OfferAsync(DiskHistory history)
    {
        VmRecord moving = Vm with { Move = new VmMove(1, TestFacts.B, MoveStage.Copying) { History = history } };
        await _node.Arrivals.AnnounceAsync(TestFacts.B, moving, [1, 1, 1], RuntimeInformation.OSArchitecture, default);
        return await _node.Arrivals.OfferCopyAsync(Vm.Id);
    }

    private async Task ReceiveAsync(string[] content)
    {
        string[] sources = [.. content.Select(text => Path.Combine(_node.Directories.Data, text))];
        await Task.WhenAll(sources.Zip(content, (path, text) => File.WriteAllTextAsync(path, text)));
        using var body = new MemoryStream();
        await DiskStream.SendAsync(VmSample.DisksAt(sources), "/nonexistent", body, _ => { }, default, isEmpty: true);
        body.Position = 0;
        await _node.Arrivals.ReceiveAsync(Vm.Id, body, default, StampsOf(content));
    }
}
