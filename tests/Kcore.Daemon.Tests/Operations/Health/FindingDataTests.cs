using System.Diagnostics;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed class FindingDataTests
{
    [Theory]
    [InlineData(8, null)]
    [InlineData(6, "expires")]
    [InlineData(-1, "expired")]
    [InlineData(-8, null)]
    public void A_token_is_a_finding_in_the_weeks_around_its_end(int daysLeft, string? kind)
    {
        var token = new Account("ci", Role.Viewer, null, DateTimeOffset.UnixEpoch.AddDays(daysLeft), "", []);

        Assert.Equal(kind, TokenExpiry.Of([(token, null)], DateTimeOffset.UnixEpoch).SingleOrDefault()?.Key.Kind);
    }

    [Fact]
    public async Task The_command_for_a_token_that_ends_soon_renews_it_and_keeps_its_secret()
    {
        await using VmBench bench = await VmBench.StartAsync();
        AccountReceipt receipt = (await bench.RunAsync("create token ci --role viewer --expires 1h -o json")).Read(ApiJson.Default.AccountReceipt);

        Assert.Contains("Next: kctl set token ci --expires 90d", (await bench.TryAsync("set token ci --expires 30")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync((await FindAsync(bench, "expires")).Next!["kctl ".Length..]);

        RawAnswer findings = await new TokenClient(bench.Socket, receipt.Token).SendAsync("GET /v1/findings");
        Assert.DoesNotContain(findings.Json.AsArray(), finding => (string?)finding!["check"] == "tokens");
    }

    [Fact]
    public async Task A_crash_is_a_finding_also_after_a_restart_of_the_daemon_and_a_stop_is_none()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db");
        using var hypervisor = Process.GetProcessById(bench.Processes().Single());
        await bench.CreateAsync("web");
        await bench.RunAsync("restart vm web --force");

        hypervisor.Kill();
        await FindAsync(bench, "crashed");
        await bench.RestartAsync();

        FindingInfo crash = await FindAsync(bench, "crashed");
        Assert.Equal(("vm/db", FindingInfos.Event, "db"), (crash.Object, crash.Nature, crash.Vms?.Single().Name));
    }

    [Fact]
    public async Task A_task_that_a_restart_interrupts_has_failed_and_is_a_finding()
    {
        await using VmBench bench = await VmBench.StartAsync();
        bench.Services.GetRequiredService<TaskBoard>().Start(new TaskPlan("snapshot", "db", "snapshot of db", (_, token) => Task.Delay(-1, token)));

        await bench.RestartAsync();

        Assert.Contains("'snapshot of db' was interrupted", (await FindAsync(bench, "interrupted")).Text, StringComparison.Ordinal);
        Assert.Equal("failed", (await bench.RunAsync("get tasks -o json")).Read(ApiJson.Default.TaskReport).Tasks.Single().State, ignoreCase: true);
    }

    [Fact]
    public async Task Only_a_daemon_that_has_not_ended_before_the_boot_is_an_unclean_start()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RestartAsync();
        Assert.DoesNotContain("power cut", (await bench.RunAsync("events")).Stdout, StringComparison.Ordinal);

        await bench.RestartAsync(prepare: data => new MetaStore(data.Database).Set(("running-boot", "an earlier boot")));

        Assert.Contains("power cut", (await FindAsync(bench, "unclean-start")).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_printed_commands_acknowledge_a_warning_across_a_restart_and_undo_that()
    {
        const string Acknowledge = "acknowledge tokens-expires-ci";
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create token ci --role viewer --expires 1h");
        await ShowsAsync("status", $"    to accept it: kctl {Acknowledge}\n");
        Assert.Equal(3, (await bench.TryAsync("acknowledge nothing")).ExitCode);

        await bench.RunAsync(Acknowledge);
        await bench.RestartAsync();

        await ShowsAsync("status", "\n  acknowledged: token ci expires soon\nNode:");
        await ShowsAsync("status -o wide", $"to undo: kctl {Acknowledge} --undo\n");
        Assert.StartsWith("unchanged", (await bench.RunAsync(Acknowledge)).Stdout, StringComparison.Ordinal);
        Assert.Equal("warning", (await FindAsync(bench, "expires")).Severity);
        await bench.RunAsync($"{Acknowledge} --undo");
        await ShowsAsync("status", "\n  warning: token ci expires soon\n");

        Task ShowsAsync(string command, string text) => Until.SeenAsync(text, async () =>
            (await bench.TryAsync(command)).Stdout is var shown && shown.Contains(text, StringComparison.Ordinal) ? null : shown);
    }

    private static async Task<FindingInfo> FindAsync(VmBench bench, string kind)
    {
        FindingInfo[] found = [];
        await Until.SeenAsync($"the status has a finding '{kind}'", async () =>
        {
            KctlResult status = await bench.TryAsync("status -o json");
            found = [.. (status.Read(ApiJson.Default.StatusReport).Findings ?? []).Where(f => f.Kind == kind)];
            return found.Length > 0 ? null : status.Stdout;
        });
        return Assert.Single(found);
    }
}
