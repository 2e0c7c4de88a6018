using System.Collections.Immutable;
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
}

/// <summary>The device that connects one node to a bridge network on all nodes (<see cref="NetworkSpec.AllNodes"/>).</summary>
/// <param name="Name">The card, or its bridge if the card is a port of a bridge of the host.</param>
internal sealed record LanDevice(string Name, LanDeviceUse Use)
{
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
            _ => LanDeviceUse.HostCard,
        });
    }

    public static bool IsEthernet(HostInterface device) => device is { IsOwn: false, Kind: InterfaceKind.Link or InterfaceKind.Pair or InterfaceKind.Bridge };
}
