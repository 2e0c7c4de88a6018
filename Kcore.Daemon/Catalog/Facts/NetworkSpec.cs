using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

internal enum NetworkType
{
    Nat = 0,
    Bridge = 1,
    Vxlan = 2,
}

/// <summary>Whether other hosts on the path can read the frames of an overlay. The numbers are part of the wire format.</summary>
internal enum Encryption
{
    /// <summary>They can read all frames, because VXLAN has no encryption of its own (RFC 7348 §7).</summary>
    None = 0,

    /// <summary>They can read none, because the tunnel packets travel only inside WireGuard.</summary>
    Wireguard = 1,
}

/// <summary>
/// Which devices that other programs (libvirt, Incus, LXC) add to the bridge of an overlay become NICs. The numbers are part of the wire format.
/// </summary>
internal enum Adoption
{
    /// <summary>All devices.</summary>
    Any = 0,

    /// <summary>Only devices of guests whose NIC was reserved.</summary>
    Reserved = 1,

    Off = 2,
}

/// <summary>Whether hosts route new connections from their NICs to the guests. The numbers are part of the wire format.</summary>
internal enum PublicAccess
{
    /// <summary>The claim is from a version without this setting, or of a type without it. It means <see cref="Closed"/>.</summary>
    Unset = 0,

    /// <summary>Only forwarded ports and replies pass.</summary>
    Closed = 1,

    Open = 2,
}

/// <summary>
/// The validated specification of a network. If a network is created again, an equal specification means "unchanged". A different one is an error, because the
/// fields are immutable.
/// </summary>
internal sealed record NetworkSpec
{
    /// <summary>Maximum of <see cref="EmergencyReserve"/>.</summary>
    public const int EmergencyReserveMax = 64;

    public required NetworkType Type { get; init; }

    /// <summary>IPv4 address. Together with <see cref="PrefixLength"/> it defines the subnet.</summary>
    public required IPAddress Gateway { get; init; }

    /// <summary>False for a network with <see cref="AllNodes"/> whose subnet is unknown. It has 0.0.0.0/8 instead, which overlaps no other one.</summary>
    public bool HasGateway => !Gateway.Equals(IPAddress.Any);

    /// <summary>8 to 30.</summary>
    public required int PrefixLength { get; init; }

    public IPAddress? ExternalIp { get; init; }

    /// <summary>
    /// The prefix length of <see cref="ExternalIp"/>, for a nat network with a VLAN, where Kcore assigns this address to the VLAN device. 0 otherwise.
    /// </summary>
    public int ExternalPrefix { get; init; }

    /// <summary>0 for no VLAN, otherwise 1 to 4094.</summary>
    public int VlanId { get; init; }

    /// <summary>
    /// The router in the subnet of <see cref="ExternalIp"/>, for a nat network with a VLAN. Null if guests use the default route of the host.
    /// </summary>
    public IPAddress? VlanRouter { get; init; }

    public required bool OutboundNat { get; init; }

    public string? TargetNode { get; init; }

    /// <summary>The device that a bridge network is connected to, or that carries the VLAN. Null for the gateway interface.</summary>
    public string? Uplink { get; init; }

    /// <summary>Only for bridge. The network is one object of the cluster, without a home node, and exists on every server.</summary>
    public bool AllNodes { get; init; }

    /// <summary>Only with <see cref="AllNodes"/>: the nodes that use another device than <see cref="Uplink"/>.</summary>
    public NodeUplinks NodeUplinks { get; init; } = NodeUplinks.None;

    /// <summary>Returns the device that the network names for a node. Null if the node chooses one.</summary>
    public string? UplinkOf(NodeId node) => NodeUplinks.Of(node) ?? Uplink;

    /// <summary>Ports of the external address that are forwarded to guests. Only for nat and vxlan.</summary>
    public PortRules Ports { get; init; } = PortRules.None;

    /// <summary>Addresses of the subnet that guests never get. Only for vxlan.</summary>
    public AddressRanges Excluded { get; init; } = AddressRanges.None;

    /// <summary>Only for vxlan.</summary>
    public Encryption Encryption { get; init; }

    /// <summary>True if a user has asked for no encryption. Otherwise the network needs the mesh on public addresses.</summary>
    public bool IsClearTextChosen { get; init; }

    /// <summary>Whether a released address is allocated again. Only for vxlan.</summary>
    public AddressReuse Reuse { get; init; }

    /// <summary>
    /// Number of addresses that every node gets in advance, to use them without a quorum; 0 to <see cref="EmergencyReserveMax"/>. Only for vxlan.
    /// </summary>
    public int EmergencyReserve { get; init; }

