using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Vms.Drivers;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Tests.Vms.Migration;

/// <summary>The hypervisor that receives a running guest.</summary>
public sealed class LiveGuestTests
{
    private static readonly VmFiles Here = new("/var/lib/kcore-vm/web-01", "/run/kcore-vm/web-01");
    private static readonly VmFiles There = new("/srv/vms/web-01", "/run/other-vm/web-01");
    private static readonly VmCommand Command = QemuCommand.For(Launches.Web, Launches.Full);
    private static readonly LiveGuest Guest = LiveGuests.Of("7.2.22", "pc-q35-7.1", [Command.Program, .. Command.Arguments], Here, new HostProcessor("a", ["x"], 1), DateTimeOffset.UnixEpoch);

    [Fact]
    public void The_new_hypervisor_has_the_same_hardware_with_the_paths_and_devices_of_its_node()
    {
        HostCapabilities host = Launches.Full with { Qemu = new InstalledProgram("/opt/qemu", new Version(10, 0)), Uefi = new UefiFirmware("/opt/code.fd", "/opt/vars.fd") };
        VmStart start = Guest.StartOn(VmSample.Record, There, host, ["tap-new"], hasDirectIo: false, []);

        VmCommand same = QemuCommand.For(
            Launches.Web with
            {
                Disk = There.Directory + "/disk0.raw",
                Seed = There.Directory + "/seed.iso",
                FirmwareVariables = There.Directory + "/vars.fd",
                ConsoleLog = There.Directory + "/console.log",
                Sockets = There.Sockets,
                Firmware = "/opt/code.fd",
                HasDirectIo = false,
                Nics = [Launches.Web.Nics[0] with { Device = "tap-new" }],
            },
            Launches.Full);
        Assert.Equal<string>([.. same.Arguments, "-incoming", "defer", "-S"], start.Arguments);
        Assert.Equal(("/opt/qemu", 512L << 20), (start.Program, start.MemoryBytes));

        // A guest that has moved before runs with the options of an arriving one.
        Assert.Equal<string>(start.Arguments, LiveGuests.Of("10.0", "pc-q35-7.1", [start.Program, .. start.Arguments], There, null, null).StartOn(VmSample.Record, There, host, ["tap-new"], hasDirectIo: false, []).Arguments);
    }

    [Fact]
    public void The_new_hypervisor_has_the_data_disks_of_its_node()
    {
        PluggedDisk data = new("disk-data", 3, "/srv/b/attached-data.raw", "data", HasDirectIo: false);
        VmCommand present = QemuCommand.For(Launches.Web with { HasPorts = true, PluggedDisks = [data with { Path = "/srv/a/attached-data.raw" }] }, Launches.Full);
        VmStart start = LiveGuests.Of("7.2.22", "pc-q35-7.1", [present.Program, .. present.Arguments], Here, null, null).StartOn(VmSample.Record, There, Launches.Full, ["tap-new"], hasDirectIo: true, [data]);

        Assert.Equal([data.Path], start.Files.Skip(2));
        Assert.Equal<string>([.. HotPlug.Arguments(data), "-incoming", "defer", "-S"], start.Arguments[^7..]);
        Assert.DoesNotContain(start.Arguments, a => a.Contains("/srv/a/", StringComparison.Ordinal));
    }

    [Fact]
    public void A_guest_moves_with_the_NICs_that_it_has_at_present()
    {
        VmLaunchNic lost = new("tap-lost", PhysicalAddress.Parse("52:54:00:00:00:01"), 1450) { Port = 8, Id = "nic-lost" };
        VmLaunchNic got = new("tap-got", PhysicalAddress.Parse("52:54:00:00:00:02"), 1450) { Port = 9, Id = "nic-got" };
        VmLaunch launch = Launches.Web with { HasPorts = true, Nics = [lost, .. Launches.Web.Nics] };
        string[] running = [Command.Program, .. QemuCommand.For(launch, Launches.Full).Arguments];
        LiveGuest guest = LiveGuests.Of("7.2.22", "pc-q35-7.1", running, Here, null, null, got);

        Assert.Equal<string>(["52:54:00:0b:9d:9f", "52:54:00:00:00:02"], guest.Macs);
        VmStart start = guest.StartOn(VmSample.Record, There, Launches.Full, ["tap-first", "tap-second"], hasDirectIo: true, []);
        Assert.Equal(
            ["tap,id=nic0,ifname=tap-first,script=no,downscript=no,vhost=on", "tap,id=nic-got,ifname=tap-second,script=no,downscript=no,vhost=on"],
            new VmCommand(start.Program, start.Arguments).After("-netdev"));
    }

