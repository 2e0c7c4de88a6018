using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>Members and live catalog entries at one moment.</summary>
/// <param name="Members">The members.</param>
/// <param name="Facts">The entries of all origins.</param>
/// <param name="Digest">The digest of the catalog.</param>
/// <param name="HealthScore">The health score of this node's failure detector.</param>
internal sealed record GossipView(MembershipView Members, LiveEntries Facts, ulong Digest, int HealthScore)
{
    /// <summary>The remaining eighth of an origin is left for VMs and NICs.</summary>
    public const int OwnEntriesMax = WireLimits.EntriesPerOrigin / 8 * 7;

    /// <summary>Whether this node has <see cref="OwnEntriesMax"/> live entries.</summary>
    public bool IsFull { get; init; }

    /// <summary>The entries contain everything that the log committed up to this position.</summary>
    public LogMark Log { get; init; }

    /// <summary>
    /// Whether this node's catalog has equalled that of another node since this node takes part. Before that, a new node does not know the state of
    /// its cluster.
    /// </summary>
    public bool HasAgreed { get; init; }

    /// <inheritdoc cref="GossipCore.IsStrained"/>
    public bool IsStrained { get; init; }

    /// <summary>When this node's catalog reached the digest, by the clock of the host.</summary>
    public DateTimeOffset Since { get; init; }

    /// <summary>The entries of all origins.</summary>
    public IEnumerable<CatalogEntry> Entries => Facts.All;
}
