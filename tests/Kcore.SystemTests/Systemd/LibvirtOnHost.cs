using Kcore.SystemTests.Vms;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>Debian's libvirt on a booted host, with the hypervisor of this machine.</summary>
internal static class LibvirtOnHost
{
    /// <summary>The hosts of the tests have no control groups for virtual machines, and no security module.</summary>
    private const string Start = """
        (cd /etc/systemd/system && rm -f libvirt* virtl*)
        systemctl daemon-reload
        cat > /etc/libvirt/qemu.conf <<'END'
        user = "root"
        group = "root"
        security_driver = "none"
        cgroup_controllers = [ ]
        namespaces = [ ]
        remember_owner = 0
        stdio_handler = "file"
        END
        systemctl start libvirtd.service
        """;

    /// <summary>Arguments: the name of the VM, and the bridge.</summary>
    private const string Create = """
        truncate --size=1G /root/disk.raw
        cat > /root/vm.xml <<END
        <domain type='qemu'>
          <name>$1</name>
          <memory unit='MiB'>192</memory>
          <vcpu>1</vcpu>
          <os><type arch='x86_64' machine='pc'>hvm</type></os>
          <features><acpi/></features>
          <devices>
            <emulator>/usr/bin/qemu-system-x86_64</emulator>
            <disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='/root/disk.raw'/><target dev='vda' bus='virtio'/></disk>
            <disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='/root/seed.iso'/><target dev='vdb' bus='virtio'/><readonly/></disk>
            <interface type='bridge'><source bridge='$2'/><mac address='52:54:00:aa:bb:01'/><model type='virtio'/></interface>
            <serial type='file'><source path='/root/console.log'/></serial>
          </devices>
        </domain>
        END
        virsh --quiet create /root/vm.xml
        """;

    private const string NetworkConfig = "version: 2\nethernets:\n  nic0:\n    match:\n      macaddress: \"52:54:00:aa:bb:01\"\n    dhcp4: true\n";

    public static async Task StartAsync(SystemdHost host)
    {
        await HypervisorFiles.InstallAsync(host);
        (await host.TryAsync(["sh", "-euc", Start], TimeSpan.FromMinutes(2))).OrThrow();
    }

    /// <summary>Starts the tiny guest as a VM that gets its address by DHCP.</summary>
    /// <param name="image">The result of <see cref="RequiresVms.TinyAsync"/>.</param>
    /// <param name="bridge">The bridge of a Kcore network.</param>
    public static async Task RunAsync(SystemdHost host, string image, string name, string bridge)
    {
        await StartAsync(host);
        File.Copy(image, host.PathOf("/root/disk.raw"));
        string seed = Directory.CreateTempSubdirectory("kcore-seed-").FullName;
        try
        {
            await File.WriteAllTextAsync(Path.Combine(seed, "meta-data"), $"instance-id: {name}\nlocal-hostname: {name}\n");
            await File.WriteAllTextAsync(Path.Combine(seed, "network-config"), NetworkConfig);
            (await Command.RunAsync("xorriso", ["-as", "mkisofs", "-quiet", "-rational-rock", "-volid", "CIDATA", "-output", host.PathOf("/root/seed.iso"), seed])).OrThrow();
        }
        finally
        {
            Directory.Delete(seed, recursive: true);
        }

        (await host.TryAsync(["sh", "-euc", Create, "sh", name, bridge], TimeSpan.FromMinutes(2))).OrThrow();
    }
}
