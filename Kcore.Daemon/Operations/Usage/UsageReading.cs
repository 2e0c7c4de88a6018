using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Counters of the host and its guests at one moment. Two readings give rates. Pure.</summary>
/// <param name="At">Time since an arbitrary moment, not affected by changes of the clock.</param>
/// <param name="BusyTime">Time that all processors together have been busy since the host started.</param>
internal sealed record UsageReading(TimeSpan At, TimeSpan BusyTime, int Processors, long MemoryBytes, long UsedMemoryBytes, long DiskBytes, long UsedDiskBytes)
{
    public required ImmutableDictionary<string, GuestCounters> Guests { get; init; }

    /// <summary>The network cards of the host, by name.</summary>
    public ImmutableDictionary<string, DeviceTraffic> Cards { get; init; } = [];

    /// <summary>Returns the bytes per second of all cards that both readings have.</summary>
    public (double Received, double Sent) TrafficSince(UsageReading before)
    {
        return (Sum(card => card.ReceivedBytes), Sum(card => card.SentBytes));

        double Sum(Func<DeviceTraffic, long> bytes) =>
            Cards.Sum(card => RateSince(before, bytes(card.Value), bytes(before.Cards.GetValueOrDefault(card.Key, card.Value))));
    }

    /// <summary>Returns the usage between an earlier reading and this one. A guest that the earlier one lacks has no rates yet.</summary>
    public NodeUsage Since(UsageReading before, string node)
    {
        return new NodeUsage(
            node, Processors, Math.Min(Rate(BusyTime.TotalSeconds, before.BusyTime.TotalSeconds), Processors), MemoryBytes, UsedMemoryBytes, DiskBytes, UsedDiskBytes,
            [
                .. Guests.OrderBy(g => g.Key, StringComparer.Ordinal).Select(guest =>
                {
                    GuestCounters now = guest.Value, then = before.Guests.GetValueOrDefault(guest.Key, now);
                    return new GuestUsage(
                        guest.Key,
                        now.CpuTime is { } cpu ? Rate(cpu.TotalSeconds, (then.CpuTime ?? cpu).TotalSeconds) : null,
                        now.MemoryBytes,
                        Rate(now.Received, then.Received),
                        Rate(now.Sent, then.Sent),
                        Rate(now.Dropped, then.Dropped))
                    {
                        Processors = now.Processors,
                        GuestMemoryBytes = now.GuestMemoryBytes,
                        Disk = DiskActivity.Sum(now.Disks.Select(disk => disk.LoadSince(then.Disks))),
                        CpuWait = now.WaitSeconds is null ? null : Rate(now.WaitSeconds.Value, then.WaitSeconds ?? now.WaitSeconds.Value),
                    };
                }),
            ])
        {
            Storages =
            [
                .. from guest in Guests
                   from disk in guest.Value.Disks
                   group disk.LoadSince(before.Guests.GetValueOrDefault(guest.Key, guest.Value).Disks) by disk.Storage into storage
                   orderby storage.Key
                   select new StorageUsage(storage.Key, DiskActivity.Sum(storage)!),
            ],
        };

        double Rate(double now, double then) => RateSince(before, now, then);
    }

    /// <summary>A counter starts again at zero when its device or process is replaced.</summary>
    private double RateSince(UsageReading before, double now, double then) =>
        At > before.At && now > then ? (now - then) / (At - before.At).TotalSeconds : 0;
}

/// <param name="CpuTime">Null if no hypervisor of Kcore runs the guest.</param>
/// <param name="Received">Bytes that the guest has received.</param>
/// <param name="Dropped">Packets from or to the guest that were dropped at its ports.</param>
internal sealed record GuestCounters(TimeSpan? CpuTime, long? MemoryBytes, long Received, long Sent, long Dropped)
{
    /// <summary>Number of virtual processors. Null if no hypervisor of Kcore runs the guest.</summary>
    public int? Processors { get; init; }

    /// <summary>As <see cref="GuestUsage.GuestMemoryBytes"/>.</summary>
    public long? GuestMemoryBytes { get; init; }

    public ImmutableArray<DiskActivity> Disks { get; init; } = [];

    /// <summary>How long the vCPUs have waited for a CPU of the host. Null if this is not known.</summary>
    public double? WaitSeconds { get; init; }
}