    [Fact]
    public void A_node_refuses_a_guest_that_could_not_continue_there()
    {
        var processor = new HostProcessor("a", ["x", "y"], 1);
        Guest.Check(VmSample.Record, "node-b", Launches.Full, processor);
        (HostCapabilities Host, HostProcessor Processor, string Reason)[] refused =
        [
            (Launches.Full with { Qemu = new InstalledProgram("/usr/bin/q", new Version(7, 2, 1)) }, processor, "its QEMU 7.2.1 is older than 7.2.22"),
            (Launches.Full with { Machines = new QemuMachines("pc-q35-7.2", ["pc-q35-7.2"]) }, processor, "does not provide the machine type pc-q35-7.1"),
            (Launches.Full with { KvmFault = "no device" }, processor, "it has no KVM (no device)"),
            (Launches.Full with { Uefi = null }, processor, "it has no UEFI firmware"),
            (Launches.Full with { HasVhostNet = false }, processor, "it lacks /dev/vhost-net"),
            (Launches.Full, processor with { Model = "b" }, "its CPU is another model (b instead of a)"),
        ];
        Assert.All(refused, r =>
        {
            var e = Assert.Throws<RefusedException>(() => Guest.Check(VmSample.Record, "node-b", r.Host, r.Processor));
            Assert.Contains(r.Reason, e.Message, StringComparison.Ordinal);
            Assert.Equal("kctl move vm web-01 --to node-b --offline", e.Problem.Next);
        });
    }

    [Fact]
    public void An_emulated_guest_stays_emulated_on_a_node_with_KVM()
    {
        VmCommand emulated = QemuCommand.For(Launches.Web with { Hypervisor = HypervisorKind.QemuTcg }, Launches.Full);
        VmRecord arrived = VmSample.Record with { Hypervisor = HypervisorKind.QemuKvm };
        Assert.Equal((HypervisorKind.QemuKvm, HypervisorKind.QemuTcg), (LiveGuest.KindOf(Command.Arguments), LiveGuest.KindOf(emulated.Arguments)));

        // An older node with KVM names its processor, which does not concern this guest.
        LiveGuest guest = LiveGuests.Of("7.2.22", "pc-q35-7.1", [emulated.Program, .. emulated.Arguments], Here, Guest.Processor, null);
        guest.Check(arrived, "node-b", Launches.Full with { KvmFault = "no device" }, new HostProcessor("other", [], 0));
        Assert.Equal(HypervisorKind.QemuTcg, guest.StartOn(arrived, There, Launches.Full, ["tap-new"], hasDirectIo: false, []).Hypervisor);
    }

    [Fact]
    public void The_features_of_the_guest_reach_its_new_node()
    {
        LiveGuest guest = Guest with { Processor = Guest.Processor! with { GuestFeatures = ["vmx"] } };
        VmRecord sent = VmSample.Record with { Move = new VmMove(1, default, MoveStage.Copying) { Guest = guest } };
        Assert.Equal("vmx", Assert.Single(VmJson.Read(VmJson.Write(sent))!.Move!.Guest!.Processor!.GuestFeatures!.Value));
    }

    [Fact]
    public void The_guest_is_part_of_the_record_that_its_new_node_gets()
    {
        VmRecord sent = VmSample.Record with { Move = new VmMove(1, default, MoveStage.Copying) { IsLive = true, Guest = Guest, IsReceived = true } };
        Assert.Equal(sent, VmJson.Read(VmJson.Write(sent)));
        Assert.Equal<string>(Guest.Arguments, VmJson.Read(VmJson.Write(sent))!.Move!.Guest!.Arguments);
    }
}
