namespace Kcore.Gossip;

/// <summary>Times and limits of the gossip protocol. The defaults suit a LAN with 3 to a few thousand nodes.</summary>
public sealed record GossipOptions
{
    /// <summary>Detects a crash within about three seconds. A host that pauses for less than 2.5 s is not declared dead.</summary>
    public static GossipOptions Lan { get; } = new();

    /// <summary>
    /// For hosts that can pause for seconds because of slow disks, live snapshots or heavy overcommitment.
    /// No member is declared dead within 8 s of silence, and detecting a crash takes about ten seconds.
    /// </summary>
    public static GossipOptions LanSafe { get; } = new() { SuspicionMin = TimeSpan.FromSeconds(8), SuspicionMaxFactor = 3 };

    /// <summary>Each node makes one probe per period, whatever the size of the cluster. The detection time is proportional to this period.</summary>
    public TimeSpan ProbePeriod { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The minimum silence before a member is declared dead, for up to ten members. Each further power of ten adds one second.
    /// The silence starts when the direct pings of the first accuser have not been answered.
    /// </summary>
    public TimeSpan SuspicionMin { get; init; } = TimeSpan.FromSeconds(2.5);

    /// <summary>Without a confirming witness, a suspicion lasts at most this many times its minimum.</summary>
    public int SuspicionMaxFactor { get; init; } = 4;

    /// <summary>The number of members that are asked to ping a member that has not answered a direct probe.</summary>
    public int IndirectProbes { get; init; } = 3;

    /// <summary>The largest health score. 0 means healthy, and every step extends the probe period by its normal length.</summary>
    public int HealthMax { get; init; } = 8;

    /// <summary>If a deadline is handled this late, this node was stopped. Missing answers then prove nothing about other members.</summary>
    public TimeSpan StallThreshold { get; init; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// While this node or its peers are short of processor time, a member must be silent for this much longer before this node accuses it. The time holds
    /// for up to ten members, and is added again for each further power of ten.
    /// </summary>
    public TimeSpan StrainTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>If this node has had too little contact for this long, it reports itself as isolated.</summary>
    public TimeSpan IsolatedAfter { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Changes of other nodes are collected for this long before they are forwarded.</summary>
    public TimeSpan Coalesce { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The delay before a change is relayed in a small cluster, where its owner has already sent it to every member.
    /// About thirty nodes on one busy host have read it by then, and the owner has not repeated it yet.
    /// </summary>
    public TimeSpan RelayAfter { get; init; } = TimeSpan.FromMilliseconds(30);

    /// <summary>
    /// Selects the entries that all members write after the same event. If many of them travel in a large cluster, they take some seconds.
    /// </summary>
    public Func<CatalogEntry, bool> IsReport { get; init; } = _ => false;

    /// <summary>The interval between the repetitions of a rumor after the first push.</summary>
    public TimeSpan RepairTick { get; init; } = TimeSpan.FromMilliseconds(60);

    /// <summary>A difference between digests is repaired only after this time, because rumors may still be in transit.</summary>
    public TimeSpan RepairAfter { get; init; } = TimeSpan.FromMilliseconds(400);

    /// <summary>The longest pause between two attempts to reach an address that does not answer.</summary>
    public TimeSpan ReconnectMax { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The number of bytes per second that a node may send as rumors. Digests repair what was not sent.</summary>
    public int RumorBytesPerSecond { get; init; } = 128 * 1024;

    /// <summary>A tombstone that every active member holds is removed after this time.</summary>
    public TimeSpan TombstoneMin { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>A tombstone is removed after this time in any case. A member that has not received it gets a snapshot.</summary>
    public TimeSpan TombstoneMax { get; init; } = TimeSpan.FromHours(24);

    /// <summary>Above this number, the owner removes the older half at once. A member that lacks them gets a snapshot.</summary>
    public int TombstonesPerOrigin { get; init; } = 4096;
}
