using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Routing;

/// <summary>
/// A routed network on this node: each node has a subnet for its containers, and a route to the subnet of every other node. Other programs, such as the CNI plugin
/// <c>bridge</c>, connect the containers on the node itself.
/// </summary>
/// <param name="Range">The range that contains all subnets.</param>
/// <param name="HasSubnet">False until the log has assigned a subnet to this node.</param>
/// <param name="Others">The subnets of the other nodes.</param>
internal sealed record RoutedIntent(string Name, IPNetwork Range, bool OutboundNat, bool HasSubnet, ImmutableArray<RemoteSubnet> Others)
{
    /// <inheritdoc cref="Desired.OverlayIntent.Prefix6"/>
    public IPNetwork? Prefix6 { get; init; }

    /// <inheritdoc cref="Desired.OverlayIntent.Obstacle6"/>
    public string? Obstacle6 { get; init; }

    /// <summary>True if this node has no subnet, and none is free.</summary>
    public bool IsExhausted { get; init; }

    /// <inheritdoc cref="Desired.OverlayIntent.IsClosed"/>
    public bool IsClosed { get; init; }

    public static RoutedIntent Of(Network network, CatalogView view, NodeId self)
    {
        LeaseFact[] subnets = [.. view.Leases.Values.Where(l => l.Network == network.Uid && !l.IsReserved).OrderBy(l => l.AttachmentId)];
        return new RoutedIntent(
            network.Name,
            network.Spec.Subnet,
            network.Spec.OutboundNat,
            subnets.Any(l => l.Node == self),
            [.. subnets.Where(l => l.Node != self).Select(l => new RemoteSubnet(l.Node, NodeSubnets.Of(network.Spec, l.Address)))])
        {
            IsClosed = !network.Spec.AllowsPublicAccess,
            IsExhausted = subnets.Length >= NodeSubnets.Count(network.Spec) && subnets.All(l => l.Node != self),
        };
    }

    public bool Equals(RoutedIntent? other) =>
        other is not null && Name == other.Name && Range.Equals(other.Range) && OutboundNat == other.OutboundNat && HasSubnet == other.HasSubnet
        && Prefix6 == other.Prefix6 && Obstacle6 == other.Obstacle6 && IsExhausted == other.IsExhausted && IsClosed == other.IsClosed
        && Others.SequenceEqual(other.Others);

    public override int GetHashCode() => HashCode.Combine(Name, Others.Length);
}

internal sealed record RemoteSubnet(NodeId Node, IPNetwork Subnet);
