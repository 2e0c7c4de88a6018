using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A new VM from a kept disk finds the boot entries of the old one.</summary>
public sealed class KeptDiskCommandTests
{
    [SkippableFact]
    public async Task A_VM_from_a_kept_disk_gets_its_UEFI_variables_unless_they_would_switch_Secure_Boot_off()
    {
        Skip.IfNot(File.Exists("/usr/share/OVMF/OVMF_VARS_4M.ms.fd"), "needs the package ovmf (./dev setup installs it)");
        await using VmBench bench = await VmBench.StartAsync();
        string plain = await KeepAsync("plain", "uefi"), secure = await KeepAsync("secure", "secure-boot");

        Assert.True(await InheritsAsync("a", plain, "uefi"));
        Assert.True(await InheritsAsync("b", secure, "secure-boot"));
        Assert.False(await InheritsAsync("c", plain, "secure-boot"));

        await bench.RunAsync($"delete disk {Path.GetFileNameWithoutExtension(plain)}");
        Assert.Equal([Path.ChangeExtension(secure, ".fd"), secure], Directory.GetFiles(bench.Directories.Kept).Order(StringComparer.Ordinal));

        async Task<string> CreateAsync(string vm, string image, string firmware)
        {
            await bench.RunAsync($"create vm {vm} --network {VmBench.Network} --image {image} --firmware {firmware} --disk 16M --memory 256M --stopped");
            string variables = bench.Directories.Of(vm).FirmwareVariables;
            await Until.SeenAsync($"{vm} has variables", () => Task.FromResult(File.Exists(variables) ? null : "not yet"));
            return variables;
        }

        async Task<string> KeepAsync(string vm, string firmware)
        {
            await File.AppendAllTextAsync(await CreateAsync(vm, bench.Image, firmware), "boot entry");
            return (await bench.RunAsync($"delete vm {vm} --keep-disk -o json")).Read(ApiJson.Default.VmReceipt).KeptDisk!;
        }

        async Task<bool> InheritsAsync(string vm, string disk, string firmware) =>
            (await File.ReadAllBytesAsync(await CreateAsync(vm, disk, firmware))).AsSpan().EndsWith("boot entry"u8);
    }
}
