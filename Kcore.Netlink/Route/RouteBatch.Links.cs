using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

public sealed partial class RouteBatch
{
    /// <summary>ETH_P_8021Q (linux/if_ether.h).</summary>
    private const ushort Ethernet8021Q = 0x8100;

    private const ushort CreateNew = Nlm.Create | Nlm.Exclusive;
    private const byte AddressGenerationAutomatic = 0;
    private const byte AddressGenerationNone = 1;

    /// <summary>Creates a bridge. Fails with EEXIST if the name or index is in use.</summary>
    public int CreateBridge(BridgeSpec spec)
    {
        Check(spec);
        return Add($"create the bridge {spec.Name}", 0, Nlm.NewLink, CreateNew, (ref writer) =>
        {
            PutLink(ref writer, spec);
            NestToken info = BeginInfo(ref writer, "bridge", out NestToken data);
            writer.PutUInt32(Ifla.BridgeStp, 0);
            writer.PutUInt32(Ifla.BridgeForwardDelay, 0);
            writer.PutByte(Ifla.BridgeSnooping, spec.MulticastSnooping ? (byte)1 : (byte)0);
            if (spec.Ageing is { } ageing)
            {
                writer.PutUInt32(Ifla.BridgeAgeing, checked((uint)(ageing.Ticks / (TimeSpan.TicksPerSecond / 100))));
            }

            writer.EndNested(data);
            writer.EndNested(info);
        });
    }

    /// <summary>Creates a VXLAN device with MTU, MAC, master, group and state in one message. Fails with EEXIST if the name, index or VNI is in use.</summary>
    public int CreateVxlan(VxlanSpec spec)
    {
        Check(spec);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(spec.Vni, 0xffffffu);
        CheckMtu(spec.Mtu);
        return Add($"create the VXLAN device {spec.Name}", 0, Nlm.NewLink, CreateNew, (ref writer) =>
        {
            PutLink(ref writer, spec);
            PutMtu(ref writer, spec.Mtu);
            NestToken info = BeginInfo(ref writer, "vxlan", out NestToken data);
            writer.PutUInt32(Ifla.VxlanId, spec.Vni);
            PutLocal(ref writer, spec.Local);
            if (spec.Underlay is { } underlay)
            {
                writer.PutInt32(Ifla.VxlanLink, underlay);
            }

            writer.PutByte(Ifla.VxlanTtl, spec.Ttl);
            writer.PutByte(Ifla.VxlanLearning, 0);
            writer.PutUInt16BigEndian(Ifla.VxlanPort, spec.Port);
            writer.EndNested(data);
            writer.EndNested(info);
        });
    }

    /// <summary>
    /// Creates an 802.1Q VLAN device. Fails with EEXIST if the name, the index or the VLAN id on this parent is in use, and with EOPNOTSUPP if the kernel does
    /// not support VLANs.
    /// </summary>
    public int CreateVlan(VlanSpec spec)
    {
        Check(spec);
        CheckIndex(spec.Parent);
        CheckMtu(spec.Mtu);
        ArgumentOutOfRangeException.ThrowIfZero(spec.Id);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(spec.Id, (ushort)4094);
        return Add($"create the VLAN device {spec.Name}", 0, Nlm.NewLink, CreateNew, (ref writer) =>
        {
            PutLink(ref writer, spec);
            writer.PutInt32(Ifla.Link, spec.Parent);
            PutMtu(ref writer, spec.Mtu);
            NestToken info = BeginInfo(ref writer, "vlan", out NestToken data);
            writer.PutUInt16(Ifla.VlanId, spec.Id);
            writer.PutUInt16BigEndian(Ifla.VlanProtocol, Ethernet8021Q);
            writer.EndNested(data);
            writer.EndNested(info);
        });
    }

    /// <summary>
    /// Creates a WireGuard device. Fails with EEXIST if the name or index is in use, and with EOPNOTSUPP if the kernel does not support WireGuard.
    /// </summary>
    public int CreateWireguard(WireguardSpec spec)
    {
        Check(spec);
        CheckMtu(spec.Mtu);
        return Add($"create the WireGuard device {spec.Name}", 0, Nlm.NewLink, CreateNew, (ref writer) =>
        {
            PutLink(ref writer, spec);
            PutMtu(ref writer, spec.Mtu);
            NestToken info = BeginInfo(ref writer, "wireguard", out NestToken data);
            writer.EndNested(data);
            writer.EndNested(info);
        });
    }

    /// <summary>Changes an existing VXLAN device. Its index and forwarding entries are preserved.</summary>
    public int ChangeVxlan(int linkIndex, VxlanChange change)
    {
        CheckIndex(linkIndex);
        return Add("change the VXLAN device", linkIndex, Nlm.NewLink, 0, (ref writer) =>
        {
            PutLinkBody(ref writer, linkIndex, null);
            NestToken info = BeginInfo(ref writer, "vxlan", out NestToken data);
            if (change.Local is { } local)
            {
                PutLocal(ref writer, local);
            }

            if (change.Underlay is { } underlay)
            {
                writer.PutInt32(Ifla.VxlanLink, underlay);
            }

            if (change.Ttl is { } ttl)
            {
                writer.PutByte(Ifla.VxlanTtl, ttl);
            }

            if (change.Learning is { } learning)
            {
                writer.PutByte(Ifla.VxlanLearning, learning ? (byte)1 : (byte)0);
            }

            writer.EndNested(data);
            writer.EndNested(info);
        });
    }

