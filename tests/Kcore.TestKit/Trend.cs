namespace Kcore.TestKit;

/// <summary>
/// Tells a leak from warm-up, noise and plateaus, by the lowest sample in each quarter of a run. Garbage and unfinished work only add to a
/// sample, so the lowest one is closest to what stays. The first quarter is the warm-up, and does not count. Pure.
/// </summary>
public readonly record struct Trend(long Second, long Third, long Fourth)
{
    /// <summary>Three for each quarter, so that a leak of one in each sample exceeds a noise of two.</summary>
    public const int SamplesMin = 12;

    /// <param name="samples">At least <see cref="SamplesMin"/>, with the same work between them, the oldest one first.</param>
    public static Trend Of(IReadOnlyList<long> samples)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(samples.Count, SamplesMin);
        int quarter = samples.Count / 4;
        long[] lowest = [.. samples.TakeLast(3 * quarter).Chunk(quarter).Select(part => part.Min())];
        return new Trend(lowest[0], lowest[1], lowest[2]);
    }

    /// <summary>Whether each quarter exceeds the previous one by more than the noise. A single step, as of a cache, is no leak.</summary>
    public bool IsLeak(long noise) => Third - Second > noise && Fourth - Third > noise;
}
