using System.Collections.Immutable;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>The files of snapshots, after a crash at any step, too.</summary>
public sealed class SnapshotFilesTests : IDisposable
{
    private static readonly DateTimeOffset _now = new(2026, 12, 22, 12, 0, 0, TimeSpan.Zero);

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-snapshots-").FullName;
    private readonly VmDirectories _directories;
    private readonly VmFiles _files;
    private readonly DiskStore _further;
    private readonly SnapshotDisks _disks;

    public SnapshotFilesTests()
    {
        string fast = Directory.CreateDirectory(Path.Combine(_directory, "fast")).FullName;
        _directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"))
        {
            Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", fast),
        };
        _files = _directories.Of("web-01");
        _further = new DiskStore(_directories);
        _disks = new SnapshotDisks(_directories);
        VmDisks.MakeDirectory(_files);
        VmDisks.MakeDirectory(VmDirectories.InStorage(fast, "web-01"));
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void A_roll_back_is_completed_after_a_crash_at_each_step(int done)
    {
        var before = new SnapshotFiles(_files, "before-rollback");
        string nextDisk = Disk.PendingOf(_files.Disk), nextVariables = Disk.PendingOf(_files.FirmwareVariables);
        File.WriteAllText(_files.Disk, "new");
        File.WriteAllText(_files.FirmwareVariables, "new variables");
        File.WriteAllText(nextDisk, "old");
        File.WriteAllText(nextVariables, "old variables");
        Action[] steps =
        [
            () => _files.Firmware.CopyTo(before.Firmware),
            () => File.Move(_files.Disk, before.Disk),
            () => File.Move(nextVariables, _files.FirmwareVariables, overwrite: true),
            () => File.Move(nextDisk, _files.Disk),
        ];
        Array.ForEach(steps[..done], step => step());

        _disks.Replace(before, _now);
        _disks.Replace(before, _now);

        Assert.Equal(["old", "old variables", "new", "new variables"],
            new[] { _files.Disk, _files.FirmwareVariables, before.Disk, before.Firmware.Variables }.Select(File.ReadAllText));
        Assert.Equal(4, Directory.GetFiles(_files.Directory).Length);
    }

    /// <summary>Two disks are set back, one returns, and one becomes a kept disk, because another one has its name.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void A_roll_back_of_several_disks_is_completed_after_a_crash_at_each_step(int done)
    {
        var before = new SnapshotFiles(_files, "before-rollback");
        VmDisk data = new("data", 1, 0), log = new("log", 1, 1) { Storage = "fast" }, back = new("back", 1, 2), other = new("other", 1, 3) { KeptAs = "web-01-other" };
        VmDisk[] all = [data, log, back, other];
        string[] next = [Disk.PendingOf(_files.Disk), .. all.Select(d => Disk.PendingOf(_further.PathOf("web-01", d)))];
        Array.ForEach(next, f => File.WriteAllText(f, "old"));
        foreach (string present in (string[])[_files.Disk, .. all.Where(d => d != back).Select(d => _further.PathOf("web-01", d))])
        {
            File.WriteAllText(present, "new");
        }

        _disks.Write(before, new SnapshotList([data, log], all));
        Action[] steps =
        [
            () => File.Move(_files.Disk, before.Disk),
            () => File.Move(_further.PathOf("web-01", data), _disks.PathOf(before, data)),
            () => File.Move(next[1], _further.PathOf("web-01", data)),
            () => File.Move(_further.PathOf("web-01", log), _disks.PathOf(before, log)),
            () => File.Move(next[2], _further.PathOf("web-01", log)),
            () => File.Move(next[3], _further.PathOf("web-01", back)),
            () => _further.Kept.Keep(new DiskFile("other", null, next[4]), "web-01", "web-01-other"),
        ];
        Array.ForEach(steps[..done], step => step());

        _disks.Replace(before, _now);
        _disks.Replace(before, _now);

        Assert.Equal(
            ["old", "old", "old", "old", "new", "new", "new", "new"],
            new[]
            {
                _files.Disk, _further.PathOf("web-01", data), _further.PathOf("web-01", log), _further.PathOf("web-01", back),
                before.Disk, _disks.PathOf(before, data), _disks.PathOf(before, log), _further.PathOf("web-01", other),
            }.Select(File.ReadAllText));
        DiskFile kept = Assert.Single(_further.Kept.All());
        Assert.Equal(("web-01-other", "old"), (kept.Name, File.ReadAllText(kept.Path)));
        Assert.Equal([data, log], SnapshotDisks.Of(before).ToArray());
        _disks.DeleteUnfinished(_files);
        Assert.Equal((6, 2), (Directory.GetFiles(_files.Directory, "*.raw").Length, Directory.GetFiles(Path.GetDirectoryName(_disks.PathOf(before, log))!).Length));
    }

    [Fact]
    public void A_roll_back_waits_for_the_file_system_of_a_data_disk()
    {
        var before = new SnapshotFiles(_files, "before-rollback");
        VmDisk log = new("log", 1, 1) { Storage = "fast" };
        _disks.Write(before, new SnapshotList([log], [log]));
        Assert.Throws<IOException>(() => _disks.CheckMounted(before));

        File.WriteAllText(Disk.PendingOf(_further.PathOf("web-01", log)), "old");
        _disks.CheckMounted(before);
    }

    [Fact]
    public void The_copies_of_data_disks_are_deleted_only_with_their_snapshot()
    {
        VmDisk log = new("log", 1, 1) { Storage = "fast" };
        File.WriteAllText(_files.Disk, "x");
        File.WriteAllText(_further.PathOf("web-01", log), "x");
        string Copy(string name, Func<SnapshotFiles, string> bootDisk)
        {
            var snapshot = new SnapshotFiles(_files, name);
            _disks.Write(snapshot, new SnapshotList([log]));
            File.WriteAllText(_disks.PathOf(snapshot, log), "x");
            File.WriteAllText(bootDisk(snapshot), "x");
            return _disks.PathOf(snapshot, log);
        }

        string whole = Copy("whole", s => s.Disk), half = Copy("half", s => s.Unfinished), moved = Copy("moved", s => Path.Combine(_directory, s.Name));
        Assert.Throws<IOException>(() => _disks.Write(new SnapshotFiles(_files, "whole"), new SnapshotList([log])));

        _disks.DeleteUnfinished(_files);

        Assert.Equal([true, false, true], new[] { whole, half, moved }.Select(File.Exists));
        Assert.Equal(["log"], _disks.Describe(new SnapshotFiles(_files, "whole"), "a").Disks!.Value.Select(d => d.Name));

        string interrupted = Copy("interrupted", s => s.Unfinished);
        new VmDisks(_directories).Remove(VmSample.Record);
        Assert.Equal([false, false, true], new[] { whole, interrupted, moved }.Select(File.Exists));
        Assert.Equal("web-01-log", Assert.Single(_further.Kept.All()).Name);
    }

    [Fact]
    public void An_interrupted_snapshot_is_not_listed_and_is_deleted_without_touching_others()
    {
        var whole = new SnapshotFiles(_files, "whole");
        var half = new SnapshotFiles(_files, "half");
        string[] wanted = [_files.Disk, _files.FirmwareVariables, whole.Disk, .. whole.Firmware.All, Path.Combine(_files.Directory, "copy.raw.part")];
        string[] left = [half.Unfinished, .. half.Firmware.All, Disk.PendingOf(_files.Disk), .. _files.Firmware.Pending.All];
        Array.ForEach([.. wanted, .. left], f => File.WriteAllText(f, "x"));

        Assert.Equal([whole.Disk], SnapshotFiles.Of(_files).Select(s => s.Disk));
        OwnFiles.DeleteUnfinished(_files);

        Assert.Equal(wanted.Order(StringComparer.Ordinal), Directory.GetFiles(_files.Directory).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_name_made_from_the_time_is_free()
    {
        SnapshotFiles first = SnapshotFiles.New(_files, "", _now);
        File.WriteAllText(first.Disk, "x");
        Assert.Equal(("20261222T120000Z", "20261222T120000Z-2"), (first.Name, SnapshotFiles.New(_files, "", _now).Name));
    }
}
