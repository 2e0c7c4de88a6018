using System.Globalization;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>The time zone of this host. .NET reads it once, but people set it after the installation.</summary>
internal sealed class HostZone(TimeProvider time)
{
    /// <summary>Reading the zone can search all files of the time zone database.</summary>
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    private long _read = time.GetTimestamp();

    /// <summary>At most a minute old.</summary>
    public TimeZoneInfo Current => time.GetElapsedTime(Volatile.Read(ref _read)) < Lifetime ? time.LocalTimeZone : Read();

    /// <param name="name">Such as <c>Europe/Berlin</c>.</param>
    /// <returns>Null if this host does not know the name.</returns>
    public static TimeZoneInfo? Find(string name) =>
        name.Length <= 64 && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or '_' or '-' or '+') && name is not ['/', ..]
        && TimeZoneInfo.TryFindSystemTimeZoneById(name, out TimeZoneInfo? zone) ? zone : null;

    /// <summary>Returns the name of a zone, or its present offset if it has no name.</summary>
    public static string TextOf(TimeZoneInfo zone, DateTimeOffset now) =>
        Find(zone.Id)?.Id ?? "UTC" + TimeZoneInfo.ConvertTime(now, zone).ToString("zzz", CultureInfo.InvariantCulture);

    public TimeZoneInfo Read()
    {
        TimeZoneInfo.ClearCachedData();
        Volatile.Write(ref _read, time.GetTimestamp());
        return time.LocalTimeZone;
    }
}
