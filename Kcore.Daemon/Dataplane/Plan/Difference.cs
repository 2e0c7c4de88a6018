using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>The items that only the earlier or only the later of two lists has.</summary>
internal readonly record struct Difference<T>(ImmutableArray<T> Gone, ImmutableArray<T> New)
{
    public IEnumerable<T> Both => Gone.Concat(New);
}

internal static class Difference
{
    /// <summary>Compares two lists without repeated items. Thousands can be equal, so only the part between the first and the last difference is searched.</summary>
    public static Difference<T> Between<T>(ImmutableArray<T> before, ImmutableArray<T> now)
    {
        int same = before == now ? now.Length : before.AsSpan().CommonPrefixLength(now.AsSpan()), endOld = before.Length, endNew = now.Length;
        while (endOld > same && endNew > same && EqualityComparer<T>.Default.Equals(before[endOld - 1], now[endNew - 1]))
        {
            (endOld, endNew) = (endOld - 1, endNew - 1);
        }

        return new([.. before[same..endOld].Except(now[same..endNew])], [.. now[same..endNew].Except(before[same..endOld])]);
    }
}
