using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Formats;
using static Kcore.Daemon.Tests.Vms.HighAvailability.CopyNode;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The files and labels on the node that keeps the copy of a VM.</summary>
public sealed class ReplicaStoreTests : IAsyncLifetime
{
    private static readonly string[] Content = ["boot", "data1", "log"];

    private readonly CopyNode _node = new();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _node.DisposeAsync();

    [Fact]
    public async Task A_complete_copy_stays_sound_until_it_is_written_again()
    {
        await _node.CopyAsync(Content);
        Assert.Equal(Content, _node.ContentOf(Vm));
        _node.History = _node.History.NextEpoch();
        Assert.Equal(["data", "disk0", "log"], await _node.AnnounceAsync(Vm));
        Assert.True(_node.IsSound);

        await _node.SendAsync("log", "new");
        Assert.False(_node.IsSound);
        Assert.Equal(ErrorCode.FailedPrecondition, Refusal(() => _node.Report(ReplicaNews.Complete, Content)));
        _node.Report(ReplicaNews.Complete, "boot", "data1", "new");
        Assert.True(_node.IsSound);
    }

    [Fact]
    public async Task An_empty_copy_has_no_base_however_often_it_is_announced()
    {
        Assert.Empty(await _node.AnnounceAsync(Vm));
        Assert.Empty(await _node.AnnounceAsync(Vm));
        Assert.Equal([4, 5, 3], _node.PathsOf(Vm).Select(p => new FileInfo(p).Length));
        Assert.Equal(ErrorCode.FailedPrecondition, Refusal(() => _node.Report(ReplicaNews.Complete)));
        Assert.Equal(ErrorCode.NotFound, Refusal(() => _node.Report(ReplicaNews.Unchanged)));
        Assert.Equal(ErrorCode.NotFound, Refusal(() => _node.Report(ReplicaNews.Chosen)));
    }

    [Fact]
    public async Task Attached_and_detached_disks_leave_the_copies_of_the_others_as_they_are()
    {
        await _node.CopyAsync(Content);
        VmRecord more = Vm with { Disks = [Vm.Disks[0], Vm.Disks[1] with { Bytes = 6 }, new VmDisk("more", 2, 2)] };
        Assert.Equal(["data", "disk0", "log"], await _node.AnnounceAsync(more));
        Assert.Equal(["boot", "data1", "log\0\0\0", "\0\0"], _node.ContentOf(more));
        Assert.False(_node.IsSound);

        VmRecord fewer = Vm with { Disks = [Vm.Disks[0]] };
        Assert.Equal(["data", "disk0"], await _node.AnnounceAsync(fewer));
        Assert.Equal(["data"], _node.Files.Of(Vm.Name).Select(f => f.Name));

        // Another disk of the same name, and a boot disk that a roll back has made smaller.
        VmRecord other = Vm with { DiskBytes = 2, Disks = [Vm.Disks[0] with { AttachedAt = DateTimeOffset.UnixEpoch }] };
        Assert.Empty(await _node.AnnounceAsync(other));
        Assert.Equal(["\0\0", "\0\0\0\0\0"], _node.ContentOf(other));
        Assert.Empty(_node.Kept);
    }

    [Fact]
    public async Task A_lost_file_loses_its_base_and_a_missing_storage_is_refused()
    {
        await _node.CopyAsync(Content);
        File.Delete(_node.PathsOf(Vm)[2]);
        Assert.False(_node.IsSound);
        Assert.Equal(["data", "disk0"], await _node.AnnounceAsync(Vm));

        // The file system of a storage may be mounted later, and would then show the old copy.
        Directory.Delete(Path.GetDirectoryName(_node.PathsOf(Vm)[1])!, recursive: true);
        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => _node.AnnounceAsync(Vm));
        Assert.Contains("storage 'fast' is probably not mounted", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("boot", await File.ReadAllTextAsync(_node.PathsOf(Vm)[0]));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(0, 1)]
    [InlineData(1)]
    public async Task A_copy_whose_file_system_goes_back_in_time_does_not_count(params int[] disks)
    {
        await _node.CopyAsync(Content);
        var old = disks.SelectMany(d => Directory.GetFiles(Path.GetDirectoryName(_node.PathsOf(Vm)[d])!)).ToDictionary(
            f => f, File.ReadAllBytes, StringComparer.Ordinal);
        _node.History = _node.History.NextEpoch();
        await _node.CopyAsync("next", "data2", "LOG");

        old.ToList().ForEach(file => File.WriteAllBytes(file.Key, file.Value));

        Assert.False(_node.IsSound);
        Assert.Equal(ErrorCode.NotFound, Refusal(() => _node.Report(ReplicaNews.Unchanged)));
        await _node.AnnounceAsync(Vm);
        Assert.Equal(ErrorCode.FailedPrecondition, Refusal(() => _node.Report(ReplicaNews.Complete, "next", "data2", "LOG")));
    }

