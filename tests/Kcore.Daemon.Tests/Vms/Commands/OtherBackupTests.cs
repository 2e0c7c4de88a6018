using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A restore that cannot use its backup leads to the next best one.</summary>
public sealed class OtherBackupTests
{
    [Trait("Category", "long")]
    [Fact]
    public async Task A_damaged_backup_and_a_lost_directory_lead_to_another_schedule_with_the_same_flags()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        await bench.CreateAsync("db", "--stopped");
        foreach (string name in (string[])["nas", "usb"])
        {
            await bench.RunAsync($"create schedule {name} --to {Directory.CreateDirectory(bench.PathOf(name)).FullName} --new");
            await bench.WriteAsync("db", name);
            await bench.RunAsync($"backup vm db --schedule {name} --wait");
        }

        const string Flags = "--as copy --limit 102400K --stopped";
        string next = $"restore vm db --schedule nas --backup {client.ListBackups("nas", "db").Value[^1].Name} {Flags}";
        Array.ForEach(Directory.GetFiles(bench.PathOf("usb/db"), "*.sums"), File.Delete);
        KctlResult damaged = await bench.TryAsync($"restore vm db --schedule usb {Flags}");
        Directory.Move(bench.PathOf("usb"), bench.PathOf("unplugged"));
        KctlResult lost = await bench.TryAsync($"restore vm db --from {bench.PathOf("usb")} {Flags}");

        Assert.All([damaged, lost], refusal => Assert.Contains(next, refusal.Stderr, StringComparison.Ordinal));
        Assert.Contains("restoring VM 'db' from its backup of 20", (await bench.RunAsync(next)).Stdout, StringComparison.Ordinal);
        Assert.Equal(["disk0 nas"], await bench.TextsAsync("copy"));

        // A change of the schedule lets its nodes look again.
        BackupSummary Usb() => client.ListSchedules().Value.Single(schedule => schedule.Name == "usb");
        client.CreateSchedule(Usb().Spec with { KeepLast = 9 }, update: true);
        await Until.SeenAsync("the backup is unreachable", () => Task.FromResult(
            Usb().Vms.Single(vm => vm.Vm == "db") is var db && db is { Latest: null, Unreachable: not null } ? null : $"{db}"));
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task An_unreadable_folder_fails_only_the_restore_of_its_own_VM()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string share = bench.PathOf("share"), broken = $"{Directory.CreateDirectory($"{share}/broken").FullName}/20260301T000000Z";
        await bench.CreateAsync("db", "--stopped");
        await bench.WriteAsync("db", "saved");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync("delete vm db");
        await File.WriteAllTextAsync($"{broken}.qcow2", "");
        File.CreateSymbolicLink($"{broken}.yaml", bench.PathOf("nowhere"));

        KctlResult result = await bench.TryAsync($"restore vm --all --from {share}");

        Assert.Contains($"{broken}.yaml", result.Stderr, StringComparison.Ordinal);
        Assert.Equal(["disk0 saved"], await bench.TextsAsync("db"));
    }
}
