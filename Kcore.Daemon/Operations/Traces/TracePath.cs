using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The connection that a trace follows. At least one end is in the cluster, and all but a sending node have an address.</summary>
/// <param name="To">The end to which the source connects.</param>
/// <param name="Last">The end that answers. It differs from <paramref name="To"/> for a forwarded port.</param>
internal sealed record TracePath(TraceEnd From, TraceEnd To, TracedPort Port, TraceEnd Last, TracedPort LastPort)
{
    public bool IsForwarded => Last != To;

    /// <summary>The address of the host by which a guest of the LAN would reach a network of Kcore. Null for other connections.</summary>
    public IPAddress? Router { get; init; }

    /// <summary>The node that sends the probes. Those of an address outside begin where they enter the cluster.</summary>
    public NodeId Sender => Nodes[0];

    /// <summary>The nodes that the probes cross, in order.</summary>
    public ImmutableArray<NodeId> Nodes
    {
        get
        {
            NodeId[] all = [.. new[] { From.Host, To.Node, Last.Node }.OfType<NodeId>()];
            return [.. all.Where((node, index) => index == 0 || node != all[index - 1])];
        }
    }

    public bool IsEncrypted => new[] { From, Last }.Any(end => end.Guest?.Network.Spec.EncryptionInEffect == Encryption.Wireguard);

    /// <summary>A ping does not follow a forwarded port, and machines outside often drop large ones.</summary>
    public bool MeasuresMtu =>
        !IsForwarded && From.Node is not null && To.Node is not null && (Nodes.Length > 1 || !From.IsNode || !To.IsNode);

    /// <summary>The address whose MAC a sending guest needs. Null if the source is no guest.</summary>
    public IPAddress? NextHop
    {
        get
        {
            if (From.Guest is not { Network: var network } guest)
            {
                return null;
            }

            IPAddress target = To.Address!;
            bool isIpv6 = target.AddressFamily == AddressFamily.InterNetworkV6;
            if (TraceEnds.Contains(network, target) || To.Guest?.Network.Uid == network.Uid)
            {
                return target;
            }

            if (guest.IsInLan)
            {
                // Kcore does not know the IPv6 router of a LAN, and not every LAN has a known gateway.
                return Router ?? (isIpv6 || !network.Spec.HasGateway ? target : network.Spec.Gateway);
            }

            return isIpv6 ? Ipv6.Router : network.Spec.Gateway;
        }
    }
}
