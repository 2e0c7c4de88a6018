using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using static Kcore.Contracts.NetworkFieldChange;
using static Kcore.Contracts.NetworkFieldKind;
using static Kcore.Contracts.NetworkTypes;

namespace Kcore.Contracts;

/// <summary>How a value is written. The flag of <see cref="Words"/> can be repeated.</summary>
public enum NetworkFieldKind
{
    Switch,
    Word,
    Words,
    Count,
    Counts,
    Pairs,
}

/// <summary>The types of networks, as users name them.</summary>
[Flags]
public enum NetworkTypes
{
    None = 0,
    Nat = 1,
    Bridge = 2,
    Vxlan = 4,
    Routed = 8,
    AllTypes = Nat | Bridge | Vxlan | Routed,
}

/// <summary>Whether an existing network can get another value.</summary>
public enum NetworkFieldChange
{
    /// <summary>The value determines what guests have configured, or the addresses that the Raft log assigns.</summary>
    Fixed,

    /// <summary>Only a bridge network on all nodes can change it. Its subnet is that of the LAN, which can be renumbered.</summary>
    ChangeableInLan,

    Changeable,
}

/// <summary>
/// A member of <see cref="CreateNetworkRequest"/>. The flags of kctl, manifests, suggested commands, the attributes of the provider and the
/// refusals for a type follow from this table. The daemon validates the values.
/// </summary>
/// <param name="Member">The name in JSON and in manifests.</param>
/// <param name="Flag">Null if <c>kctl create network</c> has no flag for the member.</param>
/// <param name="Types">The types of networks that take the member.</param>
public sealed record NetworkField(string Member, string? Flag, NetworkFieldKind Kind, NetworkTypes Types, NetworkFieldChange Change)
{
    private const string NotAssigned = "on other networks the cluster does not assign the addresses";

