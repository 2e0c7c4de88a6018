using System.Collections.Immutable;
using System.Net.Sockets;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Keeps the other NICs of the host from answering ARP for its advertised address. If such a NIC is on the same switch, other nodes would
/// send their tunnel packets there, and <see cref="TunnelSourceFilter"/> would drop them. The setting <c>arp_ignore</c> would also silence
/// addresses that are on no NIC.
/// </summary>
internal static class ArpFilter
{
    /// <summary>Pairs of a NIC and the address for which it must not answer.</summary>
    public const string Silent = "arp silent";

    /// <summary>Exists also without the chain, because a listing cannot tell an empty table from a deleted one.</summary>
    public static NftSkeleton.SetDefinition Set { get; } = new(NftSkeleton.Arp, "silent", "ifname . ipv4_addr");

    public static NftSkeleton.ChainDefinition Chain { get; } = new(
        NftSkeleton.Arp, "requests", "filter", "input", 0, ["arp operation request iifname . arp daddr ip @silent drop"],
        For: NftSkeleton.Uses.SilentNics);

    /// <summary>A host that advertises the address of a VPN or of the loopback device gets its tunnel packets by its routes.</summary>
    public static IEnumerable<(string Set, string Element)> Elements(NodeIntent self)
    {
        bool isOnNic = self.Vtep.AddressFamily == AddressFamily.InterNetwork && self.Cards.Contains(self.UnderlayInterface);
        ImmutableArray<string?> expected = [.. self.PeerDevices, .. self.BesideUnderlay];
        return self.Cards.Where(card => isOnNic && !expected.Contains(card)).Select(card => (Silent, $"{card} . {self.Vtep}"));
    }
}
