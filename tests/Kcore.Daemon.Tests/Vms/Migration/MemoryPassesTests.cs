using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Tests.Vms.Monitors;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Migration;

public sealed class MemoryPassesTests : IDisposable
{
    private static readonly TimeSpan _waitTimeout = TimeSpan.FromMinutes(1);

    private static readonly MemoryPasses _kvm = MemoryPasses.For(HypervisorKind.QemuKvm, new Version(7, 2, 22), null);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-passes-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Trait("Category", "long")]
    [Fact]
    public async Task A_guest_without_KVM_that_changes_its_memory_faster_than_it_is_sent_arrives_with_every_write()
    {
        string line = $"unix:{_directory.FullName}/memory";
        await using QemuGuest source = await QemuGuest.StartAsync(_directory.CreateSubdirectory("a").FullName, BootSector.ChangesMemory);
        await using QemuGuest target = await QemuGuest.StartAsync(_directory.CreateSubdirectory("b").FullName, BootSector.ChangesMemory, null, "-S", "-incoming", line);
        await using var from = (QmpMonitor)await source.ConnectAsync();
        await using var to = (QmpMonitor)await target.ConnectAsync();
        Assert.SkipWhen(from.Version.Major > 8, "this QEMU does not miss writes, and would never finish at this speed");
        await Until.SeenAsync(_waitTimeout, "the guest changes its memory", async () => Enumerable.SequenceEqual(await PagesAsync(from), await PagesAsync(from)) ? "not yet" : null);

        // Without a limit for its passes, QEMU would now send the changed pages again while the guest runs.
        await from.ExecuteAsync("migrate-set-parameters", new JsonObject { ["downtime-limit"] = 1 }, default);
        await from.ExecuteAsync(
            "migrate-set-parameters", MemoryPasses.For(HypervisorKind.QemuTcg, from.Version, new MoveLimits(1_000_000, null)).Parameters(), default);
        await from.ExecuteAsync("migrate", new JsonObject { ["uri"] = line }, default);
        using var limit = new CancellationTokenSource(_waitTimeout);
        await from.UntilAsync("query-migrate", m => QemuMigration.HasReached(m, "completed"), limit.Token);
        await to.UntilAsync("query-migrate", m => QemuMigration.HasReached(m, "completed"), limit.Token);

        Assert.Equal(await PagesAsync(from), await PagesAsync(to));
    }

    [Theory]
    [InlineData(true, 7, 300, 4000)]
    [InlineData(false, 9, 300, 4000)]
    [InlineData(false, 8, 2_000_000, 2_000_000)]
    [InlineData(false, 7, 0, 0)]
    public void The_downtime_limit_rises_except_where_a_second_pass_would_lose_writes(bool hasKvm, int qemu, int first, int last)
    {
        var passes = MemoryPasses.For(hasKvm ? HypervisorKind.QemuKvm : HypervisorKind.QemuTcg, new Version(qemu, 2), null);
        Assert.Equal((first, last), (passes.DowntimeLimit, Run(passes, 40, s => Reading(s, pass: s)).DowntimeLimit));
    }

    [Fact]
    public void The_bandwidth_has_a_limit_only_if_the_user_sets_one()
    {
        Assert.Equal(1L << 40, (long)_kvm.Parameters()["max-bandwidth"]!);
        Assert.Equal(5 << 20,
            (long)MemoryPasses.For(HypervisorKind.QemuKvm, new Version(10, 0), new MoveLimits(5 << 20, null)).Parameters()["max-bandwidth"]!);
    }

    [Fact]
    public void A_large_guest_whose_passes_shrink_keeps_the_shortest_pause()
    {
        MemoryPasses passes = Run(_kvm, 5 * 3600, s => Reading(s, pass: 1 + Math.Max(0, (s - 16_000) / 100)) with { RemainingBytes = 100_000 - s });
        Assert.Equal((300, null), (passes.DowntimeLimit, passes.Failure));
    }

    [Theory]
    [InlineData(99, 100, null, null)]
    [InlineData(99, 130, null, "although it was slowed by 99 % for 2 minutes")]
    [InlineData(90, 3500, null, null)]
    [InlineData(90, 3700, null, "3700 passes in 60 minutes were not enough")]
    [InlineData(99, 3700, 7200, null)]
    public void A_move_that_does_not_end_is_undone_unless_the_user_has_given_it_more_time(int throttle, int seconds, int? timeout, string? reason)
    {
        var first = MemoryPasses.For(HypervisorKind.QemuKvm, new Version(10, 0), new MoveLimits(null, timeout));
        string? failure = Run(first, seconds, s => Reading(s, pass: s) with { ThrottlePercent = throttle }).Failure;
        Assert.Equal(reason is null, failure is null);
        Assert.EndsWith(reason ?? "", failure ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public void A_move_that_sends_nothing_is_undone() =>
        Assert.Equal("no memory could be sent for 2 minutes", Run(_kvm, 200, s => Reading(Math.Min(s, 50), pass: 1)).Failure);

    [Fact]
    public async Task QEMU_gets_each_step_and_the_user_sees_the_throttle_and_the_reason()
    {
        var time = new SteppedTime();
        List<int> downtimes = [];
        List<TransferProgress> shown = [];
        int pass = 0;
        string control = Path.Combine(_directory.FullName, "control");
        using var qemu = FakeQmpServer.Qemu(control, (command, message) =>
        {
            if (command == "migrate-set-parameters")
            {
                downtimes.Add(message.GetProperty("arguments").GetProperty("downtime-limit").GetInt32());
            }

            time.Advance(TimeSpan.FromSeconds(5));
            pass += command == "query-migrate" ? 1 : 0;
            string ram = $$"""{"dirty-sync-count": {{pass}}, "transferred": {{pass}}, "remaining": 4, "total": 9}""";
            return $$"""{"status": "active", "ram": {{ram}}, "cpu-throttle-percentage": 99}""";
        });
        await using QmpMonitor guest = await QmpMonitor.ConnectAsync(control, TimeProvider.System, default);

        Assert.Contains("slowed by 99 %",
            await guest.Migration.MakePassesAsync("memory", _kvm, shown.Add, time, default).WaitAsync(_waitTimeout), StringComparison.Ordinal);
        Assert.Equal([300, 500, 1000, 2000, 4000], downtimes);
        Assert.Equal("memory: 5 of 9 B, pass 2, guest slowed by 99 %", shown[1].Text());
    }

    private static MemoryReading Reading(long sent, int pass) => new(pass, sent, RemainingBytes: 1000, TotalBytes: 100_000, ThrottlePercent: 0);

    /// <param name="reading">Returns the reading of a second.</param>
    private static MemoryPasses Run(MemoryPasses first, int seconds, Func<int, MemoryReading> reading) =>
        Enumerable.Range(1, seconds).Aggregate(first, (passes, second) => passes.After(reading(second), TimeSpan.FromSeconds(second)));

    /// <summary>Reads the memory that <see cref="BootSector.ChangesMemory"/> changes.</summary>
    private async Task<byte[]> PagesAsync(QmpMonitor guest)
    {
        string file = Path.Combine(_directory.FullName, "pages");
        await guest.ExecuteAsync("pmemsave", new JsonObject { ["val"] = 0x20000, ["size"] = 0x10000, ["filename"] = file }, default);
        return await File.ReadAllBytesAsync(file);
    }
}
