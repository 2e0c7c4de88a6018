using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

/// <summary>Converts RTM_NEWLINK and RTM_DELLINK messages into <see cref="LinkInfo"/>.</summary>
internal static class LinkDecoder
{
    /// <summary>Returns the address family of the message. Notifications about bridge port settings have AF_BRIDGE.</summary>
    internal static byte FamilyOf(scoped in NetlinkMessage message) => message.Body(Ifla.BodyBytes)[0];

    internal static LinkInfo Decode(scoped in NetlinkMessage message)
    {
        ReadOnlySpan<byte> body = message.Body(Ifla.BodyBytes);

        // Collect the values in local variables. A host can have thousands of links, and copying the record for each attribute would dominate the runtime.
        string name = "";
        string? alias = null;
        PhysicalAddress? mac = null;
        int mtu = 0;
        int? linked = null, linkedNamespace = null, master = null;
        uint group = 0;
        byte state = 0;
        ImmutableArray<string> altNames = [];
        LinkDetails details = default;
        LinkSettings settings = default;
        AttributeReader attributes = message.Attributes(Ifla.BodyBytes);
        while (attributes.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case Ifla.Name:
                    name = attribute.AsString();
                    break;
                case Ifla.Address:
                    mac = attribute.AsMac();
                    break;
                case Ifla.Mtu:
                    mtu = attribute.AsInt32();
                    break;
                case Ifla.Link:
                    linked = Index(attribute);
                    break;
                case Ifla.LinkNamespaceId:
                    linkedNamespace = attribute.AsInt32();
                    break;
                case Ifla.Master:
                    master = Index(attribute);
                    break;
                case Ifla.Group:
                    group = attribute.AsUInt32();
                    break;
                case Ifla.Alias:
                    alias = attribute.AsString();
                    break;
                case Ifla.OperationalState:
                    state = attribute.AsByte();
                    break;
                case Ifla.PropertyList:
                    altNames = AltNames(attribute.Nested);
                    break;
                case Ifla.LinkInfo:
                    details = Details(attribute.Nested);
                    break;
                case Ifla.AddressFamilies when body[0] != Family.Bridge:
                    settings = Settings(attribute.Nested);
                    break;
            }
        }

