using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>
/// Reserves addresses of overlays for NICs that no node has yet. Any node accepts such a request. The first node that attaches a NIC with the reserved name gets
/// the address and the MAC.
/// </summary>
internal sealed class AddressReservations(LocalNode self, CatalogHub catalog, ClusterConsensus consensus, ProposalClient proposals, EventLog events, TimeProvider time)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(9);

    public async Task<NicReservation> ReserveAsync(ReserveNicRequest body, CancellationToken token)
    {
        NicRequest request = NicRequest.Check(new AttachNicRequest { Name = body.Name, Network = body.Network, Ip = body.Ip, Mac = body.Mac });
        Network network = Overlay(request.Network, Remedy.Run($"kctl attach nic {request.Name} --network {request.Network}"));
        CatalogView view = (await WithPoolAsync(network, token)).View;
        if (view.NicsOf(network.Uid).FirstOrDefault(n => n.Fact.Name == request.Name) is { } present)
        {
            throw Errors.Exists(
                $"NIC '{request.Name}' of network '{network.Name}' is attached on node {catalog.Current.Current.NameOf(present.Node)}",
                Remedy.Run($"kctl detach nic {request.Name} --network {network.Name} --keep"));
        }

        LeaseFact? known = view.ReservationOf(network.Uid, request.Name);
        if (known is not null && (request.Mac ?? known.Mac).Equals(known.Mac) && (request.Address ?? known.Address).Equals(known.Address))
        {
            return Describe(known, network);
        }

        if (known is not null)
        {
            throw Errors.Exists(
                $"NIC '{request.Name}' of network '{network.Name}' is reserved with {known.Address} and MAC {DerivedNames.MacText(known.Mac)}",
                Remedy.Run($"kctl unreserve nic {request.Name} --network {network.Name}"));
        }

        var id = new AttachmentId(Uid.NewRandom());
        PhysicalAddress mac = request.Mac ?? DerivedNames.Mac(DerivedNames.NicSeed(request.Name, 0));
        await ProposeAsync(
            new ConsensusCommand.Allocate(id, network.Uid, request.Name, mac, default, request.Address, consensus.KnownIndex + ConsensusState.RequestLifetime), network, token);
        CatalogSnapshot seen = await SeenAsync(s => s.View.Leases.ContainsKey(id), token);
        LeaseFact lease = seen.View.Leases.GetValueOrDefault(id) ?? throw Errors.Unavailable(
            $"an address of network '{network.Name}' was reserved for NIC '{request.Name}', but this node's catalog does not show it",
            Remedy.ListAddresses(network.Name));
        events.Add(
            EventTypes.AddressReserved, $"{lease.Address} of network {network.Name} is reserved for NIC {lease.NicName}",
            self.Id.ToString(), network.Name, ("mac", DerivedNames.MacText(mac)));
        return Describe(lease, network);
    }

    /// <summary>Releases the address of a reservation, as detaching releases that of a NIC.</summary>
    public async Task<ChangeReceipt> EndAsync(string networkName, string nicName, CancellationToken token)
    {
        string name = ObjectName.Check(nicName, "NIC");
        Network network = Overlay(ObjectName.Check(networkName, "network"), next: Remedy.ListNicsOn(networkName.Trim()));
        LeaseFact lease = catalog.Current.Current.View.ReservationOf(network.Uid, name) ?? throw Errors.NotFound(
            $"no address of network '{network.Name}' is reserved for NIC '{name}'", Remedy.ListAddresses(network.Name));
        await ProposeAsync(new ConsensusCommand.Release(lease.AttachmentId, default, network.Uid), network, token);
        _ = await SeenAsync(s => !s.View.Leases.ContainsKey(lease.AttachmentId), token);
        events.Add(
            EventTypes.AddressReleased, $"{lease.Address} of network {network.Name} is no longer reserved for NIC {name}",
            self.Id.ToString(), network.Name);
        return new ChangeReceipt("unreserved", "NIC", name, self.Name);
    }

    private static NicReservation Describe(LeaseFact lease, Network network) =>
        new(lease.NicName, network.Name, $"{lease.Address}/{network.Spec.PrefixLength}", DerivedNames.MacText(lease.Mac));

    /// <param name="next">The command that helps if the network is no overlay.</param>
    private Network Overlay(string name, Remedy next)
    {
        Network network = catalog.Current.Current.View.Find(name, self.Id);
        return network.Spec.Type != NetworkType.Vxlan
            ? throw Errors.Precondition(
                $"addresses can be reserved on vxlan networks only; '{network.Name}' is of type {network.Spec.TypeName}",
                next, "on other networks, --ip of kctl attach nic chooses the address")
            : network.Fault is { } fault
            ? throw Errors.Precondition($"network '{network.Name}' is in conflict: {fault}", Remedy.ShowNetwork(network.Name))
            : network;
    }

    /// <summary>Waits until the log has created the pool of a new network.</summary>
    private async Task<CatalogSnapshot> WithPoolAsync(Network network, CancellationToken token)
    {
        CatalogSnapshot now = await SeenAsync(s => s.View.Pools.ContainsKey(network.Uid), token);
        return now.View.Pools.ContainsKey(network.Uid)
            ? now
            : throw Errors.Unavailable(
                $"network '{network.Name}' has no addresses yet: its pool waits for a quorum of the voters", Remedy.ShowStatus);
    }

    private async Task ProposeAsync(ConsensusCommand command, Network network, CancellationToken token)
    {
        if (await proposals.ProposeAsync(command, Timeout, token) is ConsensusResult.Refused refused)
        {
            throw new RefusedException(refused.Code, refused.Text, next: Remedy.ListAddresses(network.Name));
        }
    }

    /// <summary>Waits until this node's catalog shows a change. If that takes too long, returns the present catalog.</summary>
    private Task<CatalogSnapshot> SeenAsync(Func<CatalogSnapshot, bool> holds, CancellationToken token) => catalog.Current.WhenAsync(holds, Timeout, time, token);
}
