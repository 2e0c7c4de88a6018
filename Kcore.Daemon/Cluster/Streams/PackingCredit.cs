namespace Kcore.Daemon.Cluster.Streams;

/// <summary>Lets compression use only the time that the sender would otherwise wait for a slow line. Pure.</summary>
internal sealed class PackingCredit
{
    /// <summary>A little more than 1 Gbit/s. On a faster line, one CPU that compresses would be the bottleneck.</summary>
    private const double FastBytesPerSecond = 150e6;

    /// <summary>A socket takes megabytes at once, and then nothing for a while. The limits span such bursts.</summary>
    private static readonly TimeSpan Most = TimeSpan.FromMilliseconds(200), Least = TimeSpan.FromMilliseconds(-50);

    private TimeSpan _left;

    public bool ShouldPack => _left > TimeSpan.Zero;

    public void NotePacked(TimeSpan took) => Add(-took);

    /// <param name="bytes">As they were sent, so after their compression.</param>
    public void NoteSent(int bytes, TimeSpan took) => Add(took - TimeSpan.FromSeconds(bytes / FastBytesPerSecond));

    private void Add(TimeSpan time) => _left = TimeSpan.FromTicks(Math.Clamp((_left + time).Ticks, Least.Ticks, Most.Ticks));
}
