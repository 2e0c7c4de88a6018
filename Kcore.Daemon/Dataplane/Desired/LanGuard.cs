using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>The address that a user has given to a NIC of a bridge network, on any node.</summary>
internal sealed record LanAddress(string Nic, IPAddress Address);

/// <summary>
/// The firewall rules that keep a guest of a bridge network from using the address of a node or of another guest. Guests may use all
/// others, because the LAN assigns them. For the addresses of guests, only ARP is checked: it decides where the LAN sends packets, and a
/// router forwards those of any source. Tunnels and shares trust the address of a node, so no packet may have it.
/// </summary>
/// <remarks>
/// Two networks can have the same subnet, and not every kernel lets rules read the name of a bridge. So the mark of the frame carries the
/// network during the check. The sets then grow with the sum of ports and addresses, and not with their product.
/// </remarks>
internal static class LanGuard
{
    /// <summary>The ports that are checked. Each counts its dropped frames.</summary>
    public const string Ports = "bridge not_claim";

    /// <summary>The ports that may not send with the address of a node. Each counts its dropped frames.</summary>
    public const string Guests = "bridge not_node";

    /// <summary>The bridges of LANs on which the host has no address.</summary>
    private const string Bridges = "inet lan_bridges";

    private const string Networks = "bridge lan_marks", Addresses = "bridge lan_ips";

    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Bridge, "not_claim", "ifname", Counts: true, For: NftSkeleton.Uses.LanAddresses),
        new(NftSkeleton.Bridge, "not_node", "ifname", Counts: true, For: NftSkeleton.Uses.LanGuests),
        new(NftSkeleton.Inet, "lan_bridges", "ifname", For: NftSkeleton.Uses.LanGuests),
        new(NftSkeleton.Bridge, "lan_marks", "ifname", Data: "mark", For: NftSkeleton.Uses.LanAddresses),
        new(NftSkeleton.Bridge, "lan_ips", "mark . ipv4_addr", For: NftSkeleton.Uses.LanAddresses),
    ];

    public static IEnumerable<NftSkeleton.ChainDefinition> Chains => [Nodes, Claims, Untracked];

    /// <summary>
    /// With br_netfilter, a frame between such a guest and its host passes the host twice: on the bridge, and at the host's own NIC. Only
    /// the second time may count, or a forwarded port would be translated on the bridge, which routes nothing.
    /// </summary>
    private static NftSkeleton.ChainDefinition Untracked => new(NftSkeleton.Inet, "lan_raw", "filter", "prerouting", -300,
    [
        "iifname != @lan_bridges accept",
        "fib daddr . iif type local accept",
        "ip daddr @nodes4 notrack",
        "ip saddr @nodes4 notrack",
    ],
    For: NftSkeleton.Uses.LanGuests | NftSkeleton.Uses.Translation);

    /// <summary><c>meta protocol</c> is that of the payload also for a frame with a tag, such as one that only has a priority.</summary>
    private static NftSkeleton.ChainDefinition Nodes => new(NftSkeleton.Bridge, "lan_nodes", "filter", "prerouting", -256,
    [
        "meta protocol ip ip saddr @nodes4 iifname @not_node drop",
        "meta protocol arp arp saddr ip @nodes4 iifname @not_node drop",
    ],
    For: NftSkeleton.Uses.LanGuests);

    private static NftSkeleton.ChainDefinition Claims => new(NftSkeleton.Bridge, "lan_claims", "filter", "prerouting", -255,
    [
        "meta protocol != arp accept",

        // The addresses in a tagged frame belong to another VLAN, unless the tag has only a priority.
        "vlan id != 0 accept",
        "iifname . arp saddr ether . arp saddr ip @guest_pairs accept",
        "meta mark set iifname map @lan_marks meta mark . arp saddr ip @lan_ips iifname @not_claim drop",

        // The lookup ends the rule for other ports, whose mark stays.
        "meta mark set iifname map @lan_marks meta mark set 0",
    ],
    For: NftSkeleton.Uses.LanAddresses);

    /// <summary>Returns the elements for the guests of a network that may not spoof.</summary>
    /// <param name="refusals">Those of this network. A refused NIC has no port.</param>
    public static (string Set, string Element)[] Elements(LocalNetworkIntent network, IEnumerable<Refusal> refusals)
    {
        IEnumerable<LocalNicIntent> nics = network.LocalNics.ExceptBy(refusals.Select(r => r.Nic), n => n.Name, StringComparer.Ordinal);
        uint mark = (uint)(network.Uid.Value & int.MaxValue);

        // Linux answers ARP requests for all its addresses on each NIC, so the NICs of one guest share theirs.
        ILookup<string, IPAddress> owned = network.Addresses.ToLookup(a => GuestOf(a.Nic), a => a.Address, StringComparer.Ordinal);
        LocalNicIntent[] guarded = [.. nics.Where(nic => !nic.AllowSpoofing && owned.Any(guest => guest.Key != GuestOf(nic.Name)))];
        LocalNicIntent[] inLan = [.. nics.Where(nic => !nic.AllowSpoofing && network.Connection is not null)];
        return
        [
            .. inLan.Select(nic => (Guests, nic.Device)),
            .. inLan.Take(network.IsOnHostBridge ? 0 : 1).Select(_ => (Bridges, network.Bridge)),
            .. network.Addresses.Where(_ => guarded.Length > 0).Select(known => (Addresses, $"{mark} . {known.Address}")),
            .. guarded.Select(nic => (Ports, nic.Device)),
            .. guarded.Select(nic => (Networks, $"{nic.Device} : {mark}")),
            .. from nic in guarded
               from address in owned[GuestOf(nic.Name)]
               select (NftSkeleton.GuestPairs, $"{nic.Device} . {DerivedNames.MacText(nic.Mac)} . {address}"),
        ];
    }

    private static string GuestOf(string nic) => GuestPattern.OwnerOf(nic).ToString();
}
