using System.Collections.Immutable;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit.Vms;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Disks;

/// <summary>Data disks of a real QEMU, whose guest has no operating system and therefore releases none.</summary>
public sealed class GuestDisksTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-plug-").FullName;
    private readonly LoneNode _node = new();
    private readonly TestDatabase _database = new();
    private readonly VmTable _table;
    private readonly LocalVm _vm;
    private readonly VmDirectories _directories;
    private readonly DiskStore _files;
    private GuestDisks? _disks;

    public GuestDisksTests()
    {
        _table = new VmTable(_database.Database);
        _table.Change(_ => VmSample.Record);
        _vm = new LocalVm(VmSample.Record, _table, _node.Self, _node.Events, TimeProvider.System, NullLogger.Instance);
        _directories = new VmDirectories(Path.Combine(_directory, "data"), Path.Combine(_directory, "run"));
        _files = new DiskStore(_directories);
    }

    private VmRecord Record => _table.Current.Current.Find(VmSample.Record.Name)!;

    private ImmutableDictionary<string, string> Waiting => _vm.Status.Current.Disks!.Waiting;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _vm.CloseMonitorAsync();
        await _node.DisposeAsync();
        _database.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_running_guest_gets_a_disk_and_loses_it_at_the_latest_when_it_ends()
    {
        await using (QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton, launch => launch with { HasPorts = true }))
        {
            await (await guest.ConnectAsync()).DisposeAsync();
            await _vm.ConnectQemuAsync(new VmFiles("", guest.Launch.Sockets), default);
            Attach();
            await TurnAsync(guest);
            Assert.Empty(Waiting);

            // The same daemon and the next one find that there is nothing to do.
            await TurnAsync(guest);
            await TurnAsync(guest, isNewDaemon: true);
            Assert.Empty(Waiting);

            _table.Change(VmSample.Record, v => v with { Disks = [v.Disks[0] with { KeptAs = "web-01-data" }] });
            await TurnAsync(guest);
            Assert.Contains("has not released it", Waiting["data"], StringComparison.Ordinal);
            Assert.Empty(_files.Kept.All());
        }

        await new GuestDisks(_vm, _table, _directories, TimeProvider.System).TurnAsync(Record, process: null, CancellationToken.None);
        Assert.Empty(Record.Disks);
        Assert.Equal("web-01-data", Assert.Single(_files.Kept.All()).Name);
    }

    [Fact]
    public async Task A_guest_that_was_started_without_ports_gets_the_disk_at_its_next_start()
    {
        await using QemuGuest guest = await QemuGuest.StartAsync(_directory, BootSector.ObeysPowerButton);
        await (await guest.ConnectAsync()).DisposeAsync();
        await _vm.ConnectQemuAsync(new VmFiles("", guest.Launch.Sockets), default);
        Attach();
        await TurnAsync(guest);
        Assert.Contains("started before", Waiting["data"], StringComparison.Ordinal);

        // It never had the disk, so it loses it at once.
        _table.Change(VmSample.Record, v => v with { Disks = [v.Disks[0] with { KeptAs = "web-01-data" }] });
        await TurnAsync(guest);
        Assert.Empty(Record.Disks);
        Assert.Single(_files.Kept.All());
    }

    [Fact]
    public async Task A_VM_that_is_off_loses_a_disk_at_once_even_if_its_file_is_lost()
    {
        _table.Change(VmSample.Record, v => v with { Disks = [new VmDisk("data", 1 << 20, 0) { KeptAs = "web-01-data" }] });
        await new GuestDisks(_vm, _table, _directories, TimeProvider.System).TurnAsync(Record, process: null, CancellationToken.None);
        Assert.Empty(Record.Disks);
    }

    private void Attach() => _table.Change(VmSample.Record, v =>
    {
        var disk = new VmDisk("data", 1 << 20, 2);
        _files.Create(v.Name, disk);
        return v with { Disks = [disk] };
    });

    private Task TurnAsync(QemuGuest guest, bool isNewDaemon = false)
    {
        _disks = isNewDaemon || _disks is null ? new GuestDisks(_vm, _table, _directories, TimeProvider.System) : _disks;
        return _disks.TurnAsync(Record, guest.Hypervisor, CancellationToken.None);
    }
}