        var flags = (LinkFlags)BinaryPrimitives.ReadUInt32LittleEndian(body[8..]);
        return new LinkInfo
        {
            Index = BinaryPrimitives.ReadInt32LittleEndian(body[4..]),
            HardwareType = BinaryPrimitives.ReadUInt16LittleEndian(body[2..]),
            Flags = flags,
            Name = name,
            Mac = mac,
            Mtu = mtu,
            LinkedIndex = linked,
            LinkNamespaceId = linkedNamespace,
            Master = master,
            Group = group,
            Alias = alias,
            OperationalState = state,
            AltNames = altNames,
            Settings = settings,
            Kind = details.Kind,
            IsMultiQueue = details.Tun.IsMultiQueue,
            TapOwner = details.Tun.Owner,
            IsTapOpen = details.Kind == "tun" && (details.Tun.HasQueues || flags.HasFlag(LinkFlags.LowerUp)),
            Bridge = details.Bridge,
            Vxlan = details.Vxlan,
            Vlan = details.Vlan,
            Port = details.Port,
        };
    }

    /// <summary>The content of the attribute IFLA_LINKINFO.</summary>
    private readonly record struct LinkDetails(
        string? Kind, BridgeInfo? Bridge, VxlanInfo? Vxlan, VlanInfo? Vlan, BridgePortInfo? Port, TunDetails Tun);

    /// <param name="HasQueues">The kernel reports the open queues only of a device that can have several.</param>
    private readonly record struct TunDetails(bool IsMultiQueue, uint? Owner, bool HasQueues);

    /// <summary>
    /// Decodes IFLA_AF_SPEC, which contains the complete settings arrays of IPv4 and IPv6. The positions are defined in linux/ip.h (counted from 1) and
    /// linux/ipv6.h (counted from 0). Do not call this for messages with AF_BRIDGE, where the same attribute numbers contain VLANs.
    /// </summary>
    private static LinkSettings Settings(AttributeReader families)
    {
        const int reversePathFilter = 8 - 1, arpIgnore = 19 - 1, acceptRouterAdvertisements = 3, disableIpv6 = 26, addressGeneration = 47;
        LinkSettings settings = default;
        while (families.TryRead(out NetlinkAttribute family))
        {
            AttributeReader nested = family.Nested;
            while (family.Type is Ifla.Inet or Ifla.Inet6 && nested.TryRead(out NetlinkAttribute attribute))
            {
                settings = (family.Type, attribute.Type) switch
                {
                    (Ifla.Inet, Ifla.InetSettings) => settings with { ReversePathFilter = Place(attribute, reversePathFilter), ArpIgnore = Place(attribute, arpIgnore) },
                    (Ifla.Inet6, Ifla.Inet6Settings) => settings with
                    {
                        AcceptRouterAdvertisements = Place(attribute, acceptRouterAdvertisements),
                        DisableIpv6 = Place(attribute, disableIpv6),
                        AddressGeneration = Place(attribute, addressGeneration),
                    },
                    _ => settings,
                };
            }
        }

        return settings;
    }

    private static int? Place(NetlinkAttribute array, int place) =>
        array.Value.Length >= (place + 1) * 4 ? BinaryPrimitives.ReadInt32LittleEndian(array.Value[(place * 4)..]) : null;

    private static int? Index(NetlinkAttribute attribute) => attribute.AsInt32() is var index and not 0 ? index : null;

    private static ImmutableArray<string> AltNames(AttributeReader list)
    {
        List<string> names = [];
        while (list.TryRead(out NetlinkAttribute attribute))
        {
            if (attribute.Type == Ifla.AlternativeName)
            {
                names.Add(attribute.AsString());
            }
        }

        return [.. names];
    }

    private static LinkDetails Details(AttributeReader info)
    {
        string? kind = null;
        string? portKind = null;
        AttributeReader data = default;
        AttributeReader portData = default;
        while (info.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case Ifla.InfoKind:
                    kind = attribute.AsString();
                    break;
                case Ifla.InfoData:
                    data = attribute.Nested;
                    break;
                case Ifla.InfoPortKind:
                    portKind = attribute.AsString();
                    break;
                case Ifla.InfoPortData:
                    portData = attribute.Nested;
                    break;
            }
        }

        return new LinkDetails(
            kind,
            kind == "bridge" ? Bridge(data) : null,
            kind == "vxlan" ? Vxlan(data) : null,
            kind == "vlan" ? Vlan(data) : null,
            portKind == "bridge" ? Port(portData) : null,
            kind == "tun" ? Tun(data) : default);
    }

    private static TunDetails Tun(AttributeReader data)
    {
        TunDetails tun = default;
        while (data.TryRead(out NetlinkAttribute attribute))
        {
            tun = attribute.Type switch
            {
                Ifla.TunOwner => tun with { Owner = attribute.AsUInt32() },
                Ifla.TunMultiQueue => tun with { IsMultiQueue = attribute.AsByte() != 0 },
                Ifla.TunQueues or Ifla.TunDisabledQueues when attribute.AsUInt32() > 0 => tun with { HasQueues = true },
                _ => tun,
            };
        }

        return tun;
    }

    private static BridgeInfo Bridge(AttributeReader data)
    {
        bool stp = false, snooping = false, filters = false;
        uint delay = 0, ageing = 0;
        while (data.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case Ifla.BridgeStp:
                    stp = attribute.AsUInt32() != 0;
                    break;
                case Ifla.BridgeForwardDelay:
                    delay = attribute.AsUInt32();
                    break;
                case Ifla.BridgeSnooping:
                    snooping = attribute.AsByte() != 0;
                    break;
                case Ifla.BridgeVlanFiltering:
                    filters = attribute.AsByte() != 0;
                    break;
                case Ifla.BridgeAgeing:
                    ageing = attribute.AsUInt32();
                    break;
            }
        }

        return new BridgeInfo(stp, delay, snooping, ageing) { FiltersVlans = filters };
    }

    private static VlanInfo Vlan(AttributeReader data)
    {
        var vlan = new VlanInfo(0, 0);
        while (data.TryRead(out NetlinkAttribute attribute))
        {
            vlan = attribute.Type switch
            {
                Ifla.VlanId => vlan with { Id = attribute.AsUInt16() },
                Ifla.VlanProtocol => vlan with { Protocol = attribute.AsUInt16BigEndian() },
                _ => vlan,
            };
        }

        return vlan;
    }

    private static VxlanInfo Vxlan(AttributeReader data)
    {
        uint vni = 0;
        IPAddress? local = null, remote = null;
        ushort port = 0;
        byte ttl = 0;
        int? underlay = null;
        bool learning = false, proxy = false, metadata = false;
        while (data.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case Ifla.VxlanId:
                    vni = attribute.AsUInt32();
                    break;
                case Ifla.VxlanLocal or Ifla.VxlanLocal6:
                    local = attribute.AsAddress();
                    break;
                case Ifla.VxlanGroup or Ifla.VxlanGroup6:
                    remote = attribute.AsAddress();
                    break;
                case Ifla.VxlanPort:
                    port = attribute.AsUInt16BigEndian();
                    break;
                case Ifla.VxlanLearning:
                    learning = attribute.AsByte() != 0;
                    break;
                case Ifla.VxlanTtl:
                    ttl = attribute.AsByte();
                    break;
                case Ifla.VxlanLink:
                    underlay = Index(attribute);
                    break;
                case Ifla.VxlanProxy:
                    proxy = attribute.AsByte() != 0;
                    break;
                case Ifla.VxlanMetadata:
                    metadata = attribute.AsByte() != 0;
                    break;
            }
        }

        return new VxlanInfo
        {
            Vni = vni,
            Local = local,
            Remote = remote,
            Port = port,
            Learning = learning,
            Ttl = ttl,
            Underlay = underlay,
            Proxy = proxy,
            CollectMetadata = metadata,
        };
    }

    private static BridgePortInfo Port(AttributeReader data)
    {
        bool hairpin = false, guard = false, learning = false, unicast = false, multicast = false, broadcast = false, suppress = false, isolated = false, locked = false;
        while (data.TryRead(out NetlinkAttribute attribute))
        {
            switch (attribute.Type)
            {
                case Ifla.PortHairpin:
                    hairpin = attribute.AsByte() != 0;
                    break;
                case Ifla.PortGuard:
                    guard = attribute.AsByte() != 0;
                    break;
                case Ifla.PortLearning:
                    learning = attribute.AsByte() != 0;
                    break;
                case Ifla.PortUnicastFlood:
                    unicast = attribute.AsByte() != 0;
                    break;
                case Ifla.PortMulticastFlood:
                    multicast = attribute.AsByte() != 0;
                    break;
                case Ifla.PortBroadcastFlood:
                    broadcast = attribute.AsByte() != 0;
                    break;
                case Ifla.PortNeighbourSuppress:
                    suppress = attribute.AsByte() != 0;
                    break;
                case Ifla.PortIsolated:
                    isolated = attribute.AsByte() != 0;
                    break;
                case Ifla.PortLocked:
                    locked = attribute.AsByte() != 0;
                    break;
            }
        }

        return new BridgePortInfo
        {
            Hairpin = hairpin,
            BpduGuard = guard,
            Learning = learning,
            UnicastFlood = unicast,
            MulticastFlood = multicast,
            BroadcastFlood = broadcast,
            NeighbourSuppress = suppress,
            Isolated = isolated,
            Locked = locked,
        };
    }
}
