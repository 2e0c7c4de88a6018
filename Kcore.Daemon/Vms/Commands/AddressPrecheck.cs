using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Finds for a dry run whether a new NIC would get its addresses.</summary>
internal sealed class AddressPrecheck(LocalNode self, ICatalog catalog, IConfirmedCatalog log)
{
    /// <exception cref="RefusedException">The NIC would be refused.</exception>
    public async Task CheckAsync(string name, VmNic nic, CancellationToken token)
    {
        // The Raft log answers a real run. Its copy in the catalog may still lack the address of the previous command.
        if (catalog.Current.Current.View.Find(nic.Network, self.Id).IsOverlay)
        {
            await log.ReadAsync(ConfirmedCatalog.Timeout, token);
        }

        Check(name, nic, catalog.Current.Current.View);
    }

    /// <summary>Addresses that rest or are in an emergency reserve may still be assigned.</summary>
    private static bool IsFull(Network network, CatalogView view) => network.IsOverlay
        ? view.Pools.GetValueOrDefault(network.Uid) is { Free: 0, Resting: 0, Parked: 0 }
        : network.Spec.IsTranslated
            && GuestRange.Of(network.Spec).Free(view.NicsOf(network.Uid).Select(n => n.Fact.Address).OfType<IPAddress>().ToHashSet()) is null;

    private void Check(string name, VmNic nic, CatalogView view)
    {
        Network network = view.Find(nic.Network, self.Id);
        NicService.CheckAddress(nic.Address, network, view);
        NicService.CheckReserved(
            new NicRequest(name, nic.Network, null, null, nic.Address, nic.Mac, AllowSpoofing: false), view.ReservationOf(network.Uid, name), network);
        if (view.Leases.Values.FirstOrDefault(l => l.IsReserved && l.Network == network.Uid && l.NicName != name && l.Address.Equals(nic.Address)) is { } kept)
        {
            throw Errors.Exists(
                $"address {nic.Address} of network '{network.Name}' is reserved for NIC '{kept.NicName}'",
                Remedy.ListAddresses(network.Name));
        }

        if (nic.Address is null && view.ReservationOf(network.Uid, name) is null && IsFull(network, view))
        {
            throw Errors.Exhausted(
                $"network '{network.Name}' has no address left",
                PoolFindings.RemedyFor(network.Name, view.Pools.GetValueOrDefault(network.Uid)));
        }

        if (view.NicsOf(network.Uid).Select(n => n.Fact)
            .FirstOrDefault(n => n.Name != name && (n.Mac.Equals(nic.Mac) || HasAddress(n))) is { } holder)
        {
            throw Errors.Exists(
                $"{(holder.Mac.Equals(nic.Mac) ? $"MAC {DerivedNames.MacText(holder.Mac)}" : $"address {nic.Address}")} of network '{network.Name}' belongs to NIC '{holder.Name}'",
                Remedy.ListNicsOn(network.Name));
        }

        bool HasAddress(NicFact other) =>
            nic.Address is { } address && (address.Equals(other.Address) || address.Equals(other.NextAddress));
    }
}
