using Kcore.Contracts;
using Kcore.Daemon.Vms.Files;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands for devices of the host, on a node whose devices exist only in its sysfs.</summary>
public sealed class DeviceCommandTests
{
    private const string Disk = "disk-ata-Disk_S1", Stick = "usb-10c4:ea60-A";

    [Fact]
    public async Task A_disk_belongs_to_one_VM_and_neither_its_clone_nor_its_restore_gets_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        bench.Host.Disk("sda", "/sys/devices/platform/ata", "S1", "ata-Disk_S1");
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.CreateAsync("nas", "--stopped");

        Assert.Contains("backups and snapshots", (await bench.RunAsync("attach device nas /dev/disk/by-id/ata-Disk_S1")).Stdout, StringComparison.Ordinal);
        Assert.Contains($"lacks the device {Disk}", (await bench.RunAsync("create vm clone --from nas --stopped")).Stderr, StringComparison.Ordinal);
        await RefusedAsync(bench, $"attach device clone {Disk}", $"Next: kctl detach device nas {Disk}");
        await RefusedAsync(bench, "set vm nas --protect", $"cannot be protected, because it has the device {Disk}");
        Assert.Contains($"lacks the data on {Disk}", (await bench.RunAsync($"backup vm nas --to {folder} --new")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("rename vm nas files");
        await bench.RestartAsync();
        Assert.Equal([(Disk, DeviceInfo.Attached, "files")], await ListAsync(bench));

        await bench.RunAsync("delete vm files");
        KctlResult restored = await bench.RunAsync($"restore vm nas --from {folder}");

        Assert.Contains($"kctl attach device nas {Disk}", restored.Stderr, StringComparison.Ordinal);
        Assert.Equal([(Disk, DeviceInfo.Free, null)], await ListAsync(bench));
    }

    [Fact]
    public async Task A_manifest_assigns_devices_and_a_VM_does_not_start_with_a_disk_that_the_host_has_mounted_meanwhile()
    {
        await using VmBench bench = await VmBench.StartAsync();
        bench.Host.Disk("sda", "/sys/devices/platform/ata", "S1", "ata-Disk_S1");
        string file = bench.PathOf("vm.yaml");
        async Task<string> ApplyAsync(string devices)
        {
            await File.WriteAllTextAsync(file, $$"""
                kind: VM
                metadata: {name: nas}
                spec: {disks: [{image: {{bench.Image}}}], nics: [{network: private}], memoryBytes: 160M, desiredState: stopped, devices: [{{devices}}]}
                """);
            return (await bench.RunAsync($"apply -f {file}")).Stdout;
        }

        await ApplyAsync("{id: /dev/disk/by-id/ata-Disk_S1}");
        Assert.Contains("unchanged", await ApplyAsync($"{{id: {Disk}}}"), StringComparison.Ordinal);
        Assert.Contains(Disk, (await bench.RunAsync("get vm nas -o yaml")).Stdout, StringComparison.Ordinal);
        bench.Host.Put("/proc/1", ("mountinfo", "25 1 101:1 / /srv rw - ext4 /dev/sda1 rw"));
        await RefusedAsync(bench, "start vm nas", "the host has mounted sda1 on /srv");
        Assert.Empty(bench.Processes());

        await ApplyAsync("");

        await Until.SeenAsync("the VM has no device", async () => (await bench.DescribeAsync("nas")).Devices?[0].ToString());
    }

    [Fact]
    public async Task A_VM_starts_without_its_stick_and_says_so_and_a_running_VM_gets_a_disk_only_later()
    {
        await using VmBench bench = await VmBench.StartAsync();
        bench.Host.Usb("1-1", "10c4:ea60", "A");
        bench.Host.Disk("sda", "/sys/devices/platform/ata", "S1", "ata-Disk_S1");
        await bench.CreateAsync("home", "--stopped");
        await bench.RunAsync("attach device home 10c4:ea60");
        bench.Host.Unplug("1-1");

        await bench.RunAsync("start vm home");

        await Until.SeenAsync("the status names the stick", async () =>
            (await bench.TryAsync("status")).Stdout is var text && text.Contains($"without the device {Stick}", StringComparison.Ordinal) ? null : text);
        await bench.RunAsync($"attach device home {Disk}");
        await ListsAsync(bench, (Stick, DeviceInfo.Missing, "home"), (Disk, DeviceInfo.Waiting, "home"));
        await bench.RunAsync($"detach device home {Disk}");
        bench.Host.Put(bench.Host.Usb("1-2", "10c4:ea60", "A"), ("1-2:1.0/bInterfaceClass", "ff"));
        bench.Host.Put("/sys/bus/usb", ("drivers_probe", ""));
        await bench.RunAsync("stop vm home --force");
        await Until.SeenAsync("the host has the stick again", () =>
            Task.FromResult(bench.Host.Files.Text("/sys/bus/usb/drivers_probe") == "1-2:1.0" ? null : "no driver was asked"));
        bench.Host.Unplug("1-2");
        await bench.RunAsync("detach device home 10c4:ea60");
        await ListsAsync(bench, (Disk, DeviceInfo.Free, null));
    }

    [Theory]
    [InlineData("detach device desk 00:02.0")]
    [InlineData("delete vm desk")]
    public async Task A_card_keeps_its_options_in_a_manifest_and_returns_to_the_host_at_the_end(string end)
    {
        const string Attach = "attach device desk 00:02.0 --igd-opregion --rom", Address = "0000:00:02.0";
        await using VmBench bench = await VmBench.StartAsync();
        bench.Host.Put(bench.Host.Card(Address, "0300", "8086:46d1", group: 1), ("boot_vga", "1"));
        await bench.CreateAsync("desk", "--stopped");
        await RefusedAsync(bench, $"{Attach} roms/a.rom", "the name of a file in /usr/local/share/kcore/roms");
        await RefusedAsync(bench, $"{Attach} a.rom", "does not exist");

        Assert.Contains("shows no console", (await bench.RunAsync($"{Attach} none")).Stdout, StringComparison.Ordinal);
        await File.WriteAllTextAsync(bench.PathOf("vm.yaml"), (await bench.RunAsync("get vm desk -o yaml")).Stdout);
        await bench.RunAsync($"apply -f {bench.PathOf("vm.yaml")}");
        Assert.Equal(new($"pci-{Address}") { Rom = "none", IgdOpregion = true }, (await bench.DescribeAsync("desk")).Spec!.Devices?[0]);

        // A start by systemd leaves this note.
        string notes = Path.GetDirectoryName(bench.Services.GetRequiredService<VmDirectories>().TakenDevices("desk"))!;
        await File.WriteAllTextAsync(Path.Combine(Directory.CreateDirectory(notes).FullName, $"{Address}.devices"), Address);
        bench.Host.Put("/sys/bus/pci", ("drivers_probe", ""));
        await bench.RunAsync(end);
        await ListsAsync(bench, ($"pci-{Address}", DeviceInfo.Free, null));
        Assert.Equal(Address, bench.Host.Files.Text("/sys/bus/pci/drivers_probe"));
    }

    [Fact]
    public async Task Doctor_says_how_to_switch_the_IOMMU_on()
    {
        await using VmBench bench = await VmBench.StartAsync();
        bench.Host.Card("0000:03:00.0", "0200", "8086:1533", group: null);
        await bench.CreateAsync("router", "--stopped");

        await RefusedAsync(bench, "attach device router 03:00.0", "Next: kctl doctor");

        Assert.Contains("intel_iommu=on", (await bench.TryAsync("doctor")).Stdout, StringComparison.Ordinal);
    }

    private static async Task RefusedAsync(VmBench bench, string command, string text)
    {
        KctlResult result = await bench.TryAsync(command);
        Assert.True(result.ExitCode != 0 && result.Stderr.Contains(text, StringComparison.Ordinal), result.ToString());
    }

    private static async Task<(string Id, string State, string? Vm)[]> ListAsync(VmBench bench) =>
        [.. (await bench.RunAsync("get devices -o json")).Read(ApiJson.Default.DeviceReport).Devices.Select(d => (d.Id, d.State, d.Vm))];

    private static Task<TimeSpan> ListsAsync(VmBench bench, params (string Id, string State, string? Vm)[] expected) => Until.SeenAsync(
        "the devices have their states", async () => await ListAsync(bench) is var found && found.SequenceEqual(expected) ? null : string.Join(", ", found));
}
