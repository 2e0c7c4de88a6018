using Kcore.Contracts;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands for a VM that has brought its hardware along.</summary>
[Trait("Category", "long")]
public sealed class HardwareCommandTests
{
    private const string Uuid = "7b10d7af-b932-4c66-b2c3-3996152ec465", Generation = "54d1c06c-8f5b-440f-b5b2-6eab1380e13d";

    private const string Manifest = $$"""
        kind: VM
        metadata: {name: db}
        spec:
          cpu: 1
          memoryBytes: 160M
          storageSizeBytes: 16M
          firmware: bios
          disks: [{image: IMAGE}, {name: data, sizeBytes: 8M}, {name: old, sizeBytes: 8M}]
          nics: [{network: private, model: vmxnet3, pciAddress: 12.0}]
          hardware:
            machine: pc-i440fx-6.9
            uuid: {{Uuid}}
            generationId: {{Generation}}
            clock: localtime
            smbios: {manufacturer: "Example, Inc."}
            bridges: [{model: pci-bridge, pciAddress: 1F}, {model: pci-bridge, pciAddress: 1e.0}]
            disks:
              - {name: disk0, controller: virtio-scsi, pciAddress: 05.0, deviceId: drive-scsi0}
              - {name: data, controller: virtio-scsi, pciAddress: 5, unit: 1, wwn: 0xf000c50015ea71ad}
              - {name: old, controller: ide}
        """;

    [Fact]
    public async Task The_hardware_stays_in_manifests_restores_and_copies()
    {
        await using VmBench bench = await VmBench.StartAsync();
        Has("has the machine type pc-i440fx-6.2", (await ApplyAsync(bench, Manifest)).OrThrow().Stderr);
        VmDetail first = await bench.DescribeAsync("db");
        Assert.Equal(("Running", Uuid, Generation), (first.Summary.State, first.Uuid, first.GenerationId));
        HasHardware(bench);
        Has("disk disk0: virtio-scsi at 05.0, id drive-scsi0", (await bench.RunAsync("describe vm db")).Stdout);

        await bench.RestartAsync();
        Has("unchanged", (await ApplyAsync(bench, Manifest)).Stdout);
        Has("unchanged", (await ApplyAsync(bench, (await bench.RunAsync("get vm db -o yaml")).Stdout)).Stdout);
        Has("cannot change: hardware", (await ApplyAsync(bench, With("localtime", "utc"))).Stderr);
        Has("cannot change: nics", (await ApplyAsync(bench, With("12.0", "13.0"))).Stderr);
        Has("must be stopped", (await ApplyAsync(bench, With("unit: 1", "unit: 2"))).Stderr);
        Has("must be stopped", (await ApplyAsync(bench, With("vmxnet3", "e1000"))).Stderr);
        Has("no cloud-init seed", (await ApplyAsync(bench, With("cpu: 1", "passwordHash: '!'"))).Stderr);

        await bench.RunAsync($"backup vm db --new --to {Directory.CreateDirectory(bench.PathOf("backups")).FullName}");
        await bench.RunAsync("delete vm db --force");
        await bench.RunAsync($"restore vm db --from {bench.PathOf("backups")}");
        HasHardware(bench);
        VmDetail restored = await bench.DescribeAsync("db");
        Assert.Equal(Uuid, restored.Uuid);
        Assert.NotEqual(Generation, restored.GenerationId);

        await bench.RunAsync("snapshot vm db --name before");
        await bench.RunAsync("stop vm db --force");
        await bench.RunAsync("create vm twin --from db/before --network private");
        HasHardware(bench);
        Assert.NotEqual(Uuid, (await bench.DescribeAsync("twin")).Uuid);

        Has("no machine type", (await bench.TryAsync("set vm db --machine pc-q35-7.2")).Stderr);
        Has("updated", (await bench.RunAsync("set vm db --machine newest")).Stdout);
        Has("pc-i440fx-", (await bench.DescribeAsync("db")).Spec!.Hardware!.Machine!);
    }

