using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>The parameters of a <see cref="ClusterLoop"/>.</summary>
internal sealed record ClusterLoopParts
{
    public required ClusterOptions Options { get; init; }

    public MembershipOptions Membership { get; init; } = new();

    public required string NodeName { get; init; }

    public NodeSoftware Software { get; init; } = new(FeatureLevel.Current, "");

    public required NodeIdentity Identity { get; init; }

    public required KeyRing Ring { get; init; }

    public required PeerKeys PeerKeys { get; init; }

    /// <summary>This start created the cluster key. There is no cluster to join, so the node founds one immediately.</summary>
    public required bool KeyWasMade { get; init; }

    public required PeerConnector Connector { get; init; }

    /// <summary>Null with <c>--discovery off</c>.</summary>
    public required MdnsDiscovery? Discovery { get; init; }

    public required Published<Underlay> Underlay { get; init; }

    /// <summary>Chooses the advertised address again. Called when new addresses of other nodes are known.</summary>
    public Action<IEnumerable<PeerAddress>> ChooseAddress { get; init; } = _ => { };

    public required CatalogStore Catalog { get; init; }

    public required IClusterConsensus Consensus { get; init; }

    public required IGossipObserver Observer { get; init; }

    /// <summary>Whether a node must wait for its admission, because a removed host could use the old key to join under a new id.</summary>
    public Func<NodeId, bool> AwaitsKeyChange { get; init; } = _ => false;

    public SideChannel Side { get; init; } = new();

    public UrgencyOf UrgencyOf { get; init; } = (_, _) => Urgency.AtOnce;

    /// <inheritdoc cref="GossipOptions.IsReport"/>
    public Func<CatalogEntry, bool> IsReport { get; init; } = _ => false;

    /// <summary>Returns the nodes that gossip must ignore from its start, given the stored catalog.</summary>
    public required Func<IReadOnlyList<CatalogEntry>, IEnumerable<NodeId>> Forgotten { get; init; }

    public required DuplicateNodeDetector Twins { get; init; }

    public required EventLog Events { get; init; }

    public required TimeProvider Time { get; init; }

    public required ILogger Logger { get; init; }
}
