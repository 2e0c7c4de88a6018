using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Storage.Events;

namespace Kcore.Daemon.Nics;

// Changes the VLANs of NICs that exist. Their devices stay.
internal sealed partial class NicService
{
    /// <summary>Changes a NIC that belongs to no VM, and waits until its port has the VLANs. Idempotent.</summary>
    /// <exception cref="RefusedException">This node has no such NIC, the NIC is being moved, or it cannot have these VLANs.</exception>
    public async Task<NicInfo> SetAsync(string networkName, string nicName, SetNicRequest request, CancellationToken token)
    {
        string name = ObjectName.Check(nicName, "NIC"), network = ObjectName.Check(networkName, "network");
        VlanList vlans = TrunkRules.Read(request.Vlans);
        CatalogSnapshot now = catalog.Current.Current;
        AttachmentRecord nic = table.Current.Current.Wanted.FirstOrDefault(r => r.Name == name && r.NetworkName == network) ?? throw NotHere(name, network);
        if (nic.Vlans == vlans)
        {
            return Describe(nic, now, kernel.Status.Current);
        }

        // The log has given the present VLANs to the target node.
        if (now.View.Moves.Any(m => m.IsPending && m.Nic.Attachment == nic.Id))
        {
            throw Errors.Precondition(
                $"the VLANs of NIC '{name}' cannot change while it is being moved",
                Remedy.Run($"kctl move nic {name} --network {network} --complete"),
                "--abort instead of --complete keeps it where it is");
        }

        TrunkRules.Check(name, vlans, now.View.Find(network, self.Id), now);
        AttachmentRecord changed = table.Change(nic.Id, present => present with { Vlans = vlans }) ?? throw NotHere(name, network);
        events.Add(
            EventTypes.NicChanged, $"NIC {name} on {network} was changed: VLANs {vlans} instead of {nic.Vlans}", self.Id.ToString(),
            network, ("nic", name));

        // A timeout is no error, because the answer has the state of the NIC. A move that follows takes the VLANs from the catalog.
        await kernel.Status.WhenAsync(s => s.Of(changed)?.Vlans == vlans, DevicePatience, time, token);
        now = await catalog.Current.WhenAsync(
            s => s.View.NicsOf(nic.Network).Any(n => n.Fact.AttachmentId == nic.Id && n.Fact.Vlans == vlans.Text), DevicePatience, time, token);
        return Describe(changed, now, kernel.Status.Current);
    }

    /// <summary>Gives the NIC of a VM the VLANs that its record names. Does nothing if this node has no such NIC.</summary>
    public void SetVlans(string network, string name, VlanList vlans)
    {
        foreach (AttachmentRecord nic in table.Current.Current.Named(name).Where(r => r.Name == name && r.NetworkName == network))
        {
            if (!nic.Releasing && nic.Vlans != vlans)
            {
                table.Change(nic.Id, now => now with { Vlans = vlans });
            }
        }
    }
}
