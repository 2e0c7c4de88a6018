using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>A network without tunnels. It is either routed with address translation (nat) or bridged to a physical network.</summary>
internal sealed record LocalNetworkIntent
{
    public required string Name { get; init; }

    public required NetworkUid Uid { get; init; }

    /// <summary>At most 15 bytes.</summary>
    public required string Bridge { get; init; }

    /// <summary>True if <see cref="Bridge"/> belongs to the host. Kcore then only adds the ports of its guests.</summary>
    public bool IsOnHostBridge { get; init; }

    /// <summary>The MTU in bytes of the device through which frames leave. There is no tunnel, so nothing is subtracted.</summary>
    public required int Mtu { get; init; }

    /// <summary>Null for a bridge network, which has no gateway address, filter or translation.</summary>
    public NatIntent? Nat { get; init; }

    /// <summary>The device that becomes a port of a bridge network. Null for nat, or if <see cref="Vlan"/> is used instead.</summary>
    public string? Uplink { get; init; }

    public VlanIntent? Vlan { get; init; }

    /// <inheritdoc cref="OverlayIntent.Prefix6"/>
    public IPNetwork? Prefix6 { get; init; }

    /// <inheritdoc cref="OverlayIntent.Obstacle6"/>
    public string? Obstacle6 { get; init; }

    public ImmutableArray<LocalNicIntent> LocalNics { get; init; } = [];

    /// <summary>The addresses that <see cref="LanGuard"/> reserves for their guests. Empty for nat.</summary>
    public ImmutableArray<LanAddress> Addresses { get; init; } = [];

    /// <summary>Why the network cannot be used on this node. Its existing objects stay unchanged.</summary>
    public string? Conflict { get; init; }

    /// <summary>True if <see cref="Conflict"/> ends by itself, when the card of the host has become a port of a bridge.</summary>
    public bool IsWaiting { get; init; }

    /// <summary>Null for a network without an uplink.</summary>
    public LanConnection? Connection { get; init; }
}

/// <summary>How guests of a nat network reach the outside, and how they are reached from there.</summary>
/// <param name="Egress">The gateway interface or the VLAN device. Packets that leave through it are masqueraded.</param>
/// <param name="Range">The addresses for guests.</param>
internal sealed record NatIntent(IPAddress Gateway, int PrefixLength, string Egress, GuestRange Range, ImmutableArray<PublishedPort> Ports)
{
    /// <summary>The router behind <see cref="Egress"/> and its subnet. Null if guests use the routes of the host.</summary>
    public (IPAddress Address, IPNetwork Subnet)? Router { get; init; }
}

/// <summary>A VLAN device of Kcore on a device of the host.</summary>
/// <param name="Address">The external address of a nat network, which Kcore assigns to the device; null if there is none.</param>
internal sealed record VlanIntent(string Parent, int Id, string Device, IPAddress? Address = null, int PrefixLength = 0)
{
    /// <summary>The gateway that the guests of a bridge network have in the VLAN. Null for a nat network.</summary>
    public IPAddress? Gateway { get; init; }
}