    /// <summary>Creates a virtual Ethernet pair. The peer is created directly in its own namespace and never appears in this one.</summary>
    public int CreateVeth(VethSpec spec)
    {
        Check(spec);
        CheckName(spec.PeerName);
        CheckMtu(spec.Mtu);
        CheckMtu(spec.PeerMtu);
        return Add($"create the virtual Ethernet pair {spec.Name}", 0, Nlm.NewLink, CreateNew, (ref writer) =>
        {
            PutLink(ref writer, spec);
            PutMtu(ref writer, spec.Mtu);
            NestToken info = BeginInfo(ref writer, "veth", out NestToken data);
            NestToken peer = writer.BeginNested(Ifla.VethPeer, marked: false);
            PutLinkBody(ref writer, spec.PeerIndex, null);
            writer.PutString(Ifla.Name, spec.PeerName);
            if (spec.PeerMac is { } mac)
            {
                writer.PutMac(Ifla.Address, mac);
            }

            PutMtu(ref writer, spec.PeerMtu);
            if (spec.PeerNamespace is { } ns)
            {
                PutNamespace(ref writer, ns);
            }

            writer.EndNested(peer);
            writer.EndNested(data);
            writer.EndNested(info);
        });
    }

    /// <summary>Changes MTU, state, master, group, alias, MAC, name or namespace of a link in one message.</summary>
    public int ChangeLink(int linkIndex, LinkChange change)
    {
        CheckIndex(linkIndex);
        CheckMtu(change.Mtu);
        if (change.Name is not null)
        {
            CheckName(change.Name);
        }

        return Add("change the link", linkIndex, Nlm.SetLink, 0, (ref writer) =>
        {
            PutLinkBody(ref writer, linkIndex, change.Up);
            if (change.Name is { } name)
            {
                writer.PutString(Ifla.Name, name);
            }

            if (change.Mac is { } mac)
            {
                writer.PutMac(Ifla.Address, mac);
            }

            PutMtu(ref writer, change.Mtu);
            if (change.Master is { } master)
            {
                writer.PutInt32(Ifla.Master, master);
            }

            if (change.Alias is { } alias)
            {
                PutAlias(ref writer, alias);
            }

            if (change.Group is { } group)
            {
                writer.PutUInt32(Ifla.Group, group);
            }

            if (change.GenerateIpv6Address is { } generate)
            {
                NestToken families = writer.BeginNested(Ifla.AddressFamilies);
                NestToken inet6 = writer.BeginNested(Ifla.Inet6);
                writer.PutByte(
                    Ifla.Inet6AddressGeneration, generate ? AddressGenerationAutomatic : AddressGenerationNone);
                writer.EndNested(inet6);
                writer.EndNested(families);
            }

            if (change.Namespace is { } ns)
            {
                PutNamespace(ref writer, ns);
            }
        });
    }

    /// <summary>
    /// Sets flags of a bridge port. The kernel accepts them only in a separate message, neither at creation nor together with <see cref="ChangeLink"/>.
    /// </summary>
    public int ChangeBridgePort(int linkIndex, BridgePortChange change)
    {
        CheckIndex(linkIndex);
        return Add("change the bridge port", linkIndex, Nlm.SetLink, 0, (ref writer) =>
        {
            Span<byte> body = writer.Take(Ifla.BodyBytes);
            body[0] = Family.Bridge;
            BinaryPrimitives.WriteInt32LittleEndian(body[4..], linkIndex);
            NestToken info = writer.BeginNested(Ifla.ProtocolInfo);
            PutFlag(ref writer, Ifla.PortHairpin, change.Hairpin);
            PutFlag(ref writer, Ifla.PortGuard, change.BpduGuard);
            PutFlag(ref writer, Ifla.PortLearning, change.Learning);
            PutFlag(ref writer, Ifla.PortUnicastFlood, change.UnicastFlood);
            PutFlag(ref writer, Ifla.PortMulticastFlood, change.MulticastFlood);
            PutFlag(ref writer, Ifla.PortBroadcastFlood, change.BroadcastFlood);
            PutFlag(ref writer, Ifla.PortNeighbourSuppress, change.NeighbourSuppress);
            PutFlag(ref writer, Ifla.PortIsolated, change.Isolated);
            PutFlag(ref writer, Ifla.PortLocked, change.Locked);
            writer.EndNested(info);
        });
    }

