using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.TestKit.Imports;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Kcore.Transfers.Imports;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary><c>kctl import vm</c> with each kind of source.</summary>
public sealed class ImportCommandTests
{
    private const int DiskBytes = 2 << 20;
    private const string Variables = "/usr/share/OVMF/OVMF_VARS_4M.fd";

    private static readonly byte[] Boot = [.. BootSector.ObeysPowerButton, .. new byte[DiskBytes - BootSector.ObeysPowerButton.Length]];
    private static readonly byte[] Data = [.. Enumerable.Range(0, DiskBytes).Select(i => (byte)(i % 251))];

    [SkippableFact]
    public async Task A_backup_of_Proxmox_brings_mixed_disks_variables_and_TPM_and_a_truncated_one_leaves_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync();
        Skip.IfNot(File.Exists(Variables) && File.Exists("/usr/bin/swtpm"), "needs OVMF and swtpm");
        byte[] variables = await File.ReadAllBytesAsync(Variables), tpm = FirmwareState.TpmVolumeOf([2, 1, 0, 10, 0, 0, 0, 0, 0, 11, 7]);
        byte[] archive = VmaWriter.Of(
            $"{Descriptions.Proxmox}bios: ovmf\nefidisk0: a:b,efitype=4m\ntpmstate0: a:c,version=v2.0\nvirtio3: a:d,backup=0",
            seed: 1,
            ("drive-sata1", Data),
            ("drive-scsi1", Boot),
            ("drive-efidisk0", [.. variables, .. new byte[8192]]),
            ("drive-tpmstate0-backup", [.. tpm, .. new byte[8192]]));
        await File.WriteAllBytesAsync(bench.PathOf("cut.vma"), archive[..^1]);
        await File.WriteAllBytesAsync(bench.PathOf("db.vma"), archive);
        KernelLab.Run("gzip", bench.PathOf("db.vma"));

        KctlResult plan = await bench.RunAsync($"{Import(bench, "db.vma.gz")} --dry-run");
        Assert.Contains("virtio3: it is not in the backup", plan.Stdout, StringComparison.Ordinal);
        Assert.Equal(["set network private --dhcp"], AddressWarningTests.Advice(plan));
        await RefusesAsync(bench, "cut.vma", "the backup is incomplete");
        await ImportsAsync(bench, "db.vma.gz");

