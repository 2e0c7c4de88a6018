using System.Text;
using System.Text.Json.Nodes;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class MachineIdentityTests : IDisposable
{
    private static readonly MachineIdentity Identity = MachineIdentity.New();

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-identity-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void The_ids_are_stored_with_the_record_and_the_UUID_also_beside_the_disk()
    {
        VmRecord vm = VmSample.Record with { Identity = Identity };
        string label = Path.Combine(_directory, "label");
        DiskLabel.Of(vm).Write(label);

        Assert.Equal(Identity, VmJson.Read(VmJson.Write(vm))!.Identity);
        Assert.Equal(Identity.Uuid, DiskLabel.Read(label)!.Uuid);
        Assert.DoesNotContain(nameof(VmRecord.Identity), Encoding.UTF8.GetString(VmJson.Write(VmSample.Record)), StringComparison.Ordinal);
    }

    [Fact]
    public void The_newest_hardware_gives_a_VM_its_ids_once()
    {
        static VmComparison Newest(VmRecord vm, MachineIdentity ids) => new VmComparison(vm).AndMachine(vm.Machine, ids);
        VmRecord older = VmSample.Record with { Machine = "pc-q35-7.2" };

        VmComparison first = Newest(older, Identity), second = Newest(first.Apply(older), MachineIdentity.New());

        Assert.Equal("machine", Assert.Single(first.Changed));
        Assert.Empty(second.Changed);
        Assert.Equal(Identity, second.Apply(first.Apply(older)).Identity);
    }

    [Fact]
    public void Only_virtio_NICs_of_the_newest_hardware_have_several_queues()
    {
        VmRecord vm = VmSample.Record with { Identity = Identity, Spec = VmSample.Spec with { Cpus = 3 } };
        VmRecord[] all =
        [
            vm, vm.With(s => s with { Cpus = 64 }), vm.With(s => s with { Cpus = 1 }), vm with { Identity = null },
            vm with { Os = GuestSystem.Windows },
            vm with { Hypervisor = HypervisorKind.CloudHypervisor },
        ];
        VmLaunchNic nic = Launches.Web.Nics[0];
        VmLaunch launch = Launches.Web with { HasPorts = true, Nics = [nic with { Queues = 3 }, nic, nic with { Queues = 8, Port = 1, Id = "nic-a" }] };

        Assert.Equal([3, 8, 1, 1, 1, 1], all.Select(NicQueues.For));
        Assert.Equal([3, 1, 8], NicQueues.In(QemuCommand.For(launch, Launches.Full).Arguments));
    }

    [Fact]
    public void Cloud_Hypervisor_gets_the_UUID_the_balloon_and_a_disk_queue_for_each_processor()
    {
        var options = CloudHypervisorMock.Read(CloudHypervisorCommand.For(Launches.Web with { Identity = Identity }, Launches.Full));

        Assert.Equal(Identity.Uuid.ToString(), options["--platform"].Single()["system_uuid"]);
        Assert.Equal("on", options["--balloon"].Single()["free_page_reporting"]);
        Assert.Equal("2", options["--disk"].First()["num_queues"]);
    }

    [Fact]
    public async Task QEMU_has_the_ids_the_balloon_and_a_disk_queue_for_each_processor()
    {
        PluggedDisk data = new("disk-data", 0, Path.Combine(_directory, "data.raw"), "data", HasDirectIo: false);
        await File.WriteAllBytesAsync(data.Path, new byte[1 << 20]);
        await using QemuGuest guest = await QemuGuest.StartAsync(
            _directory, BootSector.ObeysPowerButton, launch => launch with { Identity = Identity, Cpus = 3, HasPorts = true, IsPaused = true });
        await using var monitor = (QmpMonitor)await guest.ConnectAsync();
        await monitor.ExecuteAsync("blockdev-add", HotPlug.Node(data), CancellationToken.None);
        await monitor.ExecuteAsync("device_add", HotPlug.Device(data), CancellationToken.None);
        async Task<Guid> IdAsync(string query, string name) => (await monitor.ExecuteAsync(query, null, CancellationToken.None)).GetProperty(name).GetGuid();
        async Task<string> PropertyAsync(string device, string name) =>
            (await monitor.ExecuteAsync("qom-get", new JsonObject { ["path"] = device, ["property"] = name }, CancellationToken.None)).GetRawText();

        Assert.Equal(Identity, new MachineIdentity(await IdAsync("query-uuid", "UUID"), await IdAsync("query-vm-generation-id", "guid")));
        Assert.Equal("true", await PropertyAsync("/machine/peripheral/balloon", "free-page-reporting"));
        Assert.Null(await BalloonStatistics.ReadUsedAsync(monitor, TimeProvider.System, CancellationToken.None));
        Assert.Equal("15", await PropertyAsync("/machine/peripheral/balloon", "guest-stats-polling-interval"));
        Assert.Equal("3", await PropertyAsync($"/machine/peripheral/{QemuCommand.DiskNode}", "num-queues"));
        Assert.Equal("3", await PropertyAsync($"/machine/peripheral/{data.Id}", "num-queues"));
    }
}
