using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Tests.Vms.Drivers;

public sealed class GuestHardwareTests
{
    private static readonly VmLaunch Installed = Launches.Web with { Os = GuestSystem.Linux, Isos = ["/iso/a,b.iso", null], HasSeedInDrive = true };

    /// <summary>The hardware of existing VMs must not change with a new version of Kcore.</summary>
    [Fact]
    public void The_VM_of_a_cloud_image_keeps_its_command_line() => Assert.Equal(
        """
        -name guest=web-01 -nodefaults -no-user-config -display none
        -sandbox on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny
        -M pc-q35-7.1,graphics=off,pflash0=firmware,pflash1=variables -accel kvm -cpu host
        -smp cpus=2,sockets=1,cores=2,threads=1 -m size=512M -smbios type=1,serial=ds=nocloud;dsmode=net
        -global ICH9-LPC.disable_s3=1 -global ICH9-LPC.disable_s4=1
        -blockdev {"driver":"raw","node-name":"firmware","read-only":true,"file":{"driver":"file","filename":"/usr/share/OVMF/OVMF_CODE_4M.fd"}}
        -blockdev {"driver":"raw","node-name":"variables","read-only":false,"file":{"driver":"file","filename":"/var/lib/kcore-vm/web-01/vars.fd"}}
        -blockdev {"driver":"raw","node-name":"disk0","discard":"unmap","file":{"driver":"file","filename":"/var/lib/kcore-vm/web-01/disk0.raw","aio":"threads","cache":{"direct":true}}}
        -device virtio-blk-pci,drive=disk0,id=disk0,bootindex=1,werror=enospc,rerror=report
        -blockdev {"driver":"raw","node-name":"seed","read-only":true,"file":{"driver":"file","filename":"/var/lib/kcore-vm/web-01/seed.iso"}}
        -device virtio-blk-pci,drive=seed,id=seed
        -netdev tap,id=nic0,ifname=tap-0b9d9f06,script=no,downscript=no,vhost=on
        -device virtio-net-pci,netdev=nic0,mac=52:54:00:0b:9d:9f,host_mtu=1450,romfile=
        -device virtio-rng-pci -device pvpanic -action panic=exit-failure -monitor none
        -chardev socket,id=control,path=/run/kcore-vm/web-01/control,server=on,wait=off -mon chardev=control,mode=control
        -chardev socket,id=power,path=/run/kcore-vm/web-01/power,server=on,wait=off -mon chardev=power,mode=control
        -chardev socket,id=agent,path=/run/kcore-vm/web-01/agent,server=on,wait=off
        -device virtio-serial-pci -device virtserialport,chardev=agent,name=org.qemu.guest_agent.0
        -chardev socket,id=console,path=/run/kcore-vm/web-01/console,server=on,wait=off,logfile=/var/lib/kcore-vm/web-01/console.log,logappend=on
        -serial chardev:console
        """.ReplaceLineEndings(" "),
        string.Join(' ', QemuCommand.For(Launches.Web, Launches.Full).Arguments));

    [Fact]
    public void An_installed_system_has_a_screen_without_a_port_and_boots_from_the_ISO_file_while_the_disk_is_empty()
    {
        VmCommand command = QemuCommand.For(Installed, Launches.Full);

        Assert.Equal(["unix:/run/kcore-vm/web-01/screen"], command.After("-vnc"));
        Assert.Equal(["pc-q35-7.1,pflash0=firmware,pflash1=variables"], command.After("-M"));
        Assert.Contains("virtio-blk-pci,drive=disk0,id=disk0,bootindex=1,werror=enospc,rerror=report", command.After("-device"));
        Assert.Contains("ide-cd,bus=ide.1,id=cd0,drive=iso0,bootindex=2", command.After("-device"));
        Assert.Contains("ide-cd,bus=ide.2,id=cd1,bootindex=3", command.After("-device"));
        Assert.Contains("ide-cd,bus=ide.5,drive=seed,id=seed", command.After("-device"));
    }

    [Fact]
    public void The_user_can_let_the_ISO_file_boot_first() => Assert.Equal(
        ["disk0 3", "cd0 1", "cd1 2"],
        QemuCommand.For(Installed with { BootsFromIso = true }, Launches.Full).After("-device")
            .Select(d => d.Split(',')).Where(d => d.Any(p => p.StartsWith("bootindex", StringComparison.Ordinal)))
            .Select(d => $"{d.First(p => p.StartsWith("id=", StringComparison.Ordinal))[3..]} {d.First(p => p.StartsWith("bootindex", StringComparison.Ordinal))[10..]}"));

