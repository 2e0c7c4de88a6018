using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>
/// Request of <c>kctl set network</c>, <c>kctl publish</c> and <c>kctl unpublish</c>. It names only what changes, so that others can change the same network at the
/// same time. Null leaves a setting as it is. The settings mean the same as in <see cref="CreateNetworkRequest"/>.
/// </summary>
public sealed record ChangeNetworkRequest
{
    /// <summary>Port rules to add, such as <c>443:web-01:443</c>. Those that the network has already stay.</summary>
    public ImmutableArray<string>? Publish { get; init; }

    /// <summary>Port rules to remove, as <c>GET /v1/networks?specs=true</c> shows them. Those that the network does not have are ignored.</summary>
    public ImmutableArray<string>? Unpublish { get; init; }

    public string? ExternalIp { get; init; }

    /// <summary>
    /// The new uplink. <c>auto</c> lets Kcore choose it. In a network on all nodes, the parameter <c>targetNode</c> restricts the change to one node.
    /// </summary>
    public string? Uplink { get; init; }

    /// <summary><c>none</c> removes the router.</summary>
    public string? VlanRouter { get; init; }

    public bool? EnableOutboundNat { get; init; }

    public bool? Isolated { get; init; }

    public bool? PublicAccess { get; init; }

    /// <summary>Interrupts the traffic between the nodes briefly, and changes the MTU of guests at their next start.</summary>
    public string? Encryption { get; init; }

    public bool? Dhcp { get; init; }

    public string? Adopt { get; init; }

    /// <summary>False also removes <see cref="Ipv6Prefix"/>.</summary>
    public bool? Ipv6 { get; init; }

    public string? Ipv6Prefix { get; init; }
}
