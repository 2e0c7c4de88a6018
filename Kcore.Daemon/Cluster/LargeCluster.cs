namespace Kcore.Daemon.Cluster;

/// <summary>
/// The rule for work that every member does after every change of any member. In a small cluster it is done at once. In a large one such changes are
/// frequent, so the work waits in proportion to the number of members, and one run handles several changes.
/// </summary>
internal static class LargeCluster
{
    /// <summary>The largest cluster in which nothing waits.</summary>
    public const int Above = 16;

    public static bool Is(int members) => members > Above;

    /// <summary>Returns zero for a small cluster.</summary>
    public static TimeSpan Pause(int members, TimeSpan perMember, TimeSpan most) =>
        TimeSpan.FromTicks(Math.Clamp(perMember.Ticks * (members - Above), 0, most.Ticks));
}
