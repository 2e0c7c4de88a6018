using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>A node's claim that a guest uses an address besides that of its NIC, such as the virtual address of VRRP.</summary>
/// <param name="Slot">Identifies the entry on its node. With the address as the key, a guest could leave any number of tombstones in the catalog.</param>
/// <param name="Nic">The NIC that sent ARP with the address. The claim stays valid if the NIC moves to another node.</param>
/// <param name="Counter">Higher than that of all claims on the address that the node knew, like a Lamport timestamp.</param>
internal sealed record FloatingFact(int Slot, NetworkUid Network, IPAddress Address, AttachmentId Nic, ulong Counter)
{
    /// <summary>The largest number of claims of a node.</summary>
    public const int Slots = 256;

    public const ulong CounterMax = long.MaxValue;

    /// <summary>True if Kcore assigns the addresses of the network, and this is a host address of its subnet other than the gateway.</summary>
    public static bool IsPossible(IPAddress address, NetworkSpec spec) =>
        (spec.IsTranslated || spec is { Type: NetworkType.Vxlan, IsRouted: false })
        && address.AddressFamily == spec.Gateway.AddressFamily
        && spec.Subnet.Contains(address)
        && !address.Equals(spec.Gateway)
        && !address.Equals(spec.Subnet.BaseAddress)
        && (Ipv4.ToNumber(address) | Ipv4.Mask(spec.PrefixLength)) != uint.MaxValue;
}
