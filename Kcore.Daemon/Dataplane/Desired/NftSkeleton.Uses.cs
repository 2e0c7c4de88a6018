using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane.Desired;

internal static partial class NftSkeleton
{
    /// <summary>What the tables are used for on this node, apart from checking the source addresses of guests.</summary>
    [Flags]
    internal enum Uses
    {
        None = 0,

        /// <summary>There is an overlay. Without one, Kcore does not filter UDP port 4789.</summary>
        Tunnels = 1,

        /// <summary>At least one overlay is encrypted.</summary>
        Mesh = 2,

        /// <summary>
        /// Addresses are translated. With the first chain of this type, the kernel tracks every connection of the host. This costs time
        /// for each packet, including tunnel packets. See <see cref="NeedsTranslation"/>.
        /// </summary>
        Translation = 4,

        /// <summary>At least one network is isolated.</summary>
        Isolation = 8,

        /// <summary>A guest on this node is in a group with rules.</summary>
        Groups = 16,

        /// <summary>Any guest of the cluster can be in a group with rules.</summary>
        Relays = 32,

        /// <summary>At least one network has IPv6.</summary>
        Ipv6 = 64,

        /// <summary>Published ports can lead to guests of other hosts.</summary>
        FarPorts = 128,

        /// <summary>A guest on this node is in a group that limits what it may connect to. <see cref="Groups"/> is set as well.</summary>
        Outgoing = 256,

        /// <summary>A port at the address of the cluster leads to another node.</summary>
        ClusterRelays = 512,

        /// <summary>A guest on this node is on a bridge network of all nodes.</summary>
        Trunks = 1024,

        /// <summary>A guest on this node shares a bridge network with another one whose address is known.</summary>
        LanAddresses = 2048,

        /// <summary>The mesh runs over further links.</summary>
        Links = 4096,

        /// <summary>The host has a public NIC.</summary>
        PublicNics = 8192,

        /// <summary>The nodes reach each other through the mesh, or are about to.</summary>
        Relay = 16384,

        /// <summary>
        /// Rules may depend on the state of a connection. This costs as much as <see cref="Translation"/>, which includes it.
        /// </summary>
        Tracking = 1 << 15,

        /// <summary>There is a routed network.</summary>
        Pods = 1 << 16,

        /// <summary>Kcore has made a bridge trusted in the firewall of the host.</summary>
        OpenedFirewall = 1 << 17,

        /// <summary>A forwarded port leads to a guest in a group with rules.</summary>
        GuardedPorts = 1 << 18,

        /// <summary>A guest on this node has a <see cref="PortGate"/>.</summary>
        Gates = 1 << 19,

        /// <summary>A guest on this node is in a LAN, and may not use the address of a node.</summary>
        LanGuests = 1 << 20,

        /// <summary>The host has a NIC on which it expects no tunnel packets.</summary>
        SilentNics = 1 << 21,
    }

    private static Uses UsesOf(IReadOnlyDictionary<string, ImmutableSortedSet<string>> elements)
    {
        bool translates = NeedsTranslation(elements), hasPods = Has(EntranceFilter.PodBridges);

        // Kubernetes forwards ports to its pods, and a closed network gets replies through a public NIC.
        bool tracks =
            translates || hasPods || Has(ExitFilter.Containers) || (Has(EntranceFilter.PublicNics) && Has(EntranceFilter.Closed4));
        return (Has(Tunnels) ? Uses.Tunnels : Uses.None)
            | (Has(SecretVnis) ? Uses.Mesh : Uses.None)
            | (translates ? Uses.Translation : Uses.None)
            | (tracks ? Uses.Tracking : Uses.None)
            | (hasPods ? Uses.Pods : Uses.None)
            | (Has(HostFilter.Opened) ? Uses.OpenedFirewall : Uses.None)
            | (Has(PortGuard.Guarded4) || Has(PortGuard.Guarded6) ? Uses.GuardedPorts : Uses.None)
            | (Has(PortGate.Ports) ? Uses.Gates : Uses.None)
            | (Has(LanGuard.Guests) ? Uses.LanGuests : Uses.None)
            | (Has(ArpFilter.Silent) ? Uses.SilentNics : Uses.None)
            | (Has(ClusterPortIntent.Relayed) ? Uses.ClusterRelays : Uses.None)
            | (Has(MeshRerouting.Ports) ? Uses.Links : Uses.None)
            | (Has(EntranceFilter.PublicNics) ? Uses.PublicNics : Uses.None)
            | (Has(RelayFilter.Ports) ? Uses.Relay : Uses.None)
            | (Has(Isolated) ? Uses.Isolation : Uses.None)
            | ((Has(Published) || Has(Published6)) && Has(Tunnels) ? Uses.FarPorts : Uses.None)
            | (Has(GroupFilter.Filtered) || Has(OutgoingFilter.Limited) ? Uses.Groups : Uses.None)
            | (Has(OutgoingFilter.Limited) ? Uses.Outgoing : Uses.None)
            | (Has(TrunkFilter.Ports) ? Uses.Trunks : Uses.None)
            | (Has(LanGuard.Ports) ? Uses.LanAddresses : Uses.None)
            | (Has(GroupFilter.Relays) ? Uses.Relays : Uses.None)
            | (Has(Routed6) || Has(Published6) || Has(GuestGuard.Checked6) || Has(GuestGuard.Quiet6) ? Uses.Ipv6 : Uses.None);

        bool Has(string set) => elements.TryGetValue(set, out ImmutableSortedSet<string>? found) && !found.IsEmpty;
    }
}