    [Fact]
    public async Task Devices_change_while_the_VM_runs_if_their_controller_allows_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create network lan --type vxlan --gateway-ip 10.213.78.1 --wait");
        (await ApplyAsync(bench, With("cpu: 1", "os: windows"))).OrThrow();
        await bench.RunAsync("attach nic --vm db --network lan");
        await bench.RunAsync("attach disk db --name more --size 8M");
        await bench.RunAsync("detach disk db data");
        await bench.RunAsync($"attach disk db --name data --from {Assert.Single(await bench.DisksAsync(null)).Name}");
        await bench.RunAsync("set disk db data --size 12M");
        File.Copy(bench.Directories.Of("db").Seed, bench.PathOf("any.iso"));
        Assert.DoesNotContain("does not see", (await bench.RunAsync($"set vm db --iso {bench.PathOf("any.iso")}")).Stderr, StringComparison.Ordinal);
        VmDetail running = await bench.DescribeAsync("db");
        Assert.All(running.Nics.Select(n => n.Reason).Concat(running.Disks.Select(d => d.Reason)), Assert.Null);

        await bench.RunAsync("stop vm db --force");
        await bench.RunAsync("detach disk db old");
        await bench.RunAsync("start vm db");

        await bench.RunAsync("attach disk db --name old --size 8M");

        Assert.Equal(["data Attached", "disk0 Attached", "more Attached", "old Waiting"], (await bench.DisksAsync("db")).Select(d => $"{d.Name} {d.State}"));
        Has("id=cd0,drive=iso0", CommandLine(bench));
        Has("e1000e,bus=kcore", CommandLine(bench));
        Assert.DoesNotContain("-tpmdev", CommandLine(bench), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_older_guest_gets_the_small_firmware_and_its_version_of_the_TPM()
    {
        Assert.SkipUnless(File.Exists("/usr/share/OVMF/OVMF_VARS.fd") && File.Exists("/usr/bin/swtpm"), "needs swtpm and the 2 MB build of OVMF");
        await using VmBench bench = await VmBench.StartAsync();
        (await ApplyAsync(bench, With("firmware: bios", "firmware: uefi") + "\n    uefiLayout: 2m\n    tpm: tis\n    tpmVersion: 1.2")).OrThrow();
        await bench.IsAsync("db", "Running");
        Has("tpm-tis", CommandLine(bench));
        Has("OVMF_CODE.fd", CommandLine(bench));
        Assert.Equal(131072, new FileInfo(bench.Directories.Of("db").FirmwareVariables).Length);
    }

    [Fact]
    public async Task A_stopped_VM_changes_its_controller_boot_disk_NIC_model_and_TPM()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/swtpm"), "needs swtpm");
        await using VmBench bench = await VmBench.StartAsync();
        (await ApplyAsync(bench, Manifest + "\n    tpm: tis")).OrThrow();
        Has("kctl stop vm db", (await bench.TryAsync("set vm db --controller ahci")).Stderr);
        await bench.RunAsync("stop vm db --force");
        byte[] state = await File.ReadAllBytesAsync(bench.Directories.Of("db").Tpm);

        Has("db.1.tpm", (await bench.RunAsync("set vm db --boot-disk old --controller mptsas --nic-model e1000 --link down --tpm new")).Stderr);
        await bench.RunAsync("set vm db --controller sata --for-disk disk0 --tpm crb");
        await bench.RunAsync("start vm db");

        string line = CommandLine(bench);
        string[] parts = ["mptsas1068", "wwn=", "id=disk-old,bootindex=10", "id=disk0,bootindex=20", "id=disk-data,bootindex=21", "e1000,", "tpm-crb", " -S"];
        Assert.All(parts, part => Has(part, line));
        Assert.Equal("Running", (await bench.DescribeAsync("db")).Summary.State);
        Assert.Equal(state, await File.ReadAllBytesAsync(Path.Combine(bench.Directories.Kept, "db.1.tpm")));
        Assert.NotEqual(state, await File.ReadAllBytesAsync(bench.Directories.Of("db").Tpm));
        Has("unchanged", (await ApplyAsync(bench, (await bench.RunAsync("get vm db -o yaml")).Stdout)).Stdout);

        await bench.RunAsync("stop vm db --force");
        (await ApplyAsync(bench, Manifest)).OrThrow();
        await bench.RunAsync("start vm db");
        HasHardware(bench);
        Assert.DoesNotContain("-tpmdev", CommandLine(bench), StringComparison.Ordinal);
        Assert.True(File.Exists(bench.Directories.Of("db").Tpm));
    }