    /// <summary>In the order of the help and of suggested commands.</summary>
    public static ImmutableArray<NetworkField> All { get; } =
    [
        new("type", "--type", Word, AllTypes, Fixed)
        {
            Placeholder = "TYPE",
            Help = "nat (default): guests of one node, behind its address; bridge: guests in the LAN of a host NIC; vxlan (or overlay): "
                + "guests of all nodes; routed: containers of all nodes",
            ManifestAlias = "networkType",
        },
        new("allNodes", "--all-nodes", Switch, Bridge, Fixed)
        {
            Help = "bridge: one network on every server, so that its VMs can migrate and be protected. Finds NIC and gateway by itself",
        },
        new("gatewayIp", "--gateway-ip", Word, Nat | Bridge | Vxlan, ChangeableInLan)
        {
            Placeholder = "IPV4[/LENGTH]",
            Help = "gateway of the guests, with the size of the network, such as 10.250.0.1/24",
        },
        new("internalNetmask", "--internal-netmask", Word, Nat | Bridge | Vxlan, ChangeableInLan)
        {
            Placeholder = "MASK",
            Help = "255.255.255.0 (default), 24 or /24; not needed if --gateway-ip has it",
            ManifestAlias = "netmask",
        },
        new("podCidr", "--pod-cidr", Word, Routed, Fixed)
        {
            Placeholder = "RANGE",
            Help = "routed: address range for containers. Each node gets a part of it",
            SuggestedType = Routed,
        },
        new("nodePrefix", "--node-prefix", Count, Routed, Fixed)
        {
            Placeholder = "LENGTH",
            Help = "routed: prefix length of the subnet of a node (default 24)",
        },
        new("externalIp", "--external-ip", Word, Nat | Bridge | Vxlan, Changeable)
        {
            Placeholder = "IPV4",
            Help = "the only address of the host at which ports are forwarded; nat with --vlan-id: the host's address in the VLAN",
            ChangeHelp = "the only address of the host at which ports are forwarded; nat with a VLAN: the host's address in the VLAN",
        },
        new("vlanId", "--vlan-id", Count, Nat | Bridge, Fixed)
        {
            Placeholder = "ID",
            Help = "VLAN ID on the uplink (default: no VLAN)",
            Reason = "the frames of a vxlan network travel inside UDP",
        },
        new("vlanRouter", "--vlan-router", Word, Nat, Changeable)
        {
            Placeholder = "IPV4",
            Help = "nat with --vlan-id: the router in the VLAN, through which guests reach the outside "
                + "(default: they use the host's default route)",
            ChangeHelp = "nat with a VLAN: the router in the VLAN, through which guests reach the outside; "
                + "none: they use the host's default route",
            Neutral = "none",
        },
        new("enableOutboundNat", "--enable-outbound-nat", Switch, AllTypes, Changeable)
        {
            Help = "guests use the address of the host for outgoing connections (default, except for bridge)",
            ChangeHelp = "guests use the address of the host for outgoing connections; =false: their own",
        },
        new("noOutboundNat", "--no-outbound-nat", Switch, AllTypes, Changeable)
        {
            Help = "guests keep their own address for outgoing connections",
            IsInManifests = false,
        },
        new("targetNode", "--target-node", Word, AllTypes, Fixed)
        {
            Placeholder = "NODE",
            Help = "nat and bridge: the node of the network (default: this one)",
        },
        new("uplink", "--uplink", Word, Nat | Bridge, Changeable)
        {
            Placeholder = "IFACE",
            Help = "host NIC or existing bridge to connect to; none connects only the guests",
            ChangeHelp = "another NIC or bridge to connect to; auto: Kcore chooses it",
        },
        new("nodeUplinks", Flag: null, Pairs, Bridge, Changeable),
        new("moveHostIp", "--move-host-ip", Switch, Bridge, Fixed)
        {
            Help = "bridge: move the host's NIC and address to the bridge. Undone after 60 s without kctl confirm",
            IsInManifests = false,
        },
        new("publish", "--publish", Words, Nat | Vxlan, Changeable)
        {
            Placeholder = "RULE",
            Help = "forward a port of the host to a guest: HOSTPORT:NIC:GUESTPORT[/udp]; repeatable",
            ChangeHelp = "forward one more port of the host to a guest: HOSTPORT:NIC:GUESTPORT[/udp]; repeatable. See also kctl publish",
            Reason = "a bridge network forwards no ports, because its guests are reached at their own addresses",
        },
        new("allowedTcpPorts", Flag: null, Counts, Nat, Changeable) { Reason = "on a vxlan network, publish forwards a port to a guest" },
        new("allowedUdpPorts", Flag: null, Counts, Nat, Changeable) { Reason = "on a vxlan network, publish forwards a port to a guest" },
        new("exclude", "--exclude", Words, Vxlan, Fixed)
        {
            Placeholder = "RANGE",
            Help = "vxlan: addresses that are never assigned: A or A-B; repeatable",
            Reason = NotAssigned,
        },
        new("encryption", "--encryption", Word, Vxlan | Routed, Changeable)
        {
            Placeholder = "HOW",
            Help = "vxlan: none or wireguard (default: the setting of the cluster, otherwise wireguard on public addresses); "
                + "routed: none allows clear text between public addresses",
            ChangeHelp = "vxlan: none or wireguard. Traffic between the nodes pauses briefly; "
                + "routed: none allows clear text between public addresses",
            Neutral = "none",
            Reason = "on other networks frames leave the host unchanged",
            SuggestedType = Vxlan,
        },
        new("addressReuse", "--address-reuse", Word, Vxlan, Fixed)
        {
            Placeholder = "RULE",
            Help = "vxlan: addresses of deleted guests are assigned again never (default), "
                + "or after 10 minutes if no other is free (quarantine)",
            Neutral = "never",
            Reason = NotAssigned,
        },
        new("emergencyReserve", "--emergency-reserve", Count, Vxlan, Fixed)
        {
            Placeholder = "COUNT",
            Help = "vxlan: addresses reserved for each node, so that guests can start while most voters are down (default 0)",
            Reason = "on other networks guests get their addresses without a quorum",
        },
        new("isolated", "--isolated", Switch, Vxlan, Changeable)
        {
            Help = "vxlan: block traffic to and from other networks and hosts",
            ChangeHelp = "vxlan: block traffic to and from other networks and hosts; =false: allow it",
            Reason = "on other networks guests can be reached from their own host only",
            SuggestedType = Vxlan,
            Label = "Isolated",
        },
        new("publicAccess", "--public-access", Switch, Vxlan | Routed, Changeable)
        {
            Help = "vxlan and routed: every machine with a route by a host reaches the guests, from the LAN or the internet "
                + "(default: only forwarded ports)",
            ChangeHelp = "vxlan and routed: every machine with a route by a host reaches the guests, from the LAN or the internet; "
                + "=false: only forwarded ports",
            Label = "Public access",
            OffText = "only forwarded ports",
        },

        // A nat network always has a DHCP server.
        new("dhcp", "--dhcp", Switch, Nat | Vxlan, Changeable)
        {
            Help = "vxlan: assign addresses by DHCP, for guests without cloud-init",
            ChangeHelp = "vxlan: assign addresses by DHCP; =false: do not",
            Reason = "the guests of a bridge network use the DHCP server of the uplink's network",
            Label = "DHCP",
        },
        new("adopt", "--adopt", Word, Vxlan, Changeable)
        {
            Placeholder = "WHICH",
            Help = "vxlan: accept guests of libvirt, Incus and LXC: any (default), "
                + "only those with a reserved MAC (reserved), or none (off)",
            ChangeHelp = "vxlan: accept guests of libvirt, Incus and LXC: any, reserved or off",
            Neutral = "any",
            Reason = "on other networks devices of other programs work without it",
            Label = "Adopts ports",
        },
        new("ipv6", "--ipv6", Switch, AllTypes, Changeable)
        {
            Help = "vxlan, nat and routed: guests have an IPv6 address in addition",
            ChangeHelp = "vxlan, nat and routed: give guests an IPv6 address in addition; =false: do not",
        },
        new("ipv6Prefix", "--ipv6-prefix", Word, AllTypes, Changeable)
        {
            Placeholder = "PREFIX/64",
            Help = "like --ipv6, with a prefix that your router sends to the hosts",
            ChangeHelp = "like --ipv6, with a prefix that your router sends to the hosts",
        },
    ];

