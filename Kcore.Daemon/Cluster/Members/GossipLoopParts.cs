using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>The parameters of a <see cref="GossipLoop"/>, which then owns the socket.</summary>
internal sealed record GossipLoopParts
{
    public required GossipCore Core { get; init; }

    public required SealedSocket Socket { get; init; }

    public required PeerConnector Connector { get; init; }

    /// <summary>The cluster and epoch. Streams from other clusters or epochs are refused.</summary>
    public required ClusterRef Scope { get; init; }

    public required CatalogStore Store { get; init; }

    public required NodeIdentity Identity { get; init; }

    /// <summary>Receives the published views. It outlives the loop when the node changes clusters.</summary>
    public required Published<GossipView> View { get; init; }

    public required IGossipObserver Observer { get; init; }

    public UrgencyOf UrgencyOf { get; init; } = (_, _) => Urgency.AtOnce;

    public required Random Random { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>The timestamp at which the core's time is zero.</summary>
    public required long Started { get; init; }

    public required ILogger Logger { get; init; }
}
