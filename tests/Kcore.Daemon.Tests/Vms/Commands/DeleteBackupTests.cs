using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Schedules;
using Kcore.TestKit;
using Kcore.Transfers.Store;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The command <c>kctl backup delete --schedule</c>, with the real worker.</summary>
[Trait("Category", "long")]
public sealed class DeleteBackupTests
{
    [Fact]
    public async Task A_schedule_shows_what_is_left_and_only_a_deleted_VM_loses_all_backups()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync($"create schedule nightly --to {share}");
        await bench.RunAsync("backup vm db --schedule nightly --wait");

        await bench.RunAsync($"backup delete db --schedule nightly --backup {client.ListBackups("nightly", "db").Value[^1].Name}");
        await ShowsAsync(client, vms => vms is [{ State: "Ready", Backups: 1, Unreachable: null }]);

        await bench.RunAsync("rename vm db shop");
        string refusal = (await bench.TryAsync($"backup delete db --all --from {share}")).Stderr;
        Assert.Contains("VM 'shop' exists", refusal, StringComparison.Ordinal);
        await bench.RunAsync("delete vm shop");
        await bench.RunAsync("backup delete db --all --schedule nightly");
        await ShowsAsync(client, vms => vms is []);
        Assert.False(Directory.Exists($"{share}/db"));

        await bench.RunAsync("delete backup nightly");
        Assert.Empty(client.ListSchedules().Value);
    }

    [Fact]
    public async Task The_old_backups_of_a_VM_whose_name_is_taken_show_their_space_and_can_be_deleted()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"backup vm db --to {share} --new");
        await bench.RunAsync("delete vm db");
        Array.ForEach(Directory.GetFiles($"{share}/db", "*Z.*"), f => File.Move(f, $"{share}/db/20200101T000000Z{Path.GetExtension(f)}"));
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync($"backup vm db --to {share}");

        await bench.RunAsync($"create schedule nightly --to {share}");
        await ShowsAsync(client, vms => vms is [{ Vm: "db" }, { State: "Deleted", TotalBytes: > 0, Latest.Year: 2020 }]);
        Assert.Contains("of deleted VMs", (await bench.RunAsync("describe schedule nightly")).Stdout, StringComparison.Ordinal);
        await bench.RunAsync($"backup delete {client.ListSchedules().Value[0].Vms[1].Vm} --all --schedule nightly");

        await ShowsAsync(client, vms => vms is [{ Vm: "db", Backups: 1 }]);
    }

    [Fact]
    public async Task A_change_of_a_fact_ends_although_the_daemon_withdraws_that_fact()
    {
        await using VmBench bench = await VmBench.StartAsync();
        BackupSchedules schedules = bench.Services.GetRequiredService<BackupSchedules>();
        CatalogHub catalog = bench.Services.GetRequiredService<CatalogHub>();
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(2));

        // The first change of each fact causes its withdrawal, which the second one meets.
        for (int i = 0; i < 100; i++)
        {
            var vm = new VmIdentity($"vm-{i / 2}", null);
            await schedules.UpdateAsync("gone", [vm], fact => fact with { Deletions = fact.Deletions + 1 }, timeout.Token);
        }

        await Until.SeenAsync(
            "the facts are withdrawn", () => Task.FromResult(schedules.Own(catalog.Current.Current).FirstOrDefault()?.Vm));
    }

    private static Task ShowsAsync(KcoreClient client, Func<VmBackups[], bool> isWanted) => Until.SeenAsync("the schedule shows it", () =>
    {
        VmBackups[] vms = [.. client.ListSchedules().Value.Single().Vms];
        return Task.FromResult(isWanted(vms) ? null : string.Join('\n', vms.AsEnumerable()));
    });
}
