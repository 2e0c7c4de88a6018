using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Vms.Drivers;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Debian's generic kernel can use all devices that an imported VM can have.</summary>
[Trait("Category", "slow")]
public sealed class DriverTests(ITestOutputHelper output)
{
    private static readonly Dictionary<string, string> _diskDrivers = new(StringComparer.Ordinal)
    {
        ["virtio-blk"] = "virtio-pci",
        ["ide"] = "ata_piix",
        ["ahci"] = "ahci",
        ["virtio-scsi"] = "virtio-pci",
        ["lsi"] = "sym53c8xx",
        ["lsi53c810"] = "sym53c8xx",
        ["megasas"] = "megaraid_sas",
        ["pvscsi"] = "vmw_pvscsi",
        ["mptsas"] = "mptsas",
    };

    private static readonly Dictionary<string, string> _nicDrivers = new(StringComparer.Ordinal)
    {
        ["virtio"] = "virtio_net",
        ["e1000"] = "e1000",
        ["e1000e"] = "e1000e",
        ["rtl8139"] = "8139cp",
        ["vmxnet3"] = "vmxnet3",
        ["pcnet"] = "pcnet32",
        ["ne2k_pci"] = "ne2k-pci",
    };

    private const string Load = """
        modprobe -a crc32c_generic sd_mod ata_piix ahci virtio_scsi sym53c8xx megaraid_sas vmw_pvscsi mptsas e1000 e1000e 8139cp vmxnet3 pcnet32 ne2k_pci
        """;

    /// <summary>Prints the size of each disk that can be read, with the driver of its controller, and the MAC of each NIC with its driver.</summary>
    private const string Report = """
        for disk in /sys/block/[sv]d*; do
          controller=$(readlink -f $disk | grep -o '.*/0000:[^/]*')
          if [ "$(head -c 4096 /dev/${disk##*/} | wc -c)" = 4096 ]; then
            echo "$(($(cat $disk/size) / 2048)) MiB $(basename $(readlink $controller/driver))"
          fi
        done
        for nic in /sys/class/net/eth*; do
          echo "$(cat $nic/address) $(basename $(readlink $nic/device/driver))"
        done
        """;

    [Fact]
    public async Task A_guest_reads_a_disk_on_each_controller_and_has_a_driver_for_each_NIC()
    {
        RequiresVms.Hypervisor();
        GuestImage image = await GuestImages.GenericAsync();
        Skip.For(image.MissingBecause);
        await OwnLan.OnAsync(1, output, async lan =>
        {
            LanNode node = lan.Nodes[0];
            node.Start();
            await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
            ImmutableArray<DeviceModel> controllers = DeviceModels.Controllers, nics = DeviceModels.Nics;
            foreach (int nic in Enumerable.Range(0, nics.Length))
            {
                (await node.KctlAsync("create", "network", $"net{nic}", "--type", "vxlan", "--gateway-ip", $"10.93.{nic}.1", "--dhcp", "--wait")).OrThrow();
            }

            string manifest = Path.Combine(lan.Directory, "vm.yaml");
            await File.WriteAllTextAsync(manifest, Manifest(image.Path!, controllers, nics));
            (await node.KctlAsync("apply", "-f", manifest)).OrThrow();
            Guest observer = await lan.AttachAsync(node, "net0", "observer");
            Task<CommandResult> RunAsync(string script) => observer.ExecAsync(
                "curl", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*", "--connect-timeout", "2", "--max-time", "50",
                "--data-binary", script, "http://10.93.0.50/cgi-bin/run");

            string[] expected =
            [
                .. controllers.Select((model, i) => $"{i + 1} MiB {_diskDrivers[model.Name]}"),
                .. nics.Select((model, i) => $"{MacOf(i)} {_nicDrivers[model.Name]}"),
            ];
            try
            {
                await Until.SeenAsync(VmTimes.Boot, "the guest has loaded its drivers", async () =>
                    await RunAsync(Load) is { ExitCode: not 0 } failed ? failed.ToString() : null);
                await Until.SeenAsync(VmTimes.Boot, "the guest reports all devices", async () =>
                    await RunAsync(Report) is var report && expected.Except(report.Stdout.Split('\n'), StringComparer.Ordinal).ToArray() is [_, ..] missing
                        ? $"missing: {string.Join(", ", missing)}; {report}"
                        : null);
            }
            finally
            {
                output.WriteLine((await node.KctlAsync("console", "vm", "all", "--log")).Stdout);
                output.WriteLine((await RunAsync("dmesg | tail -n 150")).Stdout);
            }
        });
    }

    private static string MacOf(int nic) => string.Create(CultureInfo.InvariantCulture, $"52:54:00:93:00:{nic:x2}");

    /// <summary>The size of a disk tells its controller. No disk has a WWN. The boot disk has a controller of its own.</summary>
    private static string Manifest(string image, ImmutableArray<DeviceModel> controllers, ImmutableArray<DeviceModel> nics)
    {
        IEnumerable<string> disks = controllers.Select((model, i) => $"{{name: on-{model.Name}, sizeBytes: {i + 1}M}}");
        IEnumerable<string> places = controllers.Select((model, i) =>
            $"{{name: on-{model.Name}, controller: {model.Name}{(model.Name == DeviceModels.Ide ? "" : $", pciAddress: '{i + 6:x2}.0'")}}}");
        IEnumerable<string> cards = nics.Select((model, i) => $"{{network: net{i}, model: {model.Name}, macAddress: '{MacOf(i)}', ip: 10.93.{i}.50}}");
        return $$"""
            kind: VM
            metadata: {name: all}
            spec:
              firmware: bios
              cpu: 1
              memoryBytes: 512M
              storageSizeBytes: 64M
              disks: [{image: '{{image}}'}, {{string.Join(", ", disks)}}]
              nics: [{{string.Join(", ", cards)}}]
              hardware:
                machine: i440fx
                disks: [{name: disk0, controller: virtio-blk, pciAddress: '05.0'}, {{string.Join(", ", places)}}]
            """;
    }
}