    /// <summary>Makes a bridge device itself a tagged member of a VLAN, as <c>bridge vlan add dev BRIDGE vid ID self</c> does.</summary>
    public int AddBridgeVlan(int bridgeIndex, ushort id)
    {
        // BRIDGE_FLAGS_SELF (linux/if_bridge.h).
        const ushort self = 2;
        CheckIndex(bridgeIndex);
        ArgumentOutOfRangeException.ThrowIfZero(id);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(id, (ushort)4094);
        return Add($"add VLAN {id} to the bridge", bridgeIndex, Nlm.SetLink, 0, (ref writer) =>
        {
            Span<byte> body = writer.Take(Ifla.BodyBytes);
            body[0] = Family.Bridge;
            BinaryPrimitives.WriteInt32LittleEndian(body[4..], bridgeIndex);
            NestToken bridge = writer.BeginNested(Ifla.AddressFamilies, marked: false);
            writer.PutUInt16(Ifla.BridgeFlags, self);

            // struct bridge_vlan_info: flags and id, 16 bits each.
            writer.PutUInt32(Ifla.BridgeVlan, (uint)id << 16);
            writer.EndNested(bridge);
        });
    }

    /// <summary>Adds an alternative name of up to 127 bytes. Fails with EEXIST if any link has this name.</summary>
    public int AddAltName(int linkIndex, string name)
    {
        CheckIndex(linkIndex);
        LinkName.CheckAlternative(name);
        return Add("add an alternative name", linkIndex, Nlm.NewLinkProperty, CreateNew | Nlm.Append, (ref writer) =>
        {
            PutLinkBody(ref writer, linkIndex, null);
            NestToken list = writer.BeginNested(Ifla.PropertyList);
            writer.PutString(Ifla.AlternativeName, name);
            writer.EndNested(list);
        });
    }

    /// <summary>Deletes a link. Fails with ENODEV if it no longer exists and with EOPNOTSUPP for hardware devices.</summary>
    public int DeleteLink(int linkIndex)
    {
        CheckIndex(linkIndex);
        return Add("delete the link", linkIndex, Nlm.DelLink, 0, (ref writer) => PutLinkBody(ref writer, linkIndex, null));
    }

    private static void Check(LinkSpec spec)
    {
        CheckName(spec.Name);
        ArgumentOutOfRangeException.ThrowIfNegative(spec.Index);
    }

    private static void CheckName(string name) => LinkName.Check(name);

    private static void CheckIndex(int linkIndex) => ArgumentOutOfRangeException.ThrowIfNegativeOrZero(linkIndex);

    private static void CheckMtu(int? mtu)
    {
        if (mtu is { } bytes)
        {
            // 68 is the kernel's minimum for IPv4 (ETH_MIN_MTU). The maximum depends on the device, and the kernel reports it in its error.
            ArgumentOutOfRangeException.ThrowIfLessThan(bytes, 68);
            ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes, ushort.MaxValue);
        }
    }

    private static void PutLink(ref MessageWriter writer, LinkSpec spec)
    {
        PutLinkBody(ref writer, spec.Index, spec.Up ? true : null);
        writer.PutString(Ifla.Name, spec.Name);
        if (spec.Mac is { } mac)
        {
            writer.PutMac(Ifla.Address, mac);
        }

        if (spec.Master is { } master)
        {
            writer.PutInt32(Ifla.Master, master);
        }

        writer.PutUInt32(Ifla.Group, spec.Group);
    }

    /// <summary><c>struct ifinfomsg</c>: family, pad, type, index, flags, change mask.</summary>
    private static void PutLinkBody(ref MessageWriter writer, int index, bool? up)
    {
        Span<byte> body = writer.Take(Ifla.BodyBytes);
        BinaryPrimitives.WriteInt32LittleEndian(body[4..], index);
        if (up is { } value)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(body[8..], value ? (uint)LinkFlags.Up : 0);
            BinaryPrimitives.WriteUInt32LittleEndian(body[12..], (uint)LinkFlags.Up);
        }
    }

    private static NestToken BeginInfo(ref MessageWriter writer, string kind, out NestToken data)
    {
        NestToken info = writer.BeginNested(Ifla.LinkInfo);
        writer.PutString(Ifla.InfoKind, kind);
        data = writer.BeginNested(Ifla.InfoData);
        return info;
    }

    private static void PutMtu(ref MessageWriter writer, int? mtu)
    {
        if (mtu is { } bytes)
        {
            writer.PutInt32(Ifla.Mtu, bytes);
        }
    }

    private static void PutLocal(ref MessageWriter writer, IPAddress local) =>
        writer.PutAddress(
            local.AddressFamily == AddressFamily.InterNetwork ? Ifla.VxlanLocal : Ifla.VxlanLocal6, local);

    private static void PutFlag(ref MessageWriter writer, ushort type, bool? value)
    {
        if (value is { } flag)
        {
            writer.PutByte(type, flag ? (byte)1 : (byte)0);
        }
    }

    /// <summary>
    /// Writes the alias, which can have up to 255 bytes (IFALIASZ less one). The terminating zero byte is omitted, because the kernel deletes an alias only if
    /// the attribute is empty.
    /// </summary>
    private static void PutAlias(ref MessageWriter writer, string alias)
    {
        byte[] bytes = System.Text.Encoding.UTF8.GetBytes(alias);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes.Length, 255, nameof(alias));
        writer.Put(Ifla.Alias, bytes);
    }
}
