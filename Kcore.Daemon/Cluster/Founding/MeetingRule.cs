namespace Kcore.Daemon.Cluster.Founding;

internal enum MeetingOutcome
{
    /// <summary>There is nothing to do: the clusters are the same, or the other one has to dissolve.</summary>
    Nothing,

    /// <summary>This node's cluster has never allocated anything and ranks lower, so it dissolves for the other one.</summary>
    Yield,

    /// <summary>Both clusters have allocated addresses, so neither may dissolve automatically.</summary>
    Conflict,

    /// <summary>The same cluster continued in a later epoch, to which this node changes.</summary>
    Follow,
}

/// <summary>
/// Decides what to do when two clusters with the same key find each other. A cluster that never allocated anything dissolves for one that did. If
/// neither did, a node that received a token moves, or else the cluster with the larger id dissolves. This is a strict total order, so clusters cannot
/// dissolve for each other in a circle.
/// </summary>
internal static class MeetingRule
{
    /// <summary>
    /// Returns the id of a new cluster. It begins with the time, so that an established cluster does not dissolve for a node that has overlooked it.
    /// </summary>
    public static UInt128 NewClusterId(DateTimeOffset now) => ((UInt128)(uint)now.ToUnixTimeSeconds() << 96) | (Uid.NewRandom() >> 32);

    /// <summary>
    /// Decides between two epochs of the same cluster. A later epoch exists if an operator let the cluster continue from one copy of its log, because
    /// most voters had lost theirs. If those voters can still decide in the older epoch, the recovery was a mistake, and the addresses allocated in
    /// both epochs cannot be merged.
    /// </summary>
    /// <param name="isReplaced">
    /// Whether this node follows in spite of a quorum: it is the only voter, or the later epoch has given up some of its VMs.
    /// </param>
    public static MeetingOutcome DecideEpochs(uint mine, bool mineDecides, uint other, bool otherDecides, bool isReplaced = false) =>
        mine == other ? MeetingOutcome.Nothing
        : mine < other ? (mineDecides && !isReplaced ? MeetingOutcome.Conflict : MeetingOutcome.Follow)
        : otherDecides ? MeetingOutcome.Conflict
        : MeetingOutcome.Nothing;

    /// <param name="mineMoves">This node is alone in its cluster and received a token of another one.</param>
    /// <param name="otherMoves">The same for the other node.</param>
    public static MeetingOutcome Decide(UInt128 mine, bool mineVirgin, UInt128 other, bool otherVirgin, bool mineMoves = false, bool otherMoves = false)
    {
        if (mine == other)
        {
            return MeetingOutcome.Nothing;
        }

        return (mineVirgin, otherVirgin) switch
        {
            (false, false) => MeetingOutcome.Conflict,
            (true, false) => MeetingOutcome.Yield,
            (false, true) => MeetingOutcome.Nothing,
            (true, true) => (mineMoves == otherMoves ? mine > other : mineMoves) ? MeetingOutcome.Yield : MeetingOutcome.Nothing,
        };
    }
}
