using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>Keeps the measurements of the last hour, and stores them every ten minutes. The caller serialises all calls.</summary>
internal sealed class RecentUsage(StateDatabase database)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    private const int PointsMax = 240, StoredAtOnce = 40;

    private readonly List<(DateTimeOffset At, ImmutableArray<GuestUsage> Figures)> _points = [];
    private int _unstored;

    /// <summary>Oldest first. A point without figures is a time in which the daemon did not run.</summary>
    public IEnumerable<ImmutableArray<GuestUsage>> Points => _points.Select(point => point.Figures);

    /// <summary>As <see cref="Points"/>, with their times.</summary>
    public IReadOnlyList<(DateTimeOffset At, ImmutableArray<GuestUsage> Figures)> Timed => _points;

    /// <summary>Adds the measurements of another node where this one has none of that guest.</summary>
    public void Adopt(IEnumerable<TimedUsage> measurements)
    {
        foreach ((DateTimeOffset at, GuestUsage point) in measurements)
        {
            while (_points.Count is > 0 and < PointsMax && _points[0].At - at > Interval / 2)
            {
                _points.Insert(0, (_points[0].At - Interval, []));
            }

            int index = _points.FindLastIndex(own => (own.At - at).Duration() <= Interval / 2);
            if (index >= 0 && !_points[index].Figures.Any(own => own.Name == point.Name && own.Cpu is not null))
            {
                _points[index] = (_points[index].At, _points[index].Figures.RemoveAll(own => own.Name == point.Name).Add(point));
                _unstored = Math.Max(_unstored, _points.Count - index);
            }
        }
    }

    /// <summary>Reads what an earlier daemon has stored.</summary>
    /// <exception cref="StorageException">The database could not be read.</exception>
    public void Load(DateTimeOffset now)
    {
        List<(long Ticks, byte[] Body)> rows = database.Read(connection => SqlStatement.Query(
            connection,
            "SELECT time, body FROM usage_recent WHERE time > $0 AND time <= $1 ORDER BY time",
            row => (row.GetInt64(0), (byte[])row.GetValue(1)),
            (now - (Interval * PointsMax)).UtcTicks, now.UtcTicks));
        foreach ((long ticks, byte[] body) in rows)
        {
            var at = new DateTimeOffset(ticks, TimeSpan.Zero);
            FillGap(at);
            _points.Add((at, JsonSerializer.Deserialize(body, Replies.Json.UsageSeries)!.Points));
        }

        FillGap(now + Interval);
    }

    public void Add(DateTimeOffset now, ImmutableArray<GuestUsage> figures)
    {
        _points.Add((now, figures));
        _points.RemoveRange(0, Math.Max(0, _points.Count - PointsMax));
        if (++_unstored >= StoredAtOnce)
        {
            Store();
        }
    }

    public void Store()
    {
        (DateTimeOffset At, ImmutableArray<GuestUsage> Figures)[] fresh = [.. _points.TakeLast(_unstored)];
        _unstored = 0;
        if (fresh is [])
        {
            return;
        }

        try
        {
            database.Write(connection =>
            {
                long newest = fresh[^1].At.UtcTicks, oldest = newest - (Interval * PointsMax).Ticks;
                SqlStatement.Run(connection, "DELETE FROM usage_recent WHERE time NOT BETWEEN $0 AND $1", oldest, newest);
                SqlStatement.RunEach(
                    connection,
                    "INSERT OR REPLACE INTO usage_recent VALUES ($0, $1)",
                    from point in fresh
                    let series = new UsageSeries("", null, 0, point.Figures)
                    select new object[] { point.At.UtcTicks, JsonSerializer.SerializeToUtf8Bytes(series, ApiJson.Default.UsageSeries) });
            });
        }
        catch (StorageException)
        {
            // The charts get a gap after a restart. A full disk has a finding of its own.
        }
    }

    private void FillGap(DateTimeOffset next)
    {
        while (_points.Count > 0 && next - _points[^1].At >= Interval * 1.5)
        {
            _points.Add((_points[^1].At + Interval, []));
        }
    }
}
