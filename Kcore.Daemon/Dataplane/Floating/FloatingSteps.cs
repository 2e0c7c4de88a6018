using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>A NIC of this node that may use other addresses than its own.</summary>
/// <param name="Senders">The sender addresses of its ARP frames since the last report.</param>
internal sealed record ArpReport(NetworkUid Network, AttachmentId Nic, string Name, ImmutableArray<IPAddress> Senders);

/// <summary>What the node has to do for floating addresses.</summary>
/// <param name="Writes">Changes of the node's claims.</param>
/// <param name="Probes">ARP requests to send to guests.</param>
/// <param name="Moves">The addresses that another guest has now, for events.</param>
/// <param name="Next">When more steps are due. Null if the node has neither claims nor guests that may make some.</param>
internal sealed record FloatingSteps(
    ImmutableArray<LocalWrite> Writes,
    ImmutableArray<(AttachmentId Nic, IPAddress Address)> Probes,
    ImmutableArray<(string Network, string Text)> Moves,
    ImmutableArray<Finding> Findings,
    TimeSpan? Next);
