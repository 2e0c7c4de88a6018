using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Cpus = System.Runtime.InteropServices.Architecture;

namespace Kcore.Daemon.Tests.Vms.Drivers;

[Trait("Category", "long")]
public sealed class ChosenModelsTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-models-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_guest_boots_from_each_controller_and_finds_its_other_devices_in_their_slots(bool isWindows)
    {
        HashSet<string> layouts = new(StringComparer.Ordinal);
        foreach (string controller in (string[])["virtio-blk", "virtio-scsi", "ahci"])
        {
            await using QemuGuest guest = await QemuGuest.StartAsync(
                _directory.CreateSubdirectory(controller).FullName,
                BootSector.ObeysPowerButton,
                launch => launch with { Os = isWindows ? GuestSystem.Windows : GuestSystem.Linux, Controller = controller });
            await using var monitor = (QmpMonitor)await guest.ConnectAsync();
            await Until.SeenAsync("it boots", () => Task.FromResult(new FileInfo(guest.Launch.ConsoleLog).Length > 0 ? null : "silent"));
            JsonElement devices = (await monitor.ExecuteAsync("query-pci", null, default))[0].GetProperty("devices");
            layouts.Add(string.Concat(
                from device in devices.EnumerateArray()
                where device.GetProperty("qdev_id").ToString() is not ("disk0" or "boot")
                select $"{device.GetProperty("slot")} {device.GetProperty("id")}"));
        }

        Assert.Single(layouts);
    }

    [Fact]
    public async Task A_stopped_VM_changes_its_models_and_its_clone_has_them()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("set vm db --cpus 2");
        await bench.RunAsync("start vm db");
        Assert.Matches("unchanged", (await bench.RunAsync("set vm db --nic-model virtio")).Stdout);
        Assert.Matches("kctl stop vm db", (await bench.TryAsync("set vm db --controller ahci")).Stderr);
        Assert.Matches("kctl stop vm db", (await bench.TryAsync("set vm db --nic-model e1000")).Stderr);
        await bench.RunAsync("stop vm db --force");
        Assert.Matches("not 'lsi'", (await bench.TryAsync("set vm db --controller lsi")).Stderr);
        Assert.Matches("not imported", (await bench.TryAsync("set vm db --controller ahci --for-disk data")).Stderr);

        await bench.RunAsync("set vm db --controller sata --nic-model e1000");
        await bench.RunAsync("create vm twin --from db --stopped");

        Assert.Matches("ide-hd,bus=boot.0.*chassis=9 .*e1000,bus=port8", await StartOnceAsync(bench, "db"));
        Assert.Matches("(?s)Controller: +ahci.*e1000 on private", (await bench.RunAsync("describe vm twin")).Stdout);
        await bench.RunAsync("set vm db --controller virtio-blk --nic-model virtio");
        Assert.Matches("virtio-blk-pci,drive=disk0.*virtio-net-pci,bus=port8.*mq=on", await StartOnceAsync(bench, "db"));
    }

    [Fact]
    public async Task Windows_gets_the_secure_firmware_without_keys_and_changes_to_virtio()
    {
        Assert.SkipUnless(File.Exists("/usr/share/OVMF/OVMF_CODE_4M.ms.fd"), "needs ovmf");
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create vm win --network private --os windows --firmware secure-boot-off --memory 160M --disk 16M --stopped");

        await bench.RunAsync("set vm win --controller virtio-blk --nic-model virtio");

        Assert.Matches("hpet=off,smm=on.*4M.ms.fd.*virtio-blk-pci,addr=0x16.*virtio-net-pci", await StartOnceAsync(bench, "win"));
        byte[] variables = await File.ReadAllBytesAsync(bench.Directories.Of("win").FirmwareVariables);
        Assert.Equal(-1, variables.AsSpan().IndexOf("Microsoft Corporation"u8));
        await File.WriteAllTextAsync(bench.PathOf("win.yaml"), (await bench.RunAsync("get vm win -o yaml")).Stdout);
        Assert.Matches("unchanged", (await bench.RunAsync($"apply -f {bench.PathOf("win.yaml")}")).Stdout);
    }

    [Fact]
    public async Task A_manifest_for_an_older_version_changes_neither_the_NIC_nor_the_memory_of_Windows()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create vm win --network private --os windows --firmware bios --memory 160M --disk 16M --stopped");
        string file = bench.PathOf("win.yaml");
        await File.WriteAllTextAsync(
            file, "kind: VM\nmetadata: {name: win}\nspec: {os: windows, nics: [{network: private, model: virtio}]}\n");

        KctlResult applied = await bench.RunAsync($"apply -f {file}");

        Assert.Matches("unchanged", applied.Stdout);
        Assert.Matches("stays e1000e", applied.Stderr);
        await bench.RunAsync(applied.Stderr.Split("run: kctl ")[1].Trim());
        Assert.Empty((await bench.RunAsync($"apply -f {file}")).Stderr);
    }

    [Fact]
    public void A_controller_is_refused_where_it_would_have_no_effect()
    {
        VmRecord vm = ProcessorChoiceTests.Vm.With(s => s with { Controller = "ahci" });

        Assert.Throws<RefusedException>(() => ChosenModels.Check(vm, Cpus.Arm64));
        Assert.All(
            [vm with { Hypervisor = HypervisorKind.CloudHypervisor }, vm with { Hardware = new VmHardware() }],
            other => Assert.Throws<RefusedException>(() => ChosenModels.Check(other, Cpus.X64)));
    }

    /// <returns>The command line of the hypervisor.</returns>
    private static async Task<string> StartOnceAsync(VmBench bench, string vm)
    {
        await bench.RunAsync($"start vm {vm}");
        string line = await File.ReadAllTextAsync($"/proc/{Assert.Single(bench.Processes())}/cmdline");
        await bench.RunAsync($"stop vm {vm} --force");
        return line.Replace('\0', ' ');
    }
}
