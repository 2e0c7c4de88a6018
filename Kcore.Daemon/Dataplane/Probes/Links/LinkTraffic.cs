using System.Globalization;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>Finds the devices that carry so much traffic that a full queue may drop their probes.</summary>
/// <param name="bytesOf">Returns how many bytes a device has sent and received. Null if it is gone.</param>
internal sealed class LinkTraffic(Func<string, long?> bytesOf)
{
    /// <summary>A third of Fast Ethernet. The speed of the NIC is no measure, because a slower port can follow it.</summary>
    private const long BusyBytesPerSecond = 4_000_000;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private Dictionary<string, long?> _bytes = new(StringComparer.Ordinal);
    private TimeSpan _readAt;
    private string[] _busy = [];

    /// <summary>Reads sysfs, because a netlink request waits while any program changes a device.</summary>
    public static LinkTraffic OfHost() => new(device => Counter(device, "rx_bytes") + Counter(device, "tx_bytes"));

    /// <summary>Returns those of the devices that were busy between the last two readings.</summary>
    public IReadOnlyCollection<string> BusyAmong(IEnumerable<string> devices, TimeSpan now)
    {
        TimeSpan elapsed = now - _readAt;
        if (elapsed >= Interval)
        {
            Dictionary<string, long?> before = _bytes;
            _bytes = devices.Distinct(StringComparer.Ordinal).ToDictionary(device => device, bytesOf, StringComparer.Ordinal);
            _readAt = now;
            double limit = BusyBytesPerSecond * elapsed.TotalSeconds;
            _busy = [.. _bytes.Keys.Where(device => _bytes[device] - before.GetValueOrDefault(device) >= limit)];
        }

        return _busy;
    }

    private static long? Counter(string device, string name)
    {
        try
        {
            string text = File.ReadAllText($"/sys/class/net/{device}/statistics/{name}");
            return long.TryParse(text, CultureInfo.InvariantCulture, out long bytes) ? bytes : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
