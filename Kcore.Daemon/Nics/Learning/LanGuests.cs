using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Nics.Learning;

/// <summary>An IPv4 address that the catalog has for several guests of one LAN. Some of them may no longer use it.</summary>
internal sealed record SharedAddress(string Network, IPAddress Address, ImmutableArray<HostedNic> Nics);

/// <summary>What the catalog says about the guests of networks whose addresses Kcore does not assign. Pure.</summary>
internal static class LanGuests
{
    public static IEnumerable<Network> Networks(CatalogView view) =>
        view.AllNetworks.Where(n => n.Spec is { Type: NetworkType.Bridge, IsTranslated: false });

    /// <summary>Whether an address may be learnt. A guest must not direct ssh or Ansible to a node, or out of its subnet.</summary>
    public static bool IsPossible(IPAddress address, NetworkSpec spec, CatalogView view) =>
        (address.AddressFamily == AddressFamily.InterNetworkV6
            ? address.IsIPv6UniqueLocal || address.GetAddressBytes() is [>= 0x20 and < 0x40, ..]
            : address.GetAddressBytes() is not ([0 or 127 or >= 224, ..] or [169, 254, ..])
                && (!spec.HasGateway || spec.Subnet.Contains(address)))
        && LanAddresses.HostWith(address, view) is null;

    /// <summary>Networks of single nodes are one LAN if they have the same name and VLAN, and an uplink.</summary>
    public static ImmutableArray<SharedAddress> Shared(CatalogView view) =>
    [
        .. from network in Networks(view)
           from nic in view.NicsOf(network.Uid)
           let address = nic.Fact.Address ?? nic.Fact.Learnt.V4
           where address is not null
           let island = network.Spec.Uplink == NetworkSpec.NoUplink ? nic.Node : default
           group nic by (network.Name, network.Spec.VlanId, island, address) into same
           where AreOfSeveralGuests(same)
           select new SharedAddress(same.Key.Name, same.Key.address, [.. same]),
    ];

    /// <summary>A learnt address counts only if its guest has defended it, because a lease may just have gone to another guest.</summary>
    public static IEnumerable<Finding> Conflicts(IEnumerable<SharedAddress> addresses, CatalogSnapshot now) =>
        from shared in addresses
        let users = shared.Nics.Where(n => n.Fact.Address is not null || (n.Fact.Learnt.IsDefended && IsUp(n.Node, now))).ToArray()
        where AreOfSeveralGuests(users)
        select FindingKinds.SameAddress.For(
            $"{shared.Network}/{shared.Address}",
            $"{string.Join(" and ", users.Select(n => $"NIC '{n.Fact.Name}' on node {now.NameOf(n.Node)}"))} have the same address "
                + $"{shared.Address} in network '{shared.Network}'",
            Remedy.ListNics)
            .WithAdvice("change it in one guest, or in the DHCP server", ':')
            .WithGuests(users.Select(n => n.Fact.Name));

    private static bool IsUp(NodeId node, CatalogSnapshot now) =>
        now.Gossip.Members.Find(node) is { Status: MemberStatus.Alive or MemberStatus.Suspect };

    /// <summary>Linux answers ARP requests for all its addresses on each NIC.</summary>
    private static bool AreOfSeveralGuests(IEnumerable<HostedNic> nics) =>
        nics.Select(n => GuestPattern.OwnerOf(n.Fact.Name).ToString()).Distinct(StringComparer.Ordinal).Skip(1).Any();
}
