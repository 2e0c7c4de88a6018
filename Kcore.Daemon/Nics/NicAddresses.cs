using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Changes the address of a NIC of this node in two steps: the NIC reserves the next address, and switches to it while no guest runs.
/// Each step is stored before the log gets it, so that it can be repeated. The caller allows one step at a time for each NIC.
/// </summary>
internal sealed class NicAddresses(LocalNode self, ICatalog catalog, AttachmentTable table, IProposals proposals, IQuorum quorum)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns null if the NIC is missing, or has no lease yet.</summary>
    public AttachmentRecord? Find(string network, string name) => table.Current.Current.Named(name).FirstOrDefault(nic =>
        nic.Name == name && nic.NetworkName == network && nic is { Releasing: false, Grant: null } and not { Local: false, Address: null });

    /// <summary>Makes the checks of <see cref="ReserveAsync"/> that need no answer from the log.</summary>
    /// <exception cref="RefusedException">The NIC cannot get the address.</exception>
    public void Check(AttachmentRecord nic, IPAddress? next) => Check(nic, next, table.Current.Current);

    /// <summary>Keeps an address from other guests, and releases the one that the NIC has reserved before. Idempotent.</summary>
    /// <param name="next">Null reserves none.</param>
    /// <exception cref="RefusedException">The NIC cannot get the address, or the log does not answer.</exception>
    public async Task ReserveAsync(AttachmentRecord nic, IPAddress? next, CancellationToken token)
    {
        AttachmentRecord stored = table.Change(set =>
        {
            Check(nic, next, set);
            AttachmentRecord? present = set.Records.GetValueOrDefault(nic.Id);
            return present is null ? null : present with { NextAddress = next, IsLeaseStale = !present.Local };
        }) ?? throw Errors.NotFound($"NIC '{nic.Name}' was detached meanwhile");
        if (stored.Local)
        {
            return;
        }

        var command = new ConsensusCommand.SetAddresses(nic.Id, self.Id, stored.Address!, next);
        if (await proposals.ProposeAsync(command, Timeout, token) is not ConsensusResult.Refused refused)
        {
            table.Change(nic.Id, present => present with { IsLeaseStale = false });
            return;
        }

        // Other nodes follow the lease. It can have lost the reservation in a recovery of the log.
        LeaseFact? lease = refused.Code == ErrorCode.NotFound ? catalog.Current.Current.View.Leases.GetValueOrDefault(nic.Id) : null;
        table.Change(nic.Id, present => present with
        {
            Address = lease?.Address ?? present.Address,
            NextAddress = nic.NextAddress,
            IsLeaseStale = nic.IsLeaseStale,
        });
        throw new RefusedException(refused.Code, refused.Text, next: Remedy.ListAddresses(nic.NetworkName));
    }

    /// <summary>Gives the NIC the address that it has reserved. The log releases the former one with the next reservation.</summary>
    public AttachmentRecord? Switch(AttachmentRecord nic) => table.Change(nic.Id, present => present with
    {
        Address = present.NextAddress,
        Wanted = present.NextAddress,
        NextAddress = null,
        IsLeaseStale = !present.Local,
        Learnt = default,
    });

    /// <summary>Returns the name of the NIC that has an address, or gets it at its next start. Null if there is none.</summary>
    public static string? HolderOf(IPAddress address, Network network, AttachmentSet set, CatalogSnapshot now)
    {
        // The catalog does not list the NICs of this node immediately after they are stored.
        AttachmentRecord? own = set.On(network.Uid).FirstOrDefault(r => address.Equals(r.Address) || address.Equals(r.NextAddress));
        IEnumerable<NicFact> others = now.View.NicsOf(network.Uid).Where(n => n.Node != now.Gossip.Members.Self).Select(n => n.Fact);
        return own?.Name ?? others.FirstOrDefault(n => address.Equals(n.Address) || address.Equals(n.NextAddress))?.Name;
    }

    private void Check(AttachmentRecord nic, IPAddress? next, AttachmentSet set)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Network network = now.View.Find(nic.NetworkName, self.Id);
        if (next is not null)
        {
            NicService.CheckAddress(next, network, now.View);
            if (network.Spec.Excluded.Contains(next))
            {
                throw Errors.Precondition($"{next} is excluded on network '{network.Name}'", Remedy.ListAddresses(network.Name));
            }

            string? holder = HolderOf(next, network, set.Without(nic.Id), now)
                ?? now.View.LeasesOf(network.Uid).FirstOrDefault(lease => IsOfOther(lease, next))?.NicName;
            if (holder is not null)
            {
                throw Errors.Exists(
                    $"address {next} of network '{network.Name}' belongs to NIC '{holder}'", Remedy.ListAddresses(network.Name));
            }
        }

        if (!nic.Local && !quorum.Current.HasQuorum)
        {
            throw quorum.NoQuorum($"the address of NIC '{nic.Name}' on network '{network.Name}' cannot change", "");
        }

        bool IsOfOther(LeaseFact lease, IPAddress address) =>
            lease.Address.Equals(address) && lease.AttachmentId != nic.Id && lease.NextAddressId != nic.Id;
    }
}
