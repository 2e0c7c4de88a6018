using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>The address that a user has given to a NIC of a bridge network, on any node.</summary>
internal sealed record LanAddress(string Nic, IPAddress Address);

/// <summary>
/// The firewall rules that keep a guest of a bridge network from claiming the address of another guest. Guests may use all others,
/// because the LAN assigns them. Only ARP is checked: it decides where the LAN sends packets, and a router forwards those of any source.
/// </summary>
/// <remarks>
/// Two networks can have the same subnet, and not every kernel lets rules read the name of a bridge. So the mark of the frame carries the
/// network during the check. The sets then grow with the sum of ports and addresses, and not with their product.
/// </remarks>
internal static class LanGuard
{
    /// <summary>The ports that are checked. Each counts its dropped frames.</summary>
    public const string Ports = "bridge not_claim";

    private const string Networks = "bridge lan_marks", Addresses = "bridge lan_ips";

    public static IEnumerable<NftSkeleton.SetDefinition> Sets { get; } =
    [
        new(NftSkeleton.Bridge, "not_claim", "ifname", Counts: true, For: NftSkeleton.Uses.LanAddresses),
        new(NftSkeleton.Bridge, "lan_marks", "ifname", Data: "mark", For: NftSkeleton.Uses.LanAddresses),
        new(NftSkeleton.Bridge, "lan_ips", "mark . ipv4_addr", For: NftSkeleton.Uses.LanAddresses),
    ];

    public static NftSkeleton.ChainDefinition Chain { get; } = new(NftSkeleton.Bridge, "lan_claims", "filter", "prerouting", -255,
    [
        // This also accepts tagged frames, whose addresses belong to another VLAN.
        "ether type != arp accept",
        "iifname . arp saddr ether . arp saddr ip @guest_pairs accept",
        "meta mark set iifname map @lan_marks meta mark . arp saddr ip @lan_ips iifname @not_claim drop",

        // The lookup ends the rule for other ports, whose mark stays.
        "meta mark set iifname map @lan_marks meta mark set 0",
    ],
    For: NftSkeleton.Uses.LanAddresses);

    /// <summary>Returns the elements for a network. Empty if no guest of this node could claim the address of another one.</summary>
    /// <param name="refusals">Those of this network. A refused NIC has no port.</param>
    public static (string Set, string Element)[] Elements(LocalNetworkIntent network, IEnumerable<Refusal> refusals)
    {
        IEnumerable<LocalNicIntent> nics = network.LocalNics.ExceptBy(refusals.Select(r => r.Nic), n => n.Name, StringComparer.Ordinal);
        uint mark = (uint)(network.Uid.Value & int.MaxValue);

        // Linux answers ARP requests for all its addresses on each NIC, so the NICs of one guest share theirs.
        ILookup<string, IPAddress> owned = network.Addresses.ToLookup(a => GuestOf(a.Nic), a => a.Address, StringComparer.Ordinal);
        LocalNicIntent[] guarded = [.. nics.Where(nic => !nic.AllowSpoofing && owned.Any(guest => guest.Key != GuestOf(nic.Name)))];
        return guarded.Length == 0 ? [] :
        [
            .. network.Addresses.Select(known => (Addresses, $"{mark} . {known.Address}")),
            .. guarded.Select(nic => (Ports, nic.Device)),
            .. guarded.Select(nic => (Networks, $"{nic.Device} : {mark}")),
            .. from nic in guarded
               from address in owned[GuestOf(nic.Name)]
               select (NftSkeleton.GuestPairs, $"{nic.Device} . {DerivedNames.MacText(nic.Mac)} . {address}"),
        ];
    }

    private static string GuestOf(string nic) => GuestPattern.OwnerOf(nic).ToString();
}
