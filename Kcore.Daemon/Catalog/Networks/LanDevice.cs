using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

internal enum LanDeviceUse
{
    /// <summary>The host has no such device, or the device cannot carry Ethernet frames to a switch.</summary>
    Unusable,

    /// <summary>A bridge that the data plane did not create. Guests become its ports.</summary>
    HostBridge,

    /// <summary>A card that the host itself uses. The data plane waits until it is a port of a bridge. A VLAN can use it at once.</summary>
    HostCard,

    /// <summary>A card without addresses. The data plane makes it a port of the network's bridge.</summary>
    SpareCard,

    /// <summary>No device is named, and the host has no address in the subnet of the network. Its card may lead to another LAN.</summary>
    OtherLan,

    /// <summary>A card whose subnets have no room for guests, as on a rented server with a /32. A VLAN can use it.</summary>
    NoLan,
}

/// <summary>The device that connects one node to a bridge network on all nodes (<see cref="NetworkSpec.AllNodes"/>).</summary>
/// <param name="Name">The card, or its bridge if the card is a port of a bridge of the host.</param>
internal sealed record LanDevice(string Name, LanDeviceUse Use)
{
    /// <summary>A /30 has only the host and its gateway.</summary>
    private const int LanPrefixMax = 29;

    /// <summary>Explains <see cref="LanDeviceUse.NoLan"/>.</summary>
    public string NoLanText => $"{Name} leads to no LAN, because its subnet has no address for a guest";

    /// <exception cref="RefusedException">FailedPrecondition: the device leads to no LAN.</exception>
    public void RequireLan()
    {
        if (Use != LanDeviceUse.NoLan)
        {
            return;
        }

        throw new NetworkConflictException(
            ErrorCode.FailedPrecondition,
            NoLanText,
            [
                "a provider may block a server that sends frames with the MACs of guests",
                "guests of a vxlan network reach the outside with the address of the host, and are reached by forwarded ports",
                "if your provider has given you addresses and MACs for guests, create a bridge, and name it with --uplink",
            ],
            OtherSubnets.Gateways(24).Select(AsOverlay));

        static Func<CreateNetworkRequest, CreateNetworkRequest> AsOverlay(string gateway) =>
            request => new CreateNetworkRequest { Name = request.Name, Type = "vxlan", GatewayIp = gateway };
    }

    /// <summary>Returns the device that the network names for this node, otherwise the device of the host's address in the LAN.</summary>
    public static LanDevice Of(NetworkSpec spec, NodeId self, Underlay underlay, ImmutableArray<HostInterface> devices)
    {
        if (spec.UplinkOf(self) is { } named)
        {
            return Named(named, underlay, devices);
        }

        // The default route can lead into a VPN, and the advertised address can be in a LAN that only the nodes use. So the subnet decides, if it is known.
        HostInterface[] usable =
            [.. devices.Where(IsEthernet).OrderBy(d => d.DefaultRouteMetric ?? uint.MaxValue).ThenBy(d => d.Name, StringComparer.Ordinal)];
        string usual = underlay.MissingGateway
            ?? (Array.Find(usable, d => d.Name == underlay.Egress) ?? Array.Find(usable, d => d.DefaultRouteMetric is not null))?.Name
            ?? underlay.Advertised.Interface;
        return spec is not { VlanId: 0, HasGateway: true } ? Named(usual, underlay, devices)
            : Array.Find(usable, d => d.Subnets.Any(s => s.Contains(spec.Gateway))) is { } inLan ? Named(inLan.Name, underlay, devices)
            : new LanDevice(usual, LanDeviceUse.OtherLan);
    }

    /// <summary>Returns how a network uses the device with this name.</summary>
    public static LanDevice Named(string name, Underlay underlay, ImmutableArray<HostInterface> devices)
    {
        HostInterface? card = devices.FirstOrDefault(d => d.Name == name);
        if (card?.Master is { } master && devices.FirstOrDefault(d => d.Name == master) is { IsOwn: false, Kind: InterfaceKind.Bridge })
        {
            return new LanDevice(master, LanDeviceUse.HostBridge);
        }

        // The advertised device counts also without an address: at boot, its DHCP client may not have a lease yet.
        bool isNeeded = name == underlay.Advertised.Interface || name == underlay.Egress;
        return new LanDevice(name, card switch
        {
            null => LanDeviceUse.Unusable,
            _ when !IsEthernet(card) => LanDeviceUse.Unusable,
            { Kind: InterfaceKind.Bridge } => LanDeviceUse.HostBridge,
            { Addresses.IsEmpty: true, DefaultRouteMetric: null } when !isNeeded => LanDeviceUse.SpareCard,
            { Subnets.IsEmpty: false } when card.Subnets.All(subnet => subnet.PrefixLength > LanPrefixMax) => LanDeviceUse.NoLan,
            _ => LanDeviceUse.HostCard,
        });
    }

    public static bool IsEthernet(HostInterface device) => device is { IsOwn: false, Kind: InterfaceKind.Link or InterfaceKind.Pair or InterfaceKind.Bridge };
}