        Assert.Equal(variables, await File.ReadAllBytesAsync(bench.Directories.Of("db").FirmwareVariables));
        Assert.Equal(tpm, await File.ReadAllBytesAsync(bench.Directories.Of("db").Tpm));
    }

    [SkippableFact]
    public async Task A_domain_of_libvirt_brings_its_backing_files_unless_it_runs_or_one_is_truncated()
    {
        await using VmBench bench = await StartWithDisksAsync();
        string below = bench.PathOf("base.qcow2");
        KernelLab.Run("qemu-img", $"convert -O qcow2 {bench.PathOf("boot.raw")} {below}");
        KernelLab.Run("qemu-img", $"create -f qcow2 -F qcow2 -b base.qcow2 {bench.PathOf("boot.qcow2")}");
        await File.WriteAllTextAsync(bench.PathOf("db.xml"), Descriptions.Libvirt);
        byte[] whole = await File.ReadAllBytesAsync(below), top = await File.ReadAllBytesAsync(bench.PathOf("boot.qcow2"));

        await File.WriteAllBytesAsync(below, whole[..^65536]);
        await RefusesAsync(bench, "db.xml", "base.qcow2 is damaged or incomplete");
        await File.WriteAllBytesAsync(below, whole);
        await ImportsAsync(bench, "db.xml");
        await bench.RunAsync("start vm db");

        KctlResult running = await bench.TryAsync($"{Import(bench, "db.xml")} --as other --file vda={bench.Directories.Of("db").Disk}");
        Assert.Contains("the VM still runs", running.Stderr, StringComparison.Ordinal);
        Assert.Equal(top, await File.ReadAllBytesAsync(bench.PathOf("boot.qcow2")));
    }

    [SkippableFact]
    public async Task An_appliance_brings_its_disks_and_leads_to_no_other_file()
    {
        await using VmBench bench = await StartWithDisksAsync();
        string data = bench.PathOf("data.vmdk"), other = bench.PathOf("data.raw");
        KernelLab.Run("qemu-img", $"convert -O vmdk -o subformat=streamOptimized {bench.PathOf("boot.raw")} {bench.PathOf("boot.vmdk")}");
        await File.WriteAllTextAsync(bench.PathOf("db.ovf"), Descriptions.Ovf);
        await File.WriteAllTextAsync(bench.PathOf("domain.ovf"), Descriptions.Libvirt);

        await RefusesAsync(bench, "domain.ovf", "does not have the format");
        File.CreateSymbolicLink(data, other);
        await RefusesAsync(bench, "db.ovf", "lacks the file data.vmdk");
        File.Delete(data);
        foreach (string form in (string[])[$"qcow2 -F raw -b {other}", $"qcow2 -o data_file={bench.PathOf("outside")}", "vmdk -o subformat=monolithicFlat"])
        {
            KernelLab.Run("qemu-img", $"create -f {form} {data} 2M");
            await RefusesAsync(bench, "db.ovf", "needs other files");
        }

        KernelLab.Run("qemu-img", $"convert -O vmdk -o subformat=streamOptimized {other} {data}");
        await File.WriteAllTextAsync(bench.PathOf("db.mf"), "SHA1 (data.vmdk) = 00\n");
        await RefusesAsync(bench, "db.ovf", "data.vmdk is damaged");
        string digest = Convert.ToHexStringLower(SHA256.HashData(await File.ReadAllBytesAsync(data)));
        await File.WriteAllTextAsync(bench.PathOf("db.mf"), $"SHA256(data.vmdk)= {digest}\r\n");
        KernelLab.Run("tar", $"--remove-files -cf {bench.PathOf("db.ova")} -C {bench.PathOf("")} db.ovf db.mf boot.vmdk data.vmdk");

        await ImportsAsync(bench, "db.ova");
        await bench.RunAsync("start vm db");
        await bench.IsAsync("db", "Running");
    }

    private static async Task<VmBench> StartWithDisksAsync()
    {
        VmBench bench = await VmBench.StartAsync();
        await File.WriteAllBytesAsync(bench.PathOf("boot.raw"), Boot);
        await File.WriteAllBytesAsync(bench.PathOf("data.raw"), Data);
        return bench;
    }

    private static string Import(VmBench bench, string file) => $"import vm {bench.PathOf(file)} --network br0={VmBench.Network} --ip 10.213.77.40";

    private static async Task RefusesAsync(VmBench bench, string file, string cause)
    {
        KctlResult result = await bench.TryAsync(Import(bench, file));

        Assert.True(result.ExitCode == 2 && result.Stderr.Contains(cause, StringComparison.Ordinal), result.Stderr);
        Assert.False(Directory.Exists(bench.Directories.Of("db").Directory));
        Assert.Empty(await bench.DisksAsync(vm: null));
    }

    private static async Task ImportsAsync(VmBench bench, string file)
    {
        Assert.Equal(["set network private --dhcp"], AddressWarningTests.Advice(await bench.RunAsync(Import(bench, file))));

        VmDetail vm = await bench.DescribeAsync("db");
        Assert.Equal(("Stopped", Descriptions.Uuid, "10.213.77.40"), (vm.Summary.State, vm.Uuid, vm.Summary.Address));
        Assert.Equal(Descriptions.Mac, vm.Spec!.Nics!.Value[0].MacAddress);
        Assert.Equal([SHA256.HashData(Boot), SHA256.HashData(Data)], (await bench.DisksAsync("db")).Select(d => SHA256.HashData(File.ReadAllBytes(d.Path))));
    }
}