    [Fact]
    public async Task The_label_of_a_disk_is_found_also_while_it_is_being_detached()
    {
        await _node.CopyAsync(Content);
        DiskLabel[] meanwhile = [];

        // The event is added after the files have moved, and before their notes are written.
        _node.Events.Observe(_ => meanwhile = _node.Disposal.LabelsOf(Vm.Id));
        _node.Disposal.Discard(_node.Record, warrant: null, "a test");

        Assert.NotNull(Assert.Single(meanwhile).History);
        Assert.Equal(Content.Length, _node.Disposal.LabelsOf(Vm.Id).Length);
    }

    [Fact]
    public async Task A_copy_is_kept_if_the_disk_of_the_VM_has_gone_back_in_time()
    {
        DiskHistory earlier = _node.History;
        _node.History = earlier.NextFlush();
        await _node.CopyAsync(Content);
        _node.History = earlier;
        Assert.Equal(ErrorCode.NotFound, Refusal(() => _node.Report(ReplicaNews.Unchanged)));

        _node.History = earlier.NextEpoch();
        Assert.Empty(await _node.AnnounceAsync(Vm));

        Assert.Equal(Content, _node.Kept);
        Assert.Contains("may have the only copy of some data", Assert.Single(_node.Disposal.Findings).Text, StringComparison.Ordinal);
        Array.ForEach([.. _node.Files.Kept.All()], disk => OwnFiles.Delete(disk, DiskWarrant.Named));
        Assert.Empty(_node.Disposal.Findings);
        Assert.Empty(Directory.GetFiles(_node.Directories.Kept));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_node_that_had_the_VM_overwrites_its_disks_only_if_the_new_owner_has_all_their_writes(bool wasAlone)
    {
        Create(Vm);
        _node.History = _node.Disks.Claim(Vm).Closed().NextEpoch();
        new DiskLabels(_node.Directories).Own(Vm, h => wasAlone ? h.NextEpoch() : h.NextFlush());

        Assert.Empty(await _node.AnnounceAsync(Vm));

        Assert.Equal(wasAlone ? Content : [], _node.Kept);
        Assert.False(_node.IsSound);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_copy_of_an_older_version_does_not_count_and_its_disk_is_kept(bool wasStarted)
    {
        Create(Vm);
        new DiskLabels(_node.Directories).Write(Vm, DiskLabel.Of(Vm));
        _node.Table.Change(Vm, v => v with { Protection = new VmProtection(TestFacts.B, 1) { FlushedSinceBoot = Daemon.Persistence.HostBoot.Id } });
        Array.ForEach(wasStarted ? [_node.Directories.Of(Vm.Name).Start] : [], (string start) => File.WriteAllText(start, "{}"));
        Assert.False(_node.IsSound);

        Assert.Empty(await _node.AnnounceAsync(Vm));

        Assert.Equal(wasStarted ? Content : [], _node.Kept);
    }

    [Fact]
    public async Task A_disk_that_was_changed_while_its_VM_was_off_is_not_confirmed()
    {
        await _node.CopyAsync(Content);
        _node.Report(ReplicaNews.Unchanged, Content);
        Assert.Equal(ErrorCode.NotFound, Refusal(() => _node.Report(ReplicaNews.Unchanged, "BOOT", "data1", "log")));
    }

    [Fact]
    public async Task A_failed_flush_is_final_although_the_next_one_succeeds()
    {
        await _node.CopyAsync(Content);
        string disk = _node.PathsOf(Vm)[0];
        var row = new ProtectionFact(Vm.Id, Vm.Name, TestFacts.B, TestFacts.A, true, true);

        // The kernel refuses to flush a character device.
        File.Move(disk, disk + ".good");
        File.CreateSymbolicLink(disk, "/dev/null");
        await Assert.ThrowsAsync<IOException>(() => _node.Store.FenceAsync(_node.Record, row));
        File.Move(disk + ".good", disk, overwrite: true);
        await _node.Store.FenceAsync(_node.Record, row);

        Assert.False(_node.IsSound);
        Assert.Null(_node.Record.Protection!.FlushedSinceBoot);
    }

    [Fact]
    public async Task An_outdated_copy_that_a_user_chooses_does_not_count_as_newer_than_the_disk()
    {
        await _node.CopyAsync(Content);
        await _node.SendAsync("log", "new");
        _node.Report(ReplicaNews.Chosen);
        Assert.True(_node.IsSound);
        Assert.False(new DiskLabels(_node.Directories).Of(Vm)!.History!.Closed().Contains(_node.History));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_copy_stays_until_the_move_of_its_VM_to_this_node_is_decided(bool succeeds)
    {
        await _node.CopyAsync(Content);
        VmRecord moving = Vm with { Move = new VmMove(1, TestFacts.B, MoveStage.Copying) { History = _node.History.NextEpoch() } };
        await _node.Arrivals.AnnounceAsync(TestFacts.B, moving, [1, 1, 1], RuntimeInformation.OSArchitecture, default);
        string[] sources = [.. Content.Select(text => Source(text.ToUpperInvariant()))];
        using var body = new MemoryStream();
        await DiskStream.SendAsync(VmSample.DisksAt(sources), "/nonexistent", body, _ => { }, default);
        body.Position = 0;
        await _node.Arrivals.ReceiveAsync(Vm.Id, body, default);

        if (succeeds)
        {
            Assert.Equal(TestFacts.B, (await _node.Arrivals.TakeOverAsync(Vm.Id, 1, default)).Predecessor);
            Assert.Equal(["BOOT", "DATA1", "LOG"], _node.ContentOf(Vm));
        }
        else
        {
            await _node.Arrivals.ForgetAsync(Vm.Id);
            Assert.Equal(VmPhase.Standby, _node.Record.Phase);
            _node.Held.Restore(_node.Record);
            Assert.Equal(Content, _node.ContentOf(Vm));

            // The source would delete its disks after another answer.
            Assert.Equal(ErrorCode.NotFound, (await Assert.ThrowsAsync<RefusedException>(() => _node.Arrivals.TakeOverAsync(Vm.Id, 1, default))).Problem.Code);
        }

        Assert.Empty(_node.Kept);
        Assert.DoesNotContain(_node.Files.FoldersOf(Vm.Name + ".copy"), Directory.Exists);
    }

    [Fact]
    public async Task One_node_has_no_more_replicas_than_connections_for_them()
    {
        Directory.CreateDirectory(_node.Directories.Of("db-01").Directory);

        HaveOtherDisks(ReplicaIntake.DisksOfOneNode);
        await RefusedAsync(Vm with { Disks = [] });
        HaveOtherDisks(ReplicaIntake.DisksOfOneNode - 3);
        await RefusedAsync(Vm with { Disks = Vm.Disks.Add(new VmDisk("more", 2, 2)) });
        await _node.CopyAsync(Content);

        // A present replica can still be updated.
        HaveOtherDisks(ReplicaIntake.DisksOfOneNode);
        Assert.Equal(["data", "disk0", "log"], await _node.AnnounceAsync(Vm));

        void HaveOtherDisks(int count) => _node.Table.Change(_ => Vm with
        {
            Id = 8,
            Name = "db-01",
            Phase = VmPhase.Standby,
            Protection = new VmProtection(TestFacts.B, 1),
            Disks = [.. Enumerable.Range(1, count - 1).Select(i => new VmDisk($"disk{i}", 1, i))],
        });

        async Task RefusedAsync(VmRecord vm) =>
            Assert.Equal(ErrorCode.ResourceExhausted, (await Assert.ThrowsAsync<RefusedException>(() => _node.AnnounceAsync(vm))).Problem.Code);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task After_a_reboot_the_replica_of_a_running_guest_counts_only_if_it_got_the_flushes(bool hasFlushes)
    {
        await _node.MirrorAsync(hasFlushes);
        Assert.True(_node.IsSound);
        Assert.True(await CanContinueAsync());

        _node.Reboot();

        Assert.Equal(hasFlushes, _node.IsSound);
        Assert.NotNull(_node.Store.AgeOf(_node.Record));

        // It may lack unflushed writes, so an owner that is alive must synchronize it again.
        Assert.False(await CanContinueAsync());
        Assert.Equal(ErrorCode.NotFound, Refusal(() => _node.Report(ReplicaNews.Unchanged)));
    }

    [Fact]
    public async Task After_a_reboot_the_replica_of_a_stopped_VM_counts_and_is_confirmed()
    {
        await _node.CopyAsync(Content);

        _node.Reboot();

        _node.Report(ReplicaNews.Unchanged, Content);
        Assert.True(_node.IsSound);
    }

    [Theory]
    [InlineData(0, "bo")]
    [InlineData(0, "BOOT")]
    [InlineData(1, "DATA1")]
    public async Task A_replica_that_another_program_has_changed_neither_counts_nor_can_be_chosen_until_it_is_repaired(int disk, string content)
    {
        await _node.CopyAsync(Content);
        string name = Vm.AllDisks[disk].Name;

        _node.Damage(disk, content);

        AssertUnusable();
        Assert.False(_node.Store.IsIntact(_node.Record));
        Assert.Equal(Vm.AllDisks.Select(d => d.Name).Where(n => n != name).Order(StringComparer.Ordinal), await _node.AnnounceAsync(Vm));
        AssertUnusable();

        await _node.SendAsync(name, Content[disk]);
        _node.Report(ReplicaNews.Complete, Content);
        Assert.True(_node.IsSound);
        Assert.Equal(Content, _node.ContentOf(Vm));
    }

    [Fact]
    public async Task A_replica_that_is_cut_short_after_a_crash_does_not_count_although_it_has_no_stamps()
    {
        await _node.MirrorAsync(hasFlushes: true);
        var labels = new DiskLabels(_node.Directories);
        labels.Write(Vm, labels.Of(Vm)! with { Files = null });
        Assert.True(_node.IsSound);

        _node.Damage(0, "bo");

        AssertUnusable();
    }

    [Fact]
    public async Task A_replica_that_a_comparison_has_found_damaged_loses_all_bases()
    {
        await _node.CopyAsync(Content);

        _node.Report(ReplicaNews.Damaged);

        AssertUnusable();
        Assert.Empty(await _node.AnnounceAsync(Vm));
    }

    private void AssertUnusable()
    {
        Assert.False(_node.IsSound);
        Assert.Null(_node.Store.AgeOf(_node.Record));
        Assert.Null(_node.Ownership.HoldingOf(Vm.Id).FlushedAt);
        Assert.All(
            [ReplicaNews.Unchanged, ReplicaNews.Chosen, ReplicaNews.Complete],
            news => Assert.Throws<RefusedException>(() => _node.Report(news, Content)));
    }

    /// <summary>Returns whether the node lets a mirror go on after an interruption.</summary>
    private async Task<bool> CanContinueAsync()
    {
        (Stream stream, Task serving) = await _node.ConnectAsync(VmDisk.Boot);
        Exception? refusal = await Record.ExceptionAsync(() => CopyProtocol.ChooseAsync(stream, CopyProtocol.Continued, default));
        await stream.DisposeAsync();
        await serving;
        return refusal is null;
    }

    private static ErrorCode Refusal(Action request) => Assert.Throws<RefusedException>(request).Problem.Code;

    /// <summary>Creates the files and the record of a VM that this node has given up.</summary>
    private void Create(VmRecord vm)
    {
        _node.Table.Change(_ => vm with { Phase = VmPhase.Standby, Protection = new VmProtection(TestFacts.B, 0) });
        _node.Store.Open(vm.Id);
        foreach ((string path, string text) in _node.PathsOf(vm).Zip(Content))
        {
            VmDisks.MakeDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, text);
        }
    }

    private string Source(string content)
    {
        string path = Path.Combine(_node.Directories.Data, content);
        File.WriteAllText(path, content);
        return path;
    }
}