    [Fact]
    public async Task Variables_of_the_small_firmware_are_converted_before_a_start_with_the_large_one()
    {
        const string Small = "/usr/share/OVMF/OVMF_VARS.ms.fd";
        Assert.SkipUnless(File.Exists(Small) && File.Exists("/usr/share/OVMF/OVMF_VARS_4M.fd"), "needs both builds of OVMF");
        await using VmBench bench = await VmBench.StartAsync();
        (await ApplyAsync(bench, With("firmware: bios", "firmware: uefi\n  desiredState: stopped"))).OrThrow();
        Has("has no driver for pvscsi", (await bench.TryAsync("set vm db --controller pvscsi")).Stderr);

        // A running daemon may still be preparing the first start, and would replace a missing or half-written file.
        await bench.RestartAsync(() => File.Copy(Small, bench.Directories.Of("db").FirmwareVariables, overwrite: true));

        await bench.RunAsync("start vm db");

        byte[] variables = await File.ReadAllBytesAsync(bench.Directories.Of("db").FirmwareVariables);
        Assert.Equal(540672, variables.Length);
        Assert.True(variables.AsSpan().IndexOf("Microsoft Corporation"u8) > 0, "the keys are lost");
    }

    [Fact]
    public async Task Impossible_hardware_is_refused_with_its_cause()
    {
        await using VmBench bench = await VmBench.StartAsync();
        (string Old, string New, string Cause)[] cases =
        [
            ("12.0", "05.0", "shares its address"), ("12.0", "01.0", "slot of the chipset"), ("12.0", "20.0", "must be like 12.0"),
            ("12.0", "1d/01", "needs a bridge at 1d.0"), ("12.0", "1e/00", "has no slot 00"), ("12.0", "12.1", "as function 0"),
            ("unit: 1", "unit: 0", "same place to data and disk0"), ("ide}", "ide, target: 2}", "0 to 1 on ide"), ("ide}", "lsi}", "pciAddress is required"),
            ("ide}", "nvme}", "not 'nvme'"), ("disk0", "other", "the boot disk"), ("drive-scsi0", "'a,drive=b'", "no comma"),
            ("pc-i440fx-6.9", "q35", "ide needs the machine i440fx"), ("pc-i440fx-6.9", "pc,smm=on", "hardware.machine must be"),
            ("pci-bridge", "pcie-root-port", "must be pci-bridge"), ("firmware: bios", "firmware: secure-boot", "needs the machine q35"),
            ("cpu: 1", "userData: '#!/bin/sh'", "no cloud-init seed"), ("clock:", "args:", "no field spec.hardware.args"), (Uuid, "1", "must be a UUID"),
        ];
        foreach ((string old, string changed, string cause) in cases)
        {
            Has(cause, (await ApplyAsync(bench, With(old, changed))).Stderr);
        }

        Has("no VMs", (await bench.RunAsync("get vms")).Stdout);
    }

    private static string With(string old, string changed) => Manifest.Replace(old, changed, StringComparison.Ordinal);

    private static void Has(string part, string text) => Assert.True(text.Contains(part, StringComparison.Ordinal), $"'{part}' is missing in: {text}");

    private static string CommandLine(VmBench bench) => File.ReadAllText($"/proc/{Assert.Single(bench.Processes())}/cmdline").Replace('\0', ' ');

    private static void HasHardware(VmBench bench)
    {
        string line = CommandLine(bench);
        string[] parts =
            ["-M pc-i440fx-6.2", "Example,, Inc.", "base=localtime", "vmxnet3,bus=pci.0,addr=12.0", "lun=0,device_id=drive-scsi0", "lun=1,wwn=", "ide-hd"];
        Assert.All(parts, part => Has(part, line));
        Assert.DoesNotMatch("nocloud|drive=seed", line);
    }

    private static async Task<KctlResult> ApplyAsync(VmBench bench, string manifest)
    {
        await File.WriteAllTextAsync(bench.PathOf("db.yaml"), manifest.Replace("IMAGE", bench.Image, StringComparison.Ordinal));
        return await bench.TryAsync($"apply -f {bench.PathOf("db.yaml")}");
    }
}
