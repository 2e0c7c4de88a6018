using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Reports the addresses of a network and the NICs that have them, from the local catalog.</summary>
internal static class AddressReports
{
    // Other nodes publish the addresses of nat networks, so IPv4 and IPv6 addresses may be mixed.
    private static readonly Comparer<byte[]> ByLengthThenBytes = Comparer<byte[]>.Create((a, b) =>
        a.Length != b.Length ? a.Length.CompareTo(b.Length) : a.AsSpan().SequenceCompareTo(b));

    /// <summary>Whether the replicated log assigns the addresses of the network.</summary>
    /// <exception cref="RefusedException">InvalidArgument without a name, NotFound if there is no such network.</exception>
    public static bool IsTheLogs(string? networkName, CatalogSnapshot now, NodeId self) => Named(networkName, now, self).Spec.Type == NetworkType.Vxlan;

    /// <exception cref="RefusedException">
    /// InvalidArgument without a name; NotFound; FailedPrecondition for networks whose addresses Kcore does not assign; Unavailable until the pool of an
    /// overlay is committed.
    /// </exception>
    public static NetworkAddresses Report(string? networkName, CatalogSnapshot now, NodeId self)
    {
        Network network = Named(networkName, now, self);
        if (network.Fault is { } conflict)
        {
            throw Errors.Precondition($"network '{network.Name}' is in conflict: {conflict}", Remedy.ShowNetwork(network.Name));
        }

        return network.Spec switch
        {
            { Type: NetworkType.Vxlan } => Overlay(network, now),
            { IsTranslated: true } => Local(network, now),
            _ => throw Errors.Precondition(
                $"guests of the {network.Spec.TypeName} network '{network.Name}' get their addresses "
                    + "from the uplink's network, not from Kcore"),
        };
    }

    private static Network Named(string? name, CatalogSnapshot now, NodeId self) => string.IsNullOrWhiteSpace(name)
        ? throw Errors.Invalid("network is required", Remedy.ListAllNetworks)
        : now.View.Copies(name.Trim(), self)[0];

    private static NetworkAddresses Overlay(Network network, CatalogSnapshot now)
    {
        if (!now.View.Pools.TryGetValue(network.Uid, out PoolFact? pool))
        {
            throw Errors.Unavailable(
                $"network '{network.Name}' has no addresses yet: its pool waits for a quorum of the voters", Remedy.ShowStatus);
        }

        LeaseFact[] leases = [.. now.View.LeasesOf(network.Uid)];
        return Report(
            network,
            new PoolUsage(pool.Size, pool.Used, pool.Free, pool.Next?.ToString(), pool.Resting, pool.Parked),
            leases.Select(l => (l.Address, new AddressLease(
                l.Address.ToString(),
                l.NicName,
                l.IsReserved ? "-" : now.NameOf(l.Node),
                l.IsReserved ? "" : l.Node.ToString(),
                DerivedNames.MacText(l.Mac),
                l.IsReserved ? "reserved" : l.Orphaned ? "orphaned" : "held",
                l.AttachmentId.ToString())))) with
        {
            AddressReuse = NetworkSpec.NameOf(network.Spec.Reuse),
            Orphaned = leases.Count(l => l.Orphaned),
            EmergencyReserve = network.Spec.EmergencyReserve,
            Parked = [.. Parked(network, now)],
        };
    }

    private static IEnumerable<ParkedLease> Parked(Network network, CatalogSnapshot now)
    {
        ILookup<(NodeId, IPAddress), string> used = now.View.NicsOf(network.Uid)
            .Where(n => n.Fact.Address is not null)
            .ToLookup(n => (n.Node, n.Fact.Address!), n => n.Fact.Name);
        foreach (ParkedFact parked in now.View.Parked.Where(p => p.Network == network.Uid).OrderBy(p => p.Address.GetAddressBytes(), ByLengthThenBytes))
        {
            string? nic = used[(parked.Node, parked.Address)].FirstOrDefault();
            yield return new ParkedLease(parked.Address.ToString(), now.NameOf(parked.Node), parked.Node.ToString(), nic is null ? "parked" : "used", nic);
        }
    }

    /// <summary>A nat network has no pool: its node assigns the addresses and publishes them with the NICs.</summary>
    private static NetworkAddresses Local(Network network, CatalogSnapshot now)
    {
        var range = GuestRange.Of(network.Spec);
        NetworkAddresses addresses = Report(
            network,
            LocalUsage(network, now),
            from nic in now.View.NicsOf(network.Uid)
            from address in AddressesOf(nic.Fact)
            let state = address.Equals(nic.Fact.Address) ? "held" : "reserved"
            select (address, new AddressLease(
                address.ToString(),
                nic.Fact.Name,
                now.NameOf(nic.Node),
                nic.Node.ToString(),
                DerivedNames.MacText(nic.Fact.Mac),
                IsMember(nic.Node, now) ? state : "orphaned",
                nic.Fact.AttachmentId.ToString())));
        return addresses with { DhcpRange = $"{range.First} - {range.Last}", Orphaned = addresses.Leases.Count(l => l.State == "orphaned") };
    }

    /// <summary>Computes the usage of a nat network's range from the NICs that its node publishes.</summary>
    internal static PoolUsage LocalUsage(Network network, CatalogSnapshot now)
    {
        var range = GuestRange.Of(network.Spec);
        HashSet<IPAddress> taken = [.. now.View.NicsOf(network.Uid).SelectMany(n => AddressesOf(n.Fact)).Where(range.Contains)];
        return new PoolUsage(range.Size, taken.Count, range.Size - taken.Count, range.Free(taken)?.ToString());
    }

    private static IEnumerable<IPAddress> AddressesOf(NicFact nic) => new[] { nic.Address, nic.NextAddress }.OfType<IPAddress>();

    private static NetworkAddresses Report(Network network, PoolUsage usage, IEnumerable<(IPAddress Address, AddressLease Lease)> leases) => new()
    {
        Network = network.Name,
        Type = network.Spec.TypeName,
        Subnet = network.Spec.Subnet.ToString(),
        Size = usage.Size,
        Used = usage.Used,
        Free = usage.Free,
        Resting = usage.Resting,
        Next = usage.Next,
        Reserved = [.. Reserved(network.Spec)],
        Leases = [.. leases.OrderBy(l => l.Address.GetAddressBytes(), ByLengthThenBytes).ThenBy(l => l.Lease.AttachmentId, StringComparer.Ordinal).Select(l => l.Lease)],
    };

    /// <summary>The gateway is always listed separately, even if an excluded range contains it.</summary>
    private static IEnumerable<ReservedRange> Reserved(NetworkSpec spec)
    {
        uint gateway = Ipv4.ToNumber(spec.Gateway);
        return spec.Excluded.Ranges
            .Select(r => (Range: r, Reason: "excluded"))
            .Append((Range: new AddressRange(gateway, gateway), Reason: "gateway"))
            .OrderBy(r => r.Range.First)
            .ThenBy(r => r.Range.Last)
            .Select(r => new ReservedRange(r.Range.FirstText, r.Range.LastText, r.Reason));
    }

    /// <summary>Dead and suspected members may return and keep their addresses. Members that left or were removed do not.</summary>
    private static bool IsMember(NodeId node, CatalogSnapshot now) => now.Gossip.Members.Find(node) is { Status: not MemberStatus.Left };
}
