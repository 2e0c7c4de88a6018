using System.Diagnostics;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.TestKit.Imports;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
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

    [Trait("Category", "long")]
    [Fact]
    public async Task A_backup_of_Proxmox_brings_mixed_disks_variables_and_TPM_and_a_truncated_one_leaves_nothing()
    {
        await using VmBench bench = await VmBench.StartAsync();
        Assert.SkipUnless(File.Exists(Variables) && File.Exists("/usr/bin/swtpm"), "needs OVMF and swtpm");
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

    [Fact]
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

    [Theory]
    [InlineData("vdi")]
    [InlineData("vpc")]
    public async Task A_disk_without_its_end_is_refused_although_its_check_passes(string format)
    {
        await using VmBench bench = await StartWithDisksAsync();
        string file = bench.PathOf("boot.qcow2");
        KernelLab.Run("qemu-img", $"convert -O {format} {bench.PathOf("boot.raw")} {file}");
        string domain = Descriptions.Libvirt.Replace("'qcow2'", $"'{format}'", StringComparison.Ordinal);
        await File.WriteAllTextAsync(bench.PathOf("db.xml"), domain);
        byte[] whole = await File.ReadAllBytesAsync(file);

        await File.WriteAllBytesAsync(file, whole[..(whole.Length / 2)]);
        await RefusesAsync(bench, "db.xml", "damaged");
        await File.WriteAllBytesAsync(file, whole);
        await bench.RunAsync(Import(bench, "db.xml"));
    }

    [Fact]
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

    [Fact]
    public async Task A_compressed_appliance_with_a_compressed_disk_can_be_imported_twice_and_the_dry_run_knows_its_MAC()
    {
        await using VmBench bench = await StartWithDisksAsync();
        KernelLab.Run("qemu-img", $"convert -O vmdk -o subformat=streamOptimized {bench.PathOf("boot.raw")} {bench.PathOf("boot.vmdk")}");
        KernelLab.Run("gzip", bench.PathOf("data.raw"));
        await File.WriteAllTextAsync(
            bench.PathOf("db.ovf"), Descriptions.Ovf.Replace("'data.vmdk'", "'data.raw.gz' o:compression='gzip'", StringComparison.Ordinal));
        KernelLab.Run("tar", $"--remove-files -czf {bench.PathOf("db.ova.gz")} -C {bench.PathOf("")} db.ovf data.raw.gz boot.vmdk");
        await File.WriteAllBytesAsync(bench.PathOf("cut.ova.gz"), (await File.ReadAllBytesAsync(bench.PathOf("db.ova.gz")))[..^9]);

        await RefusesAsync(bench, "cut.ova.gz", "damaged or incomplete");
        await ImportsAsync(bench, "db.ova.gz");

        string again = $"import vm {bench.PathOf("db.ova.gz")} --network {VmBench.Network} --as other";
        Assert.Contains(Descriptions.Mac, (await bench.TryAsync($"{again} --dry-run")).Stderr, StringComparison.Ordinal);
        KctlResult second = await bench.RunAsync($"{again} --mac new");
        Assert.Contains("minor settings: 1,", second.Stdout, StringComparison.Ordinal);
        Assert.EndsWith("kctl set vm other --allow-spoofing\n", second.Stdout, StringComparison.Ordinal);
        Assert.NotEqual((await bench.DescribeAsync("db")).Uuid, (await bench.DescribeAsync("other")).Uuid, StringComparer.Ordinal);
    }

    [Fact]
    public async Task A_file_is_shown_with_its_path_and_an_uncertain_one_is_refused()
    {
        await using VmBench bench = await StartWithDisksAsync();
        string other = Path.Join(Directory.CreateDirectory(bench.PathOf("images")).FullName, "boot.raw"), copy = bench.PathOf("boot.raw");
        await File.WriteAllBytesAsync(other, Data);
        const string Rest = "name: db\nnet0: virtio,bridge=br0\nnet1: virtio,bridge=br0\nusb0: host=ffff:fffe\n";
        await File.WriteAllTextAsync(bench.PathOf("both.conf"), $"{Rest}virtio0: {other}");
        await File.WriteAllTextAsync(bench.PathOf("device.conf"), $"{Rest}virtio0: /dev/sdzz");

        await RefusesAsync(bench, "both.conf", $"virtio0 could be {other} or {copy}");
        await RefusesAsync(bench, "device.conf", "may be another disk on this host");
        KctlResult chosen = await bench.RunAsync($"{Import(bench, "both.conf")} --file virtio0={copy}");

        Assert.Contains($", from {copy}", chosen.Stdout, StringComparison.Ordinal);
        Assert.Contains("kctl attach device db ffff:fffe", chosen.Stdout, StringComparison.Ordinal);
        Assert.Equal(2, (await bench.DescribeAsync("db")).Spec!.Nics!.Value.Length);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_TPM_state_of_a_newer_version_is_refused_by_the_dry_run_and_in_a_pipe()
    {
        await using VmBench bench = await VmBench.StartAsync();
        Assert.SkipUnless(File.Exists("/usr/bin/swtpm"), "needs swtpm");
        byte[] tpm = FirmwareState.TpmVolumeOf([2, 1, 0, 10, 0, 0, 0, 0, 0, 18, 0, 9, 0xAB, 0x36, 0x47, 0x23, 0, 9]);
        byte[] archive = VmaWriter.Of(
            $"{Descriptions.Proxmox}tpmstate0: a:c,version=v2.0", seed: 1, ("drive-scsi1", Boot), ("drive-tpmstate0-backup", [.. tpm, .. new byte[8192]]));
        await File.WriteAllBytesAsync(bench.PathOf("db.vma"), archive);
        KernelLab.Run("mkfifo", bench.PathOf("pipe"));

        Assert.Contains("TPM", (await bench.TryAsync($"{Import(bench, "db.vma")} --dry-run")).Stderr, StringComparison.Ordinal);
        using Process writer = Command.Start("cp", [bench.PathOf("db.vma"), bench.PathOf("pipe")]);
        KctlResult piped = await bench.TryAsync(Import(bench, "pipe"));
        writer.Kill();

        Assert.Contains("TPM", piped.Stderr, StringComparison.Ordinal);
        Assert.Empty(await bench.DisksAsync(vm: null));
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
        Assert.Equal(("Stopped", "10.213.77.40"), (vm.Summary.State, vm.Summary.Address));
        Assert.Equal(!file.Contains(".ova", StringComparison.Ordinal), vm.Uuid == Descriptions.Uuid);
        Assert.Equal(Descriptions.Mac, vm.Spec!.Nics!.Value[0].MacAddress);
        Assert.Equal([SHA256.HashData(Boot), SHA256.HashData(Data)], (await bench.DisksAsync("db")).Select(d => SHA256.HashData(File.ReadAllBytes(d.Path))));
    }
}
