using System.Text.Json;
using FsCheck;
using FsCheck.Fluent;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class QemuCommandTests
{
    [Fact]
    public void The_command_line_follows_from_VM_and_host()
    {
        VmCommand command = QemuCommand.For(Launches.Web, Launches.Full);

        Assert.Equal("/usr/bin/qemu-system-x86_64", command.Program);
        Assert.Equal(["kvm"], command.After("-accel"));
        Assert.Equal(["host"], command.After("-cpu"));
        Assert.Equal(["pc-q35-7.1,graphics=off,pflash0=firmware,pflash1=variables"], command.After("-M"));
        Assert.Equal(["type=1,serial=ds=nocloud;dsmode=net"], command.After("-smbios"));
        Assert.Equal(["size=512M"], command.After("-m"));
        Assert.Equal(["tap,id=nic0,ifname=tap-0b9d9f06,script=no,downscript=no,vhost=on"], command.After("-netdev"));
        Assert.Contains("virtio-net-pci,netdev=nic0,mac=52:54:00:0b:9d:9f,host_mtu=1450,romfile=", command.After("-device"));
        Assert.Equal(["panic=exit-failure"], command.After("-action"));
        Assert.Equal(["chardev=control,mode=control", "chardev=power,mode=control"], command.After("-mon"));
        Assert.Equal(
            ["firmware", "variables", "disk0", "seed"],
            command.After("-blockdev").Select(json => JsonElement.Parse(json).GetProperty("node-name").GetString()));
    }

    [Fact]
    public void Without_KVM_the_processor_is_emulated_and_without_firmware_the_BIOS_boots()
    {
        VmCommand command = QemuCommand.For(Launches.Web with { Hypervisor = HypervisorKind.QemuTcg, Firmware = null, FirmwareVariables = null }, Launches.Full);

        Assert.Equal(["tcg,thread=multi"], command.After("-accel"));
        Assert.Equal(["max"], command.After("-cpu"));
        Assert.Equal(["pc-q35-7.1,graphics=off"], command.After("-M"));
        Assert.DoesNotContain(command.Arguments, argument => argument.Contains("vhost", StringComparison.Ordinal));
    }

    [Fact]
    public void Without_vhost_in_the_kernel_QEMU_moves_the_packets() =>
        Assert.Equal(
            ["tap,id=nic0,ifname=tap-0b9d9f06,script=no,downscript=no"], QemuCommand.For(Launches.Web, Launches.Full with { HasVhostNet = false }).After("-netdev"));

    [Fact]
    public void Many_processors_and_much_memory_are_written_exactly()
    {
        VmCommand command = QemuCommand.For(Launches.Web with { Cpus = 64, MemoryBytes = 6L << 40 }, Launches.Full);

        Assert.Equal(["cpus=64,sockets=1,cores=64,threads=1"], command.After("-smp"));
        Assert.Equal(["size=6291456M"], command.After("-m"));
    }

    [Fact]
    public void The_size_of_a_running_guest_is_read_from_its_command_line()
    {
        VmLaunch launch = Launches.Web with { Cpus = 3, MemoryBytes = 6L << 40 };
        Assert.All(
            [QemuCommand.For(launch, Launches.Full).Arguments, CloudHypervisorCommand.For(launch, Launches.Full).Arguments],
            arguments => Assert.Equal(new VmSize(3, 6L << 40), GuestSize.Of(arguments)));
        Assert.Null(GuestSize.Of(["-smp"]));
    }

    [Theory]
    [InlineData("5.2", null)]
    [InlineData("6.2", "panic=pause")]
    [InlineData("7.1", "panic=exit-failure")]
    [InlineData("10.0", "panic=exit-failure")]
    public void An_older_QEMU_gets_only_options_that_it_knows(string version, string? action)
    {
        VmCommand command = QemuCommand.For(Launches.Web, Launches.Full with { Qemu = new InstalledProgram("/q", Version.Parse(version)) });

        Assert.Equal(action, command.After("-action").SingleOrDefault());
        Assert.Equal(action is not null, command.After("-device").Contains("pvpanic"));
    }

    [Fact]
    public void On_arm64_the_machine_differs_and_firmware_is_needed()
    {
        HostCapabilities arm = Launches.Full with { Architecture = System.Runtime.InteropServices.Architecture.Arm64 };

        Assert.Equal(["virt-7.2,gic-version=host,pflash0=firmware,pflash1=variables"], QemuCommand.For(Launches.Web with { Machine = "virt-7.2" }, arm).After("-M"));
        Assert.Contains("pvpanic-pci", QemuCommand.For(Launches.Web, arm).After("-device"));
        Assert.Equal("apt-get install qemu-system-arm qemu-efi-aarch64", Assert.Throws<RefusedException>(() => QemuCommand.For(Launches.Web with { Firmware = null }, arm)).Problem.Next);
    }

    [Fact]
    public void The_devices_of_a_VM_with_a_UUID_are_those_that_its_machine_and_its_system_support()
    {
        VmLaunch launch = Launches.Web with { Identity = MachineIdentity.New() };
        HostCapabilities arm = Launches.Full with { Architecture = System.Runtime.InteropServices.Architecture.Arm64 };
        static string[] Added(VmLaunch vm, HostCapabilities host) =>
        [
            .. QemuCommand.For(vm, host).After("-device").Except(QemuCommand.For(vm with { Identity = null }, host).After("-device"))
                .Select(d => d.Split(',')[0]),
        ];

        Assert.Equal(["vmgenid", "virtio-balloon-pci"], Added(launch, Launches.Full));
        Assert.Equal(["vmgenid"], Added(launch with { Os = GuestSystem.Windows }, Launches.Full));
        Assert.Equal(["virtio-balloon-pci"], Added(launch with { Machine = "pc-q35-2.4" }, Launches.Full));
        Assert.Equal(["virtio-balloon-pci"], Added(launch, arm));
        Assert.Empty(QemuCommand.For(launch, arm).After("-global"));
    }

    [Fact]
    public void No_name_or_path_breaks_out_of_its_argument() =>
        Prop.ForAll(ArbMap.Default.ArbFor<NonNull<string>>(), raw =>
        {
            // JSON and UTF-8 cannot represent lone surrogates, and program arguments cannot contain a zero byte.
            string text = string.Concat(raw.Get.EnumerateRunes()).Replace("\0", "", StringComparison.Ordinal);
            VmCommand plain = QemuCommand.For(Launches.Web, Launches.Full);
            VmCommand command = QemuCommand.For(
                Launches.Web with { Name = text, Disk = "/" + text, Seed = "/" + text, ConsoleLog = "/" + text, Sockets = "/run/" + text }, Launches.Full);

            Assert.Equal(plain.Arguments.Length, command.Arguments.Length);
            Assert.Equal(text, Options(command.After("-name").Single())["guest"]);
            Assert.Equal(["guest"], Options(command.After("-name").Single()).Keys);
            Dictionary<string, string> console = Options(command.After("-chardev")[^1]);
            Assert.Equal("/" + text, console["logfile"]);
            Assert.Equal(Path.Combine("/run/" + text, "console"), console["path"]);
            Assert.Equal(7, console.Count);
            JsonElement disk = JsonElement.Parse(command.After("-blockdev")[2]);
            Assert.Equal("/" + text, disk.GetProperty("file").GetProperty("filename").GetString());
        }).QuickCheckThrowOnFailure();

    /// <summary>Parses a list of options like QEMU: a comma ends a value, and two commas stand for one (util/qemu-option.c, get_opt_value).</summary>
    private static Dictionary<string, string> Options(string list)
    {
        Dictionary<string, string> options = [];
        for (int at = 0; at < list.Length;)
        {
            int equals = list.IndexOf('=', at);
            string name = equals < 0 || list.IndexOf(',', at) is >= 0 and var comma && comma < equals ? "" : list[at..equals];
            at = name.Length == 0 ? at : equals + 1;
            var value = new System.Text.StringBuilder();
            while (at < list.Length && (list[at] != ',' || (at + 1 < list.Length && list[at + 1] == ',')))
            {
                at += list[at] == ',' ? 1 : 0;
                value.Append(list[at++]);
            }

            at++;
            options.Add(name.Length == 0 ? value.ToString() : name, value.ToString());
        }

        return options;
    }
}
