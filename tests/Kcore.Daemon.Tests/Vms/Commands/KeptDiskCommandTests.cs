using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>What a kept disk brings to its next VM.</summary>
public sealed class KeptDiskCommandTests
{
    [Fact]
    public async Task A_data_disk_keeps_its_name_and_its_omission_unless_the_command_or_a_warning_names_others()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        await bench.CreateAsync("heir", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name films --backup=false");
        await bench.RunAsync("delete vm db");

        Assert.Contains("left out of backups", (await bench.RunAsync("attach disk heir --from db-films")).Stdout, StringComparison.Ordinal);
        Assert.Equal(["disk0 ", "films False"], await SettingsAsync());

        await bench.RunAsync("detach disk heir films");
        await bench.RunAsync("attach disk heir --size 8M --name films");
        string warning = (await bench.RunAsync("attach disk heir --from heir-films")).Stderr;
        Assert.Contains("called 'disk1' now, because the VM has another disk 'films'", warning, StringComparison.Ordinal);
        Assert.Equal(["disk0 ", "disk1 False", "films "], await SettingsAsync());

        await bench.RunAsync("detach disk heir disk1");
        await bench.RunAsync("attach disk heir --from heir-disk1 --name old --backup");
        Assert.Equal(["disk0 ", "films ", "old "], await SettingsAsync());
        Assert.Empty(Directory.GetFiles(bench.Directories.Kept));

        async Task<string[]> SettingsAsync() => [.. (await bench.DisksAsync("heir")).Select(disk => $"{disk.Name} {disk.Backup}")];
    }

    [Fact]
    public async Task A_warning_says_that_a_restored_disk_becomes_writable()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"backup vm db --to {share} --new");
        Assert.DoesNotContain("can write", (await bench.RunAsync($"restore disk db --from {share}")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("detach disk db restored");

        Assert.Contains("was read-only", (await bench.RunAsync("attach disk db --from db-restored")).Stderr, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_VM_from_a_kept_disk_gets_its_UEFI_variables_unless_they_would_switch_Secure_Boot_off()
    {
        Assert.SkipUnless(File.Exists("/usr/share/OVMF/OVMF_VARS_4M.ms.fd"), "needs the package ovmf (./dev setup installs it)");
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
