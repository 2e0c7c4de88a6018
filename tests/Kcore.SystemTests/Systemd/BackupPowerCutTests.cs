using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>A power cut during a backup, of the host with the VM or of the one with the backups, leaves only complete backups.</summary>
public sealed class BackupPowerCutTests
{
    private const string Vm = "db-01";
    private const string Folder = "/srv/backup";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);

    [Fact]
    public Task Earlier_backups_stay_usable_and_the_next_one_succeeds() => CutAsync(0);

    [Trait("Category", "slow")]
    [Fact]
    public Task Earlier_backups_stay_usable_after_a_series_of_power_cuts() => CutAsync(0, 7800, 8300);

    /// <param name="moments">For how many milliseconds a backup writes its file before the power fails. It needs about 8 s.</param>
    private static async Task CutAsync(params int[] moments)
    {
        Skip.For(SystemdLan.WhyNot());
        RequiresVms.Hypervisor();
        await using SystemdLan lan = await SystemdLan.BootAsync(2, losesUnflushed: true);
        SystemdHost runs = lan.Hosts[0], stores = lan.Hosts[1];
        string key = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n";
        await Task.WhenAll(lan.Hosts.Select(async host =>
        {
            await HypervisorFiles.InstallAsync(host);
            await InstalledCluster.InstallAsync(host, PackageFile.Find(), key);
        }));
        await JoinedAsync(stores);
        await File.AppendAllBytesAsync(BootSector.WriteImage(runs.PathOf("/root/sector.raw")), RandomNumberGenerator.GetBytes(32 << 20));
        await runs.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        (await runs.TryAsync(["kctl", .. TestVm.CreateWords(Vm, "private", "/root/sector.raw")], _timeout)).OrThrow();
        await stores.RunAsync("mkdir", Folder);

        // The files of the test are no part of what it examines.
        await Task.WhenAll(lan.Hosts.Select(h => h.RunAsync("sync")));
        await BackUpAsync(stores);
        foreach (SystemdHost dark in lan.Hosts)
        {
            foreach (int moment in moments)
            {
                await ChangeDiskAsync(runs);
                Task<CommandResult> backup = TryBackUpAsync(stores, "--limit", "4M");
                await Until.SeenAsync(_timeout, "the backup writes its file", async () =>
                    Directory.GetFiles(stores.PathOf($"{Folder}/{Vm}"), "*.part").Length > 0 ? null : backup.IsCompleted ? $"{await backup}" : "not yet");
                await Task.Delay(moment);
                await dark.PowerOffAsync();
                await backup;
                await dark.PowerOnAsync(_timeout);
                await JoinedAsync(stores);
                await CheckAsync(stores);
                await BackUpAsync(stores);
                await CheckAsync(stores);
            }
        }

        (await stores.TryAsync(["kctl", "restore", "vm", Vm, "--from", Folder, "--as", "copy"], _timeout)).OrThrow();
        (await stores.TryAsync(["kctl", "wait", "vm", "copy", "--for", "running", "--timeout", "2m"], _timeout)).OrThrow();
    }

    /// <summary>Gives the next backup 32 MiB to write.</summary>
    private static async Task ChangeDiskAsync(SystemdHost host)
    {
        await host.RunAsync("kctl", "stop", "vm", Vm, "--force");
        string disk = JsonSerializer.Deserialize(await host.RunAsync("kctl", "get", "disks", "-o", "json"), ApiJson.Default.DiskReport)!.Disks.Single().Path;
        await host.RunAsync("dd", "if=/dev/urandom", $"of={disk}", "bs=1M", "seek=1", "count=32", "conv=notrunc,fsync");
        (await host.TryAsync(["kctl", "start", "vm", Vm], _timeout)).OrThrow();
    }

    private static Task<CommandResult> TryBackUpAsync(SystemdHost host, params string[] options) =>
        host.TryAsync(["kctl", "backup", "vm", Vm, "--to", Folder, "--new", .. options], _timeout);

    /// <summary>Makes a backup as soon as the VM is there again.</summary>
    private static Task BackUpAsync(SystemdHost host) => Until.SeenAsync(_timeout, "a backup succeeds", async () => (await TryBackUpAsync(host)) is { ExitCode: not 0 } failed ? failed.ToString() : null);

    /// <summary>Checks each disk with a manifest, which is what a restore uses, and that there is at least one.</summary>
    private static async Task CheckAsync(SystemdHost host)
    {
        string count = await host.RunAsync(
            "sh", "-euc", $"cd {Folder}/{Vm}; n=0; for disk in *.qcow2; do [ ! -s \"${{disk%.qcow2}}.yaml\" ] || {{ qemu-img check -q \"$disk\"; n=$((n + 1)); }}; done; echo $n");
        Assert.InRange(int.Parse(count, CultureInfo.InvariantCulture), 1, int.MaxValue);
    }

    private static Task JoinedAsync(SystemdHost host) => Until.SeenAsync(_timeout, "both hosts are one cluster", async () =>
        (await host.TryAsync("kctl", "status", "-o", "json")) is var status && status.Stdout.Length > 0
            && JsonSerializer.Deserialize(status.Stdout, ApiJson.Default.StatusReport)!.Members.Count(m => m.Status == "alive") == 2 ? null : status.ToString());
}
