namespace Kcore.Daemon.Cluster.Founding;

internal enum MeetingOutcome
{
    /// <summary>There is nothing to do: the clusters are the same, or the other one has to dissolve.</summary>
    Nothing,

    /// <summary>This node's cluster is empty and ranks lower, or a token says so: it dissolves for the other one.</summary>
    Yield,

    /// <summary>Two nodes have each other's token. This one has the older cluster, so it forgets its token and admits the other.</summary>
    Stay,

    /// <summary>Both clusters are in use, so neither may dissolve automatically.</summary>
    Conflict,

    /// <summary>The same cluster continued in a later epoch, to which this node changes.</summary>
    Follow,
}

/// <summary>
/// Decides what to do when two clusters with the same key find each other. A cluster in use dissolves only for the one that a token names.
/// An empty cluster dissolves for one in use, else for one with several voters, else for one with a smaller id.
/// </summary>
internal static class MeetingRule
{
    /// <summary>
    /// How long the nodes of a dissolved cluster look for another one before they found a new one. The other cluster may be off.
    /// It may also have dissolved at the same time, because the order of two clusters changes when one gains voters or comes into use.
    /// </summary>
    public static readonly TimeSpan ListenAfterDissolving = TimeSpan.FromSeconds(30);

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

    /// <param name="isNamed">The token of this node names the other cluster.</param>
    public static MeetingOutcome Decide(Standing mine, Standing other, bool isNamed = false) =>
        mine.Id == other.Id ? MeetingOutcome.Nothing
        : other.Moves ? (mine.Target == other.Id && other.Target == mine.Id && mine.Id < other.Id
            ? MeetingOutcome.Stay
            : MeetingOutcome.Nothing)
        : mine.Moves ? (isNamed ? MeetingOutcome.Yield : MeetingOutcome.Nothing)
        : mine.IsInUse ? (other.IsInUse ? MeetingOutcome.Conflict : MeetingOutcome.Nothing)
        : other.IsInUse || RanksLower(mine, other) ? MeetingOutcome.Yield
        : MeetingOutcome.Nothing;

    /// <summary>An older node compares only the ids, and both sides must come to the same result.</summary>
    private static bool RanksLower(Standing mine, Standing other) =>
        other.Voters == 0 || (mine.Voters > 1) == (other.Voters > 1) ? mine.Id > other.Id : other.Voters > 1;
}
