using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Nics;

// Changes the VLANs and the owners of NICs that exist. Their devices stay.
internal sealed partial class NicService
{
    /// <summary>Changes a NIC that belongs to no VM, and waits until its device has the change. Idempotent.</summary>
    /// <exception cref="RefusedException">This node has no such NIC, or the NIC cannot have these VLANs or this owner.</exception>
    public async Task<NicInfo> SetAsync(string networkName, string nicName, SetNicRequest request, CancellationToken token)
    {
        string name = ObjectName.Check(nicName, "NIC"), network = ObjectName.Check(networkName, "network");
        VlanList? vlans = request.Vlans is null ? null : TrunkRules.Read(request.Vlans);
        if (request is { Vlans: null, TapOwner: null })
        {
            throw Errors.Invalid("nothing to change was given: vlans, tapOwner", Remedy.Run("kctl set nic --help"));
        }

        AttachmentRecord nic = table.Current.Current.Wanted.FirstOrDefault(r => r.Name == name && r.NetworkName == network) ?? throw NotHere(name, network);
        uint? owner = NicRequest.TapOwnerOf(request.TapOwner, isTap: nic is { Netns: null, Port: null });
        if (vlans is not null && vlans != nic.Vlans)
        {
            nic = await WithVlansAsync(nic, vlans.Value, token);
        }

        if (owner is not null && owner != nic.TapOwner)
        {
            nic = await WithOwnerAsync(nic, owner.Value, token);
        }

        return Describe(nic, catalog.Current.Current, kernel.Status.Current);
    }

    /// <summary>Also works for a device that a move has prepared, because each host has its own users.</summary>
    private async Task<AttachmentRecord> WithOwnerAsync(AttachmentRecord nic, uint owner, CancellationToken token)
    {
        AttachmentRecord changed =
            table.Change(nic.Id, present => present with { TapOwner = owner }) ?? throw NotHere(nic.Name, nic.NetworkName);
        events.Add(
            EventTypes.NicChanged, $"NIC {nic.Name} on {nic.NetworkName} was changed: owner {OwnerOf(changed)}", self.Id.ToString(),
            nic.NetworkName, ("nic", nic.Name));
        await kernel.Status.WhenAsync(s => s.Of(changed) is not null, DeviceTimeout, time, token);
        return changed;
    }

    private async Task<AttachmentRecord> WithVlansAsync(AttachmentRecord nic, VlanList vlans, CancellationToken token)
    {
        (string name, string network) = (nic.Name, nic.NetworkName);
        CatalogSnapshot now = catalog.Current.Current;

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
        await kernel.Status.WhenAsync(s => s.Of(changed)?.Vlans == vlans, DeviceTimeout, time, token);
        await catalog.Current.WhenAsync(
            s => s.View.NicsOf(nic.Network).Any(n => n.Fact.AttachmentId == nic.Id && n.Fact.Vlans == vlans.Text), DeviceTimeout, time, token);
        return changed;
    }

    /// <summary>Gives the NIC of a VM the VLANs that its record names. Does nothing if this node has no such NIC.</summary>
    public void SetVlans(string network, string name, VlanList vlans) => Change(network, name, nic => nic with { Vlans = vlans });
}