    /// <summary>
    /// Guests can exchange packets only with guests of the same network, with their own hosts, and with destinations outside of the cluster. Only for vxlan.
    /// </summary>
    public bool Isolated { get; init; }

    /// <summary>Only for vxlan. A nat network is closed to all NICs.</summary>
    public PublicAccess PublicAccess { get; init; }

    public bool AllowsPublicAccess => PublicAccess == PublicAccess.Open;

    /// <summary>Every node runs a DHCP server for its own guests. Only for vxlan; a nat network always has one.</summary>
    public bool Dhcp { get; init; }

    /// <summary>Only for vxlan.</summary>
    public Adoption Adoption { get; init; }

    /// <summary>
    /// Prefix length of the subnet that each node gets for its containers, or 0. Such a network has the type vxlan, because it exists on all nodes and its
    /// addresses come from the log. It has no bridge, and the nodes route between their subnets. Users call this type <c>routed</c>.
    /// </summary>
    public int NodePrefix { get; init; }

    public bool IsRouted => NodePrefix != 0;

    /// <summary>
    /// The first address of the IPv6 prefix of the network. <see cref="IPAddress.IPv6Any"/> if the prefix follows from the id of the network. Null without IPv6.
    /// </summary>
    public IPAddress? Prefix6 { get; init; }

    /// <summary>True if the network publishes its ports at an address that the user chose, and at no other one.</summary>
    public bool HasExternalIp => ExternalIp is { } given && !given.Equals(IPAddress.Any);

    /// <summary>Only for vxlan. Not part of the comparison of two specifications, because a node can join and leave a network at any time.</summary>
    public NodeSelection Nodes { get; init; } = NodeSelection.All;

    /// <summary>
    /// The value of <see cref="Uplink"/> for a bridge network without a physical network. Its guests reach each other and, with outbound NAT, the outside.
    /// </summary>
    public const string NoUplink = "none";

    public const string RoutedName = "routed";

    /// <summary>True if the network has a gateway on this host that translates addresses, and a DHCP server.</summary>
    public bool IsTranslated => Type == NetworkType.Nat || (Type == NetworkType.Bridge && OutboundNat);

    /// <summary>True if guests can get their addresses by DHCP from Kcore.</summary>
    public bool HasDhcpServer => IsTranslated || Dhcp;

    public IPNetwork Subnet => Ipv4.Subnet(Gateway, PrefixLength);

    public string Netmask => Ipv4.ToAddress(Ipv4.Mask(PrefixLength)).ToString();

    /// <summary>Released versions stored the default of the cluster also in routed networks, on which it has no effect.</summary>
    public Encryption EncryptionInEffect => IsRouted ? Encryption.None : Encryption;

    public string EncryptionName => NameOf(Encryption);

    /// <summary>The encryption in a request for this network. Null if naming it would turn a default into a choice.</summary>
    public string? RequestedEncryption => IsClearTextChosen || EncryptionInEffect != Encryption.None ? NameOf(EncryptionInEffect) : null;

    public string TypeName => IsRouted ? RoutedName : NameOf(Type);

    public static string NameOf(NetworkType type) => type.ToString().ToLowerInvariant();

    public static string NameOf(Encryption encryption) => encryption.ToString().ToLowerInvariant();

    /// <summary>Returns null for a name that this version does not know.</summary>
    public static Encryption? EncryptionOf(string name) => name switch
    {
        "none" => Encryption.None,
        "wireguard" => Encryption.Wireguard,
        _ => null,
    };

    public static string NameOf(AddressReuse reuse) => reuse.ToString().ToLowerInvariant();

    public static string NameOf(Adoption adoption) => adoption.ToString().ToLowerInvariant();

    /// <summary>The fields in which two specifications differ, with both values. The field names are those of the manifest.</summary>
    public ImmutableArray<SpecDifference> DifferencesFrom(NetworkSpec other)
    {
        bool isLan = AllNodes && other.AllNodes;
        return
        [
            .. from row in NetworkSetting.All
               let before = row.Value(other)
               let after = row.Value(this)
               where !string.Equals(before, after, StringComparison.Ordinal)
               let change = row.Field.Change
               let isChangeable = change == NetworkFieldChange.Changeable || (change == NetworkFieldChange.ChangeableInLan && isLan)
               select new SpecDifference(row.Member, before ?? "(none)", after ?? "(none)", isChangeable),
        ];
    }
}

/// <param name="Field">The name of the field in a manifest.</param>
/// <param name="IsChangeable">True if the field can change while guests use the network.</param>
internal sealed record SpecDifference(string Field, string From, string To, bool IsChangeable)
{
    public override string ToString() => $"{Field}: {From} -> {To}";
}
