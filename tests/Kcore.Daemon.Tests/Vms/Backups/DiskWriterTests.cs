using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Backups;

/// <summary>A request for a restored disk must not touch the files of anything else.</summary>
public sealed class DiskWriterTests : IAsyncLifetime
{
    private const string Received = "a1";

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-restore-").FullName;
    private readonly LoneNode _node = new();
    private readonly TestDatabase _database = new();
    private readonly VmTable _table;
    private readonly VmFiles _files;
    private readonly DiskWriter _writer;
    private readonly DiskStore _further;

    public DiskWriterTests()
    {
        string fast = Directory.CreateDirectory(Path.Combine(_directory, "fast")).FullName;
        var directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"))
        {
            Storages = ImmutableSortedDictionary<string, string>.Empty.Add("fast", fast),
        };
        _further = new DiskStore(directories);
        _table = new VmTable(_database.Database);
        _files = directories.Of(VmSample.Record.Name);
        _writer = new DiskWriter(
            _node.Self, _table, new VmJobs(TimeProvider.System), directories, new VmDisks(directories), null!, new CopyLimit(null),
            TimeProvider.System);
        VmDisks.MakeDirectory(_files);
        new DiskLabel(0xa1.ToString("x32", null), DateTimeOffset.UnixEpoch).Write(_files.Label);
        File.WriteAllText(_files.Disk + ".part", "restored");
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _database.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(Received, true)]
    [InlineData("a2", false)]
    public void Files_of_a_VM_or_of_another_restore_stay_as_they_are(string id, bool isVm)
    {
        if (isVm)
        {
            _table.Change(_ => VmSample.Record);
        }

        byte[] label = File.ReadAllBytes(_files.Label);
        Assert.Throws<RefusedException>(() => _writer.Complete(VmSample.Record.Name, id, "debian-12", "instance", []));
        _writer.Forget(VmSample.Record.Name, id);
        Assert.Equal(label, File.ReadAllBytes(_files.Label));
        Assert.Equal([_files.Label, _files.Disk + ".part"], Directory.GetFiles(_files.Directory).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_restored_VM_has_its_UUID_and_a_new_generation()
    {
        MachineIdentity before = MachineIdentity.New();
        Assert.Throws<RefusedException>(() => Restore("instance", "no UUID"));

        MachineIdentity? after = Restore("instance", before.Uuid.ToString());

        Assert.Equal(before.Uuid, after?.Uuid);
        Assert.NotEqual(before.Generation, after?.Generation);
    }

    [Theory]
    [InlineData("instance", false)]
    [InlineData(null, true)]
    public void Without_a_UUID_in_the_backup_only_a_copy_gets_one(string? instance, bool hasUuid) =>
        Assert.Equal(hasUuid, Restore(instance, null) is not null);

    private MachineIdentity? Restore(string? instance, string? uuid)
    {
        _writer.Complete(VmSample.Record.Name, Received, "debian-12", instance, [], uuid);
        var disks = new VmDisks(new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run")));
        return disks.Settle(VmSample.Record with { Identity = MachineIdentity.New() }).Vm.Identity;
    }

    [Fact]
    public void A_received_disk_gets_its_name_and_its_UEFI_variables_and_can_be_deleted_again()
    {
        string variables = Path.Combine(_directory, "variables");
        File.WriteAllText(variables, "boot order");
        Assert.Throws<RefusedException>(() => _writer.Complete(VmSample.Record.Name, Received, "debian-12", "instance", [1, 2, 3]));
        _writer.Complete(VmSample.Record.Name, Received, "debian-12", "instance", FirmwareContent.Read(variables).Pack());
        Assert.Equal("restored", File.ReadAllText(_files.Disk));
        Assert.Equal("boot order", File.ReadAllText(_files.FirmwareVariables));
        _writer.Forget(VmSample.Record.Name, Received);
        Assert.False(Directory.Exists(_files.Directory));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Data_disks_are_deleted_after_a_failure_but_not_one_that_was_there_before(bool hasOther)
    {
        VmDisk[] disks = [new VmDisk("data", 1, 0), new VmDisk("log", 1, 1) { Storage = "fast" }];
        string[] paths = [.. disks.Select(d => _further.PathOf(VmSample.Record.Name, d))];
        foreach (string path in paths)
        {
            VmDisks.MakeDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path + ".part", "restored");
        }

        (DiskLabel.Read(_files.Label)! with { DataDisks = disks }).Write(_files.Label);
        if (hasOther)
        {
            File.WriteAllText(paths[1], "payroll");
            Assert.Throws<IOException>(() => _writer.Complete(VmSample.Record.Name, Received, "debian-12", "instance", []));
        }
        else
        {
            _writer.Complete(VmSample.Record.Name, Received, "debian-12", "instance", []);
            Assert.Equal(["restored", "restored"], paths.Select(File.ReadAllText));
        }

        _writer.Forget(VmSample.Record.Name, Received);
        Assert.False(Directory.Exists(_files.Directory));
        string[] left = hasOther ? [paths[1]] : [];
        Assert.Equal(left, Directory.GetFiles(Path.GetDirectoryName(paths[1])!));
    }
    [Theory]
    [InlineData(false, 2, false, true)]
    [InlineData(false, 0, false, false)]
    [InlineData(false, 2, true, false)]
    [InlineData(true, 2, false, false)]
    [InlineData(null, 2, false, false)]
    public void Only_disks_of_restores_that_were_killed_long_ago_are_deleted(bool? isRestored, int days, bool isVm, bool isDeleted)
    {
        var disk = new VmDisk("log", 1, 0) { Storage = "fast" };
        string further = _further.PathOf(VmSample.Record.Name, disk), other = _further.PathOf(VmSample.Record.Name, disk with { Name = "data" });
        VmDisks.MakeDirectory(Path.GetDirectoryName(further)!);
        File.WriteAllText(further + ".part", "restored");
        File.WriteAllText(other, "payroll");
        (DiskLabel.Read(_files.Label)! with { IsRestored = isRestored, DataDisks = [disk] }).Write(_files.Label);
        if (isVm)
        {
            _table.Change(_ => VmSample.Record);
        }

        // The disk from which the VM boots was received first, so its age alone says nothing.
        string[] received = [_files.Disk + ".part", _files.Label, further + ".part"];
        Array.ForEach(received, f => File.SetLastWriteTimeUtc(f, TimeProvider.System.GetUtcNow().UtcDateTime - TimeSpan.FromDays(f == further + ".part" ? days : 2)));

        _writer.DeleteAbandoned();

        Assert.Equal(isDeleted ? [] : received, received.Where(File.Exists));
        Assert.Equal("payroll", File.ReadAllText(other));
    }
}