    [Theory]
    [InlineData("Windows", "e1000e", "base=localtime,driftfix=slew", "host,hv-relaxed,")]
    [InlineData("Other", "e1000", null, "host")]
    public void A_system_without_virtio_gets_devices_that_it_knows(string system, string nic, string? clock, string processor)
    {
        VmCommand command = QemuCommand.For(Installed with { Os = Enum.Parse<GuestSystem>(system) }, Launches.Full);

        Assert.Contains("ide-hd,bus=ide.0,drive=disk0,id=disk0,bootindex=1,werror=enospc,rerror=report", command.After("-device"));
        Assert.Contains($"{nic},netdev=nic0,mac=52:54:00:0b:9d:9f,romfile=", command.After("-device"));
        Assert.DoesNotContain(command.Arguments, a => a.Contains("vhost", StringComparison.Ordinal));
        Assert.Equal(clock, command.After("-rtc").SingleOrDefault());
        Assert.StartsWith(processor, Assert.Single(command.After("-cpu")), StringComparison.Ordinal);
    }

    [Fact]
    public void Windows_gets_a_TPM_and_Secure_Boot_if_the_host_has_them()
    {
        HostCapabilities host = Launches.Full with { Tpm = "/usr/bin/swtpm", SecureUefi = new UefiFirmware("/code.ms.fd", "/vars.ms.fd") };
        VmRecord windows = VmSample.Record with { Os = GuestSystem.Windows };
        Assert.Equal(VmFirmware.SecureUefi, HardwareChoice.Firmware(windows, BootWays.Bios | BootWays.Uefi, host));
        Assert.Equal(VmFirmware.Uefi, HardwareChoice.Firmware(windows, BootWays.Uefi, Launches.Full));
        Assert.Equal(VmFirmware.Uefi, HardwareChoice.Firmware(VmSample.Record, BootWays.Uefi, host));

        VmCommand command = Tpm.Before(QemuCommand.For(Installed with { HasTpm = true, HasSecureBoot = true }, host), host.Tpm, "/a/tpm.state", "/run");
        Assert.Equal(("/bin/sh", "/usr/bin/swtpm /a/tpm.state /run/tpm /usr/bin/qemu-system-x86_64"), (command.Program, string.Join(' ', command.Arguments[3..7])));
        Assert.Contains(Tpm.Device, command.After("-device"));
        Assert.EndsWith(",smm=on", Assert.Single(command.After("-M")), StringComparison.Ordinal);
        Assert.Contains(GuestHardware.ProtectsVariables, command.After("-global"));
    }

    [Fact]
    public void A_guest_moves_without_the_ISO_files_with_which_it_was_started()
    {
        ImmutableArray<string> started = QemuCommand.For(Installed, Launches.Full).Arguments, empty = QemuCommand.For(Installed with { Isos = [] }, Launches.Full).Arguments;

        Assert.False(started.SequenceEqual(empty));
        Assert.Equal(empty.AsEnumerable(), LiveGuests.Of("7.2.22", "pc-q35-7.1", ["qemu", .. started], new VmFiles("/a", "/b"), null, null).Arguments);
    }

    [Fact]
    public void What_the_host_cannot_provide_is_refused_before_anything_starts()
    {
        var request = VmRequest.Check(VmSample.Request with { Disks = null, Os = "Windows", Firmware = "UEFI" }, null);
        HardwareChoice.Check(request, HypervisorKind.QemuKvm, Launches.Full);

        RefusedException screen = Assert.Throws<RefusedException>(() => HardwareChoice.Check(request, HypervisorKind.CloudHypervisor, Launches.Full));
        RefusedException firmware = Assert.Throws<RefusedException>(() => HardwareChoice.Check(request, HypervisorKind.QemuKvm, Launches.Full with { Uefi = null }));
        Assert.Equal((ErrorCode.FailedPrecondition, ErrorCode.FailedPrecondition), (screen.Problem.Code, firmware.Problem.Code));
        Assert.Contains("no UEFI firmware", firmware.Message, StringComparison.Ordinal);
    }
}