    /// <summary>Stands for the value in the help.</summary>
    public string? Placeholder { get; private init; }

    /// <summary>The help of <c>kctl create network</c>. Null without a <see cref="Flag"/>.</summary>
    public string? Help { get; private init; }

    /// <summary>The help of <c>kctl set network</c>. Null if <see cref="ChangeNetworkRequest"/> lacks the member.</summary>
    public string? ChangeHelp { get; private init; }

    public bool IsInManifests { get; private init; } = true;

    /// <summary>Another name of the field in manifests.</summary>
    public string? ManifestAlias { get; private init; }

    /// <summary>The word that asks for nothing, so that other types accept it too. For a number it is 0.</summary>
    public string? Neutral { get; private init; } = Kind == Count ? "0" : null;

    /// <summary>Why the other types refuse the member.</summary>
    public string? Reason { get; private init; }

    /// <summary>The type that a refusal suggests instead. Without one, it suggests the same command without the flag.</summary>
    public NetworkTypes? SuggestedType { get; private init; }

    /// <summary>With a label, <c>kctl describe network</c> shows the member of <see cref="NetworkDetail"/> with the same name.</summary>
    public string? Label { get; private init; }

    /// <summary>What <c>kctl describe network</c> shows for a switch that is off.</summary>
    public string OffText { get; private init; } = "no";

    public static NetworkField Named(string member) => All.First(row => row.Member == member);

    /// <summary>Returns a request in which the given values replace the present ones.</summary>
    /// <param name="valueOf">Returns null to keep a member.</param>
    public static T With<T>(T request, Func<NetworkField, JsonNode?> valueOf)
    {
        JsonObject json = JsonOf(request);
        foreach (NetworkField row in All)
        {
            if (valueOf(row) is { } value)
            {
                json[row.Member] = value.DeepClone();
            }
        }

        return json.Deserialize(TypeOf<T>())!;
    }

    /// <summary>Returns a request in which the members of a change replace the present ones.</summary>
    public static CreateNetworkRequest With(CreateNetworkRequest request, ChangeNetworkRequest change)
    {
        JsonObject values = JsonOf(change);
        return With(request, row => values[row.Member]);
    }

    /// <summary>Returns a request without the members that a type does not take.</summary>
    public static CreateNetworkRequest Restricted(CreateNetworkRequest request, NetworkTypes type)
    {
        JsonObject json = JsonOf(request);
        foreach (NetworkField row in All.Where(row => !row.Types.HasFlag(type)))
        {
            json.Remove(row.Member);
        }

        return json.Deserialize(ApiJson.Default.CreateNetworkRequest)!;
    }

    /// <summary>Returns the member of this name in a request or an answer. Null if the record has no such member.</summary>
    public object? ValueIn<T>(T record)
        where T : class => TypeOf<T>().Properties.FirstOrDefault(member => member.Name == Member)?.Get!(record);

    /// <summary>Returns the values as a flag takes them. Empty if the member is missing, blank or false.</summary>
    public ImmutableArray<string> WordsIn(CreateNetworkRequest request) => ValueIn(request) switch
    {
        true => ["true"],
        string text when !string.IsNullOrWhiteSpace(text) => [text.Trim()],

        // vlanId cannot be null, so 0 means that it is missing.
        0 when Member == "vlanId" => [],
        int number => [number.ToString(CultureInfo.InvariantCulture)],
        ImmutableArray<string> { IsDefault: false } texts => [.. texts.Select(text => text?.Trim() ?? "")],
        ImmutableArray<int> { IsDefault: false } numbers => [.. numbers.Select(number => number.ToString(CultureInfo.InvariantCulture))],
        ImmutableSortedDictionary<string, string> pairs => [.. pairs.Select(pair => $"{pair.Key}={pair.Value}")],
        _ => [],
    };

    private static JsonObject JsonOf<T>(T request) => JsonSerializer.SerializeToNode(request, TypeOf<T>())!.AsObject();

    private static JsonTypeInfo<T> TypeOf<T>() => (JsonTypeInfo<T>)ApiJson.Default.GetTypeInfo(typeof(T))!;
}
