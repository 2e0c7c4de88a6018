using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>What QEMU reports while it sends the memory (MigrationInfo in qapi/migration.json).</summary>
/// <param name="Pass">1 while all memory is sent. Each further pass sends what the guest has changed meanwhile.</param>
/// <param name="SentBytes">The sum of all passes.</param>
/// <param name="ThrottlePercent">The part of its processor time that the guest loses, so that it changes less.</param>
internal sealed record MemoryReading(int Pass, long SentBytes, long RemainingBytes, long TotalBytes, int ThrottlePercent)
{
    /// <param name="migration">An answer to <c>query-migrate</c>.</param>
    /// <returns>Null before QEMU has begun.</returns>
    public static MemoryReading? Of(JsonElement migration) => !migration.TryGetProperty("ram", out JsonElement ram) ? null : new MemoryReading(
        ram.GetProperty("dirty-sync-count").GetInt32(),
        ram.GetProperty("transferred").GetInt64(),
        ram.GetProperty("remaining").GetInt64(),
        ram.GetProperty("total").GetInt64(),
        migration.TryGetProperty("cpu-throttle-percentage", out JsonElement throttle) ? throttle.GetInt32() : 0);

    public TransferProgress ToProgress() => new("memory", TotalBytes - RemainingBytes, TotalBytes)
    {
        Pass = Pass > 1 ? Pass : null,
        ThrottlePercent = ThrottlePercent > 0 ? ThrottlePercent : null,
    };
}

/// <summary>
/// Decides how the transfer of the memory of a running guest ends. QEMU makes passes until it could send the rest within the downtime limit, and throttles a
/// guest that changes too much. If the rest does not shrink, the limit rises. If that does not help either, the move is undone. Pure.
/// </summary>
internal sealed record MemoryPasses
{
    /// <summary>The largest value of <c>downtime-limit</c>, in milliseconds.</summary>
    private const int LongestDowntime = 2_000_000;

    /// <summary>The default of <c>max-cpu-throttle</c>, in percent.</summary>
    private const int HighestThrottle = 99;

    /// <summary>Number of passes without a smaller rest after which the downtime limit rises.</summary>
    private const int PassesPerStep = 3;

    /// <summary>
    /// The downtime limits in milliseconds. The last one leaves a reserve to the time for which <see cref="Migration.GuestTransfer"/> lets a guest stand still.
    /// </summary>
    private static readonly int[] Steps = [300, 500, 1000, 2000, 4000];

    private static readonly TimeSpan ThrottleTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan SilenceTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan PassesTimeout = TimeSpan.FromMinutes(60);

    private MemoryPasses(int? fixedDowntime, MoveLimits? limits) => (FixedDowntime, Limits) = (fixedDowntime, limits);

    /// <summary>For how long QEMU may pause the guest, in milliseconds.</summary>
    public int DowntimeLimit => FixedDowntime ?? Steps[Math.Min(StalledPasses / PassesPerStep, Steps.Length - 1)];

    /// <summary>Why the move must be undone. Null while it may go on.</summary>
    public string? Failure { get; private init; }

    private int? FixedDowntime { get; }

    private MoveLimits? Limits { get; }

    private MemoryReading? Last { get; init; }

    private long SmallestRest { get; init; } = long.MaxValue;

    private int StalledPasses { get; init; }

    private TimeSpan LastSentAt { get; init; }

    private TimeSpan? RepeatsSince { get; init; }

    private TimeSpan? HighestThrottleSince { get; init; }

    /// <summary>
    /// Without KVM, QEMU before 9.0 may make only one pass. It misses writes to pages that a second pass has sent, and the guest crashes on its new node. The
    /// source is the commit "physmem: Fix migration dirty bitmap coherency with TCG memory access" of QEMU.
    /// </summary>
    /// <param name="running">The kind of the running hypervisor (<see cref="LiveGuest.KindOf"/>).</param>
    public static MemoryPasses For(HypervisorKind running, Version qemu, MoveLimits? limits) => (running, qemu.Major) switch
    {
        // These versions begin another pass when the rest could be sent within the limit, which never happens with 0. They pause the guest after the first pass.
        (HypervisorKind.QemuTcg, < 8) => new(0, limits),

        // With 0, this version would make passes until the guest changes nothing. With the largest limit, it pauses the guest during the first pass.
        (HypervisorKind.QemuTcg, 8) => new(LongestDowntime, limits),
        _ => new(null, limits),
    };

    /// <summary>
    /// The arguments of <c>migrate-set-parameters</c>. Both are always set, because QEMU keeps those of an earlier attempt, and begins with 128 MiB/s.
    /// </summary>
    public JsonObject Parameters() => new() { ["max-bandwidth"] = Limits?.BytesPerSecond ?? MoveLimits.Unlimited, ["downtime-limit"] = DowntimeLimit };

    /// <param name="now">The time since the transfer began.</param>
    public MemoryPasses After(MemoryReading reading, TimeSpan now)
    {
        // Compare the rest at the beginning of each repeated pass, where it is largest.
        int begun = reading.Pass > 1 ? reading.Pass - Math.Max(1, Last?.Pass ?? 1) : 0;
        bool isSmaller = begun > 0 && reading.RemainingBytes < SmallestRest;
        MemoryPasses next = this with
        {
            Last = reading,
            SmallestRest = isSmaller ? reading.RemainingBytes : SmallestRest,
            StalledPasses = isSmaller ? StalledPasses / PassesPerStep * PassesPerStep : StalledPasses + Math.Min(begun, PassesPerStep),
            LastSentAt = reading.SentBytes == Last?.SentBytes ? LastSentAt : now,
            RepeatsSince = RepeatsSince ?? (reading.Pass > 1 ? now : null),
            HighestThrottleSince = HighestThrottleSince ?? (reading.ThrottlePercent >= HighestThrottle ? now : null),
        };
        return next with { Failure = next.FailureAt(now) };
    }

    private string? FailureAt(TimeSpan now)
    {
        const string Busy = "its guest changes its memory faster than it can be sent";
        return now - LastSentAt >= SilenceTimeout ? $"no memory could be sent for {SilenceTimeout.TotalMinutes:0} minutes"
            : Limits?.Seconds is not null ? null
            : now - HighestThrottleSince >= ThrottleTimeout
                ? $"{Busy}, although it was slowed by {HighestThrottle} % for {ThrottleTimeout.TotalMinutes:0} minutes"
            : now - RepeatsSince >= PassesTimeout ? $"{Busy}, and {Last!.Pass} passes in {PassesTimeout.TotalMinutes:0} minutes were not enough"
            : null;
    }
}
