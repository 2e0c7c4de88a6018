using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Persistence;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>
/// Stores the figures of the last week, as one average for each slot of ten minutes. Only the current slot is in memory, and is
/// written at its end. Slots are numbered from 1970. The caller serialises all calls.
/// </summary>
internal sealed class UsageArchive(StateDatabase database)
{
    public static readonly TimeSpan Slot = TimeSpan.FromMinutes(10), Retention = TimeSpan.FromDays(7);

    private static readonly long SlotsKept = Retention.Ticks / Slot.Ticks;

    private readonly Dictionary<string, UsageAverage> _current = new(StringComparer.Ordinal);
    private long _slot;

    public void Add(DateTimeOffset now, IEnumerable<GuestUsage> points)
    {
        if (SlotOf(now) != _slot)
        {
            Store();
            _current.Clear();
        }

        _slot = SlotOf(now);
        foreach (GuestUsage point in points)
        {
            _current[point.Name] = _current.GetValueOrDefault(point.Name).With(point);
        }
    }

    /// <summary>Returns one point for each interval of a range. The last interval contains <paramref name="now"/>.</summary>
    /// <param name="interval">A multiple of <see cref="Slot"/>.</param>
    /// <exception cref="StorageException">The database could not be read.</exception>
    public ImmutableArray<GuestUsage> Read(string name, DateTimeOffset now, TimeSpan range, TimeSpan interval)
    {
        var averages = new UsageAverage[range.Ticks / interval.Ticks];
        long width = interval.Ticks / Slot.Ticks, last = SlotOf(now), first = ((last / width) + 1 - averages.Length) * width;
        Dictionary<long, GuestUsage> slots = Load(name, first, last);
        if (_slot >= first && _slot <= last && _current.TryGetValue(name, out UsageAverage current))
        {
            slots[_slot] = current.ToPoint(name);
        }

        foreach ((long slot, GuestUsage point) in slots)
        {
            long index = (slot - first) / width;
            averages[index] = averages[index].With(point);
        }

        return [.. averages.Select(average => average.ToPoint(name))];
    }

    private static long SlotOf(DateTimeOffset time) => (time - DateTimeOffset.UnixEpoch).Ticks / Slot.Ticks;

    /// <summary>The table is ordered by slot, so that a write touches few pages. Looking up each slot avoids a scan of the rows of all guests.</summary>
    private Dictionary<long, GuestUsage> Load(string name, long first, long last) => database.Read(connection => SqlStatement.Query(
        connection,
        """
        WITH RECURSIVE wanted (slot) AS (VALUES ($1) UNION ALL SELECT slot + 1 FROM wanted WHERE slot < $2)
        SELECT slot, cpu, memory, received, sent, dropped, used, read, written, operations, queue, cpu_wait
        FROM usage LEFT JOIN guest_memory USING (slot, guest) LEFT JOIN guest_load USING (slot, guest) WHERE slot IN wanted AND guest = $0
        """,
        row => (row.GetInt64(0), new GuestUsage(name, row.GetDouble(1), row.GetInt64(2), row.GetDouble(3), row.GetDouble(4), row.GetDouble(5))
        {
            GuestMemoryBytes = row.IsDBNull(6) ? null : row.GetInt64(6),
            Disk = row.IsDBNull(7) ? null : new DiskLoad(row.GetDouble(7), row.GetDouble(8), row.GetDouble(9), row.GetDouble(10)),
            CpuWait = row.IsDBNull(11) ? null : row.GetDouble(11),
        }),
        name,
        first,
        last)).ToDictionary();

    /// <summary>Writes the current slot. A later call for the same slot replaces it.</summary>
    public void Store()
    {
        if (_current.Count == 0)
        {
            return;
        }

        TryWrite(connection =>
        {
            // The second condition removes the rows of a slot that is written again, after the clock was set back.
            foreach (string table in (string[])["usage", "guest_memory", "guest_load"])
            {
                SqlStatement.Run(connection, $"DELETE FROM {table} WHERE slot <= $0 OR slot = $1", _slot - SlotsKept, _slot);
            }

            Insert(connection, [.. _current.Select(guest => (_slot, guest.Value.ToPoint(guest.Key)))]);
        });
    }

    /// <summary>Returns the stored slots of a guest that have ended after a time.</summary>
    /// <exception cref="StorageException">The database could not be read.</exception>
    public ImmutableArray<TimedUsage> Since(string name, DateTimeOffset since, DateTimeOffset now) =>
    [
        .. Load(name, Math.Max(SlotOf(since), SlotOf(now) - SlotsKept), SlotOf(now) - 1).Where(slot => slot.Key < SlotOf(now))
            .Select(slot => new TimedUsage(DateTimeOffset.UnixEpoch + (Slot * slot.Key), slot.Value)),
    ];

    /// <summary>Adds the slots of another node where this one has none of that guest.</summary>
    public void Adopt(IReadOnlyCollection<TimedUsage> slots)
    {
        if (slots.Count > 0)
        {
            TryWrite(connection => Insert(connection, [.. slots.Select(slot => (SlotOf(slot.At), slot.Point))]));
        }
    }

    private static void Insert(SqliteConnection connection, (long Slot, GuestUsage Point)[] rows)
    {
        SqlStatement.RunEach(
            connection,
            "INSERT OR IGNORE INTO usage VALUES ($0, $1, $2, $3, $4, $5, $6)",
            from row in rows
            let point = row.Point
            select new object[]
            {
                row.Slot, point.Name, point.Cpu ?? 0, point.MemoryBytes ?? 0, point.Received, point.Sent, point.Dropped,
            });
        SqlStatement.RunEach(
            connection,
            "INSERT OR IGNORE INTO guest_memory VALUES ($0, $1, $2)",
            from row in rows
            where row.Point.GuestMemoryBytes is not null
            select new object[] { row.Slot, row.Point.Name, row.Point.GuestMemoryBytes.GetValueOrDefault() });
        SqlStatement.RunEach(
            connection,
            "INSERT OR IGNORE INTO guest_load VALUES ($0, $1, $2, $3, $4, $5, $6)",
            from row in rows
            let disk = row.Point.Disk
            where disk is not null
            let wait = (object?)row.Point.CpuWait ?? DBNull.Value
            select new[] { row.Slot, row.Point.Name, disk.Read, disk.Written, disk.Operations, disk.Queue, wait });
    }

    private void TryWrite(Action<SqliteConnection> write)
    {
        try
        {
            database.Write(write);
        }
        catch (StorageException)
        {
            // The charts get a gap. A full disk has a finding of its own, and must not stop the measurements.
        }
    }
}
