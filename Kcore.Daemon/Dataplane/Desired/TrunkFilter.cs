using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// The firewall rules that limit the tagged frames of guests on a bridge network with an uplink, in both directions. The bridge can belong
/// to the host, so its own VLAN filter stays off.
/// </summary>
/// <remarks>
/// The kernel keeps the outer tag of most frames in their metadata. Rules that read the Ethernet header see it in its place all the same
/// (<c>nft_payload_copy_vlan</c> in net/netfilter/nft_payload.c). <c>meta protocol</c> differs between the two forms, so these rules do not use it.
/// </remarks>
internal static class TrunkFilter
{
    /// <summary>Ports that pass only the tagged frames in <see cref="Allowed"/>.</summary>
    public const string Ports = "bridge lan_ports";

    /// <summary>The VLANs of each port.</summary>
    public const string Allowed = "bridge port_vlans";

    /// <summary>The ports and VLANs of the frames that guests were not allowed to send.</summary>
    public const string Refused = "bridge refused_vlans";

    /// <summary>The types of 802.1Q and 802.1ad, and those that switches used for outer tags before 802.1ad (linux/if_ether.h).</summary>
    private const string Tags = "{ 0x8100, 0x88a8, 0x9100, 0x9200, 0x9300 }";

    /// <summary>The type that follows the first tag.</summary>
    private const string InnerType = "@ll,128,16";

    private const string OneTag = $"{InnerType} != {Tags} ether type 0x8100";

    /// <summary>A tag with the id 0 carries only a priority. Its frame belongs to the untagged LAN, and some cards and switches tag every frame so.</summary>
    private const string PriorityTag = "0";

    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Bridge, "lan_ports", "ifname", For: NftSkeleton.Uses.Trunks),
        new(NftSkeleton.Bridge, "port_vlans", $"ifname . {NftSkeleton.Integer}", Interval: true, Expression: "iifname . vlan id",
            For: NftSkeleton.Uses.Trunks),
        new(NftSkeleton.Bridge, "refused_vlans", $"ifname . {NftSkeleton.Integer}", Counts: true, Expression: "iifname . vlan id",
            For: NftSkeleton.Uses.Trunks) { Memory = new(GroupFilter.RefusedFor, 1024) },
    ];

    public static IEnumerable<NftSkeleton.ChainDefinition> Chains { get; } =
    [
        // Before all other chains, so that a dropped frame leaves no trace in their sets.
        new(NftSkeleton.Bridge, "tags_from_guests", "filter", "prerouting", -260,
            [.. Rules("iifname"), $"{OneTag} update @refused_vlans {{ iifname . vlan id }}", "drop"], For: NftSkeleton.Uses.Trunks),
        // This hook also has the frames of the host, such as those from a VLAN device on the bridge.
        new(NftSkeleton.Bridge, "tags_to_guests", "filter", "postrouting", -10, [.. Rules("oifname"), "drop"],
            For: NftSkeleton.Uses.Trunks),
    ];

    /// <summary>Returns the elements for the port of a NIC. Empty on networks whose tags are not filtered.</summary>
    public static IEnumerable<(string Set, string Element)> Elements(LocalNicIntent nic) => nic.Vlans is not { } vlans ? [] :
    [
        (Ports, nic.Device),
        .. vlans.Ranges.Select(VlanList.TextOf).Prepend(PriorityTag).Select(range => (Allowed, $"{nic.Device} . {range}")),
    ];

    /// <summary>Returns the devices that have at least one VLAN.</summary>
    public static IEnumerable<string> Trunks(NftContribution? network) => (network?.Elements ?? [])
        .Where(e => e.Set == Allowed).Select(e => e.Element.Split(" . ")).Where(parts => parts[1] != PriorityTag).Select(parts => parts[0]);

    private static ImmutableArray<string> Rules(string port) =>
    [
        // The frames of overlays pass the same hooks, so one comparison accepts nearly all of them.
        "ether type ip accept",
        $"ether type != {Tags} accept",
        $"{port} != @lan_ports accept",
        // A switch removes the outer tag of its native VLAN, and the next one would use the inner tag.
        $"{OneTag} {port} . vlan id @port_vlans accept",
    ];
}
