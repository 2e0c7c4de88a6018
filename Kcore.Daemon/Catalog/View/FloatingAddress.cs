using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>An address that guests move between them, and the guest that has it now.</summary>
/// <param name="Origin">The node that published <paramref name="Claim"/>.</param>
/// <param name="Claim">The newest valid claim on the address.</param>
/// <param name="Holder">The name of the claim's NIC.</param>
/// <param name="Node">The node that has this NIC now.</param>
/// <param name="AssignedTo">The NIC that got the address after the claim was made. The claim then has no effect. Null if no NIC has the address.</param>
internal sealed record FloatingAddress(NodeId Origin, FloatingFact Claim, string Holder, NodeId Node, string? AssignedTo)
{
    public IPAddress Address => Claim.Address;

    /// <summary>
    /// Selects one claim for each address. A claim is valid while its NIC exists and may use other addresses.
    /// The highest counter wins, then the higher node id.
    /// </summary>
    /// <param name="facts">The claims of the nodes that were not removed.</param>
    /// <param name="view">The view without floating addresses.</param>
    /// <returns>The addresses ordered by network and address.</returns>
    public static ImmutableArray<FloatingAddress> Resolve(KeyedTable<FactKey, object> facts, CatalogView view)
    {
        ImmutableArray<FloatingAddress>.Builder found = ImmutableArray.CreateBuilder<FloatingAddress>();
        foreach (IGrouping<NetworkUid, (NodeId Origin, FloatingFact Fact)> claims in
            facts.Select(f => (f.Key.Origin, Fact: (FloatingFact)f.Value)).GroupBy(c => c.Fact.Network).OrderBy(c => c.Key))
        {
            if (!view.NetworksByUid.TryGetValue(claims.Key, out Network? network))
            {
                continue;
            }

            var nics =
                KeyedTable<AttachmentId, HostedNic>.Of(view.NicsOf(claims.Key).Where(n => n.Fact.AllowSpoofing), n => n.Fact.AttachmentId);
            Dictionary<IPAddress, string> assigned = Assigned(claims.Key, [.. claims.Select(c => c.Fact.Address)], view);
            found.AddRange(
                from claim in claims
                where nics.ContainsKey(claim.Fact.Nic) && FloatingFact.IsPossible(claim.Fact.Address, network.Spec)
                group claim by Ipv4.ToNumber(claim.Fact.Address) into rivals
                orderby rivals.Key
                let newest = rivals.MaxBy(c => (c.Fact.Counter, c.Origin, c.Fact.Slot))
                let nic = nics[newest.Fact.Nic]
                select new FloatingAddress(newest.Origin, newest.Fact, nic.Fact.Name, nic.Node, assigned.GetValueOrDefault(newest.Fact.Address)));
        }

        return found.DrainToImmutable();
    }

    /// <summary>Returns those of the addresses that belong to NICs, with their names. A reserved address belongs to none.</summary>
    public static Dictionary<IPAddress, string> Assigned(NetworkUid network, HashSet<IPAddress> addresses, CatalogView view)
    {
        Dictionary<IPAddress, string> names = [];
        foreach (LeaseFact lease in view.Leases.Values)
        {
            if (lease.Network == network && !lease.IsReserved && addresses.Contains(lease.Address))
            {
                names[lease.Address] = lease.NicName;
            }
        }

        foreach (HostedNic nic in view.NicsOf(network))
        {
            if (nic.Fact.Address is { } address && addresses.Contains(address))
            {
                names[address] = nic.Fact.Name;
            }
        }

        return names;
    }
}
