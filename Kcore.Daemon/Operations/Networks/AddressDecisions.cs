using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Changes to the addresses of an overlay that an operator requests. Any node accepts them.</summary>
internal sealed class AddressDecisions(LocalNode self, CatalogHub catalog, ConfirmedCatalog confirmed, ProposalClient proposals, QuorumMonitor quorum, EventLog events)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Makes released addresses available for allocation again.</summary>
    public async Task<ChangeReceipt> ReclaimAsync(string name, CancellationToken token)
    {
        Network network = Overlay(name);
        await ProposeAsync(new ConsensusCommand.Reclaim(network.Uid, IsImmediate: true), network.Name, token);

        // The next request checks the pool in this node's catalog.
        await confirmed.ReadAsync(ConfirmedCatalog.Timeout, token);
        string text = $"the released addresses of network '{network.Name}' can be assigned again";
        events.Add(EventTypes.AddressesReclaimed, text, self.Id.ToString(), network.Name);
        return new ChangeReceipt("reclaimed", "Network", network.Name, self.Name);
    }

    /// <summary>Releases orphaned leases, whose NIC no node knows.</summary>
    public async Task<ReleasedOrphans> ReleaseOrphansAsync(string name, ReleaseOrphansRequest request, CancellationToken token)
    {
        Network network = Overlay(name);

        // Read with a quorum: an outdated copy could show an address as orphaned that has been assigned again.
        ConfirmedView view = await confirmed.ReadAsync(Timeout, token);
        if (view.Doubt is { } doubt)
        {
            throw quorum.NoQuorum($"nobody can tell which addresses of network '{network.Name}' are orphaned now", doubt);
        }

        CatalogSnapshot now = view.Snapshot;
        LeaseFact[] leases =
        [
            .. now.View.Leases.Values.Where(l => l.Network == network.Uid).OrderBy(l => Ipv4.ToNumber(l.Address)),
        ];
        LeaseFact[] meant = request.Address is { } text ? [Held(text, network, leases, now)] : [.. leases.Where(l => l.Orphaned)];
        foreach (LeaseFact lease in meant)
        {
            // Release by attachment id, because the address may belong to another NIC by now.
            await ProposeAsync(new ConsensusCommand.ReleaseOrphan(lease.AttachmentId), network.Name, token);
            events.Add(
                EventTypes.AddressReleased, $"orphaned {lease.Address} of NIC {lease.NicName} released", lease.Node.ToString(),
                network.Name);
        }

        return new ReleasedOrphans(network.Name, [.. meant.Select(l => l.Address.ToString())]);
    }

    /// <summary>Frees the addresses that a recovery holds back. The operator confirms that no NIC uses an address that the log does not know.</summary>
    public async Task<ChangeReceipt> FinishRecoveryAsync(CancellationToken token)
    {
        if (await proposals.ProposeAsync(new ConsensusCommand.FinishRecovery(), Timeout, token) is ConsensusResult.Refused refused)
        {
            throw new RefusedException(refused.Code, refused.Text, next: Remedy.ShowVoters);
        }

        events.Add(
            EventTypes.RecoveryFinalized,
            "the recovery is finished: the addresses that it had blocked can be assigned again, after 10 minutes", self.Id.ToString());
        return new ChangeReceipt("finalized", "Recovery", self.Name, self.Name);
    }

    private static LeaseFact Held(string text, Network network, LeaseFact[] leases, CatalogSnapshot now)
    {
        if (!Ipv4Text.TryParse(text.Trim(), out IPAddress? address))
        {
            throw Errors.Invalid("ip is not an IPv4 address");
        }

        LeaseFact lease = Array.Find(leases, l => l.Address.Equals(address))
            ?? throw Errors.NotFound($"nobody holds {address} on network '{network.Name}'", Remedy.ListAddresses(network.Name));
        return lease.Orphaned ? lease : throw Errors.Precondition(
            $"{address} is held by NIC '{lease.NicName}' on node {now.NameOf(lease.Node)}, not orphaned",
            Remedy.DetachNic(lease.NicName, network.Name));
    }

    private Network Overlay(string name)
    {
        Network network = catalog.Current.Current.View.Copies(name.Trim(), self.Id)[0];
        return network.Spec.Type == NetworkType.Vxlan ? network : throw Errors.Precondition(
            $"the addresses of the {network.Spec.TypeName} network '{network.Name}' are not the cluster's to give");
    }

    private async Task ProposeAsync(ConsensusCommand command, string network, CancellationToken token)
    {
        if (await proposals.ProposeAsync(command, Timeout, token) is ConsensusResult.Refused refused)
        {
            throw new RefusedException(refused.Code, refused.Text, [$"network: {network}"], Remedy.ListAddresses(network));
        }
    }
}
