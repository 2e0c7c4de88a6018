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

    /// <summary>Takes the place of qemu-nbd. If /run/hold exists, it holds the backup whose new file has just been created.</summary>
    private const string Holder = """
        #!/bin/sh
        case $* in *--read-only*) exec /usr/bin/qemu-nbd.real "$@" ;; esac
        mv /run/hold /run/held 2> /dev/null
        while [ -e /run/held ]; do sleep 0.02; done
        exec /usr/bin/qemu-nbd.real "$@"
        """;

    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(3);

    [SkippableFact]
    public Task Earlier_backups_stay_usable_and_the_next_one_succeeds() => CutAsync(0);

    [Trait("Category", "slow")]
    [SkippableFact]
    public Task Earlier_backups_stay_usable_after_a_series_of_power_cuts() => CutAsync(0, 300, 900);

    /// <param name="moments">For how many milliseconds a backup continues after it was held. With 0, it is still held when the power fails.</param>
    private static async Task CutAsync(params int[] moments)
    {
        Skip.If(SystemdLan.WhyNot() is not null, SystemdLan.WhyNot());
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
        await stores.RunAsync("mv", "/usr/bin/qemu-nbd", "/usr/bin/qemu-nbd.real");
        await File.WriteAllTextAsync(stores.PathOf("/usr/bin/qemu-nbd"), Holder);
        await stores.RunAsync("chmod", "+x", "/usr/bin/qemu-nbd");
        await runs.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        (await runs.TryAsync(["kctl", .. TestVm.CreateWords(Vm, "private", "/root/sector.raw")], _patience)).OrThrow();
        await stores.RunAsync("mkdir", Folder);

        // The files of the test are no part of what it examines.
        await Task.WhenAll(lan.Hosts.Select(h => h.RunAsync("sync")));
        await BackUpAsync(stores);
        foreach (SystemdHost dark in lan.Hosts)
        {
            foreach (int moment in moments)
            {
                await stores.RunAsync("touch", "/run/hold");
                Task<CommandResult> backup = TryBackUpAsync(stores);
                await Until.SeenAsync(_patience, "the backup is held", () => Task.FromResult(File.Exists(stores.PathOf("/run/held")) ? null : "not yet"));
                if (moment > 0)
                {
                    File.Delete(stores.PathOf("/run/held"));
                    await Task.Delay(moment);
                }

                await dark.PowerOffAsync();
                if (dark != stores)
                {
                    File.Delete(stores.PathOf("/run/held"));
                }

                await backup;
                await dark.PowerOnAsync(_patience);
                await JoinedAsync(stores);
                await CheckAsync(stores);
                await BackUpAsync(stores);
                await CheckAsync(stores);
            }
        }

        (await stores.TryAsync(["kctl", "restore", "vm", Vm, "--from", Folder, "--as", "copy"], _patience)).OrThrow();
        (await stores.TryAsync(["kctl", "wait", "vm", "copy", "--for", "running", "--timeout", "2m"], _patience)).OrThrow();
    }

    private static Task<CommandResult> TryBackUpAsync(SystemdHost host) => host.TryAsync(["kctl", "backup", "vm", Vm, "--to", Folder, "--new"], _patience);

    /// <summary>Makes a backup as soon as the VM is there again.</summary>
    private static Task BackUpAsync(SystemdHost host) => Until.SeenAsync(_patience, "a backup succeeds", async () => (await TryBackUpAsync(host)) is { ExitCode: not 0 } failed ? failed.ToString() : null);

    /// <summary>Checks each disk with a manifest, which is what a restore uses, and that there is at least one.</summary>
    private static async Task CheckAsync(SystemdHost host)
    {
        string count = await host.RunAsync(
            "sh", "-euc", $"cd {Folder}/{Vm}; n=0; for disk in *.qcow2; do [ ! -s \"${{disk%.qcow2}}.yaml\" ] || {{ qemu-img check -q \"$disk\"; n=$((n + 1)); }}; done; echo $n");
        Assert.InRange(int.Parse(count, CultureInfo.InvariantCulture), 1, int.MaxValue);
    }

    private static Task JoinedAsync(SystemdHost host) => Until.SeenAsync(_patience, "both hosts are one cluster", async () =>
        (await host.TryAsync("kctl", "status", "-o", "json")) is var status && status.Stdout.Length > 0
            && JsonSerializer.Deserialize(status.Stdout, ApiJson.Default.StatusReport)!.Members.Count(m => m.Status == "alive") == 2 ? null : status.ToString());
}
