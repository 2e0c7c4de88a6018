using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Decides which devices of other programs become NICs of overlays. A NIC exists as long as its guest, not as long as its device: a guest that is started again
/// keeps its address. If the guest appears on another node, that node gets the NIC as soon as the old device is gone. Pure.
/// </summary>
internal static class AdoptionRules
{
    /// <param name="ports">The devices that are not NICs, or whose NIC has no address yet.</param>
    /// <param name="set">All NICs of this node.</param>
    /// <param name="isOff">Whether the device of a NIC is gone.</param>
    /// <param name="refusalOf">Why the log refused an address.</param>
    public static IEnumerable<AdoptionStep> Plan(
        ImmutableArray<GuestPort> ports, AttachmentSet set, CatalogView view, NodeId self, Func<AttachmentRecord, bool> isOff, Func<AttachmentId, LeaseRefusal?> refusalOf)
    {
        foreach (AttachmentRecord nic in set.Watched.Where(r => r is { Port: not null, Releasing: false }))
        {
            if (isOff(nic) ? nic.Address is null || IsClaimed(nic, view, self) : false)
            {
                yield return new AdoptionStep.GiveUp(nic);
            }
            else if (refusalOf(nic.Id)?.Code == ErrorCode.AlreadyExists && !view.Leases.Values.Any(l => l.Network == nic.Network && !l.IsReserved && l.Mac.Equals(nic.Mac)))
            {
                yield return new AdoptionStep.AskAgain(nic.Id);
            }
        }

        foreach (GuestPort port in ports.Where(p => !set.Watched.Any(r => r.Port == p.Identity)))
        {
            if (view.Networks.Values.FirstOrDefault(n => n is { IsOverlay: true, Conflict: null } && DerivedNames.Bridge(n.Name) == port.Bridge) is { } network
                && Of(port, network, set, view, self, isOff) is { } step)
            {
                yield return step;
            }
        }
    }

    /// <returns>Null if the guest has not sent anything yet, so that its MAC is unknown.</returns>
    private static AdoptionStep? Of(GuestPort port, Network network, AttachmentSet set, CatalogView view, NodeId self, Func<AttachmentRecord, bool> isOff)
    {
        const string Cost = "its guest has no address of the cluster, and frames for it go to all nodes";
        if (network.Spec.Adoption == Adoption.Off)
        {
            return new AdoptionStep.Report(network.Name, $"{port.Device} on {port.Bridge} is not a NIC, because the network does not adopt devices (--adopt off): {Cost}");
        }

        LeaseFact[] reserved = [.. view.Leases.Values.Where(l => l.IsReserved && l.Network == network.Uid)];
        ImmutableArray<AttachmentRecord> here = set.On(network.Uid);
        if (MacOf(port, [.. reserved.Select(l => l.Mac), .. here.Select(r => r.Mac)]) is not { } mac)
        {
            return port.Heard.Length < 2 ? null : new AdoptionStep.Report(
                network.Name,
                $"{port.Device} on {port.Bridge} is not a NIC, because {port.Heard.Length} MACs send from it: {Cost}; "
                    + $"kctl reserve nic NAME --network {network.Name} --mac {DerivedNames.MacText(port.Heard[0].Mac)} selects one");
        }

        string text = DerivedNames.MacText(mac);
        if (here.FirstOrDefault(r => r.Mac.Equals(mac)) is { } same)
        {
            return same.Port is not null && isOff(same)
                ? new AdoptionStep.Reconnect(same, port)
                : new AdoptionStep.Report(network.Name, $"{port.Device} on {port.Bridge} has the MAC {text} of NIC {same.Name}: give one of the two guests another MAC");
        }

        // The previous NIC of this guest still has to return its address.
        if (set.All.Any(r => r.Network == network.Uid && r.Mac.Equals(mac)))
        {
            return null;
        }

        LeaseFact? own = Array.Find(reserved, l => l.Mac.Equals(mac));
        if (own is null && network.Spec.Adoption == Adoption.Reserved)
        {
            return new AdoptionStep.Report(
                network.Name, $"{port.Device} on {port.Bridge} is not a NIC, because its MAC is not reserved (--adopt reserved): {Cost}; kctl reserve nic NAME --network {network.Name} --mac {text}");
        }

        GuestPort.Guest? heard = port.Heard.FirstOrDefault(h => h.Mac.Equals(mac));
        return new AdoptionStep.Adopt(
            port,
            network,
            mac,
            own?.NicName ?? view.NicsOf(network.Uid).FirstOrDefault(n => n.Node != self && n.Fact.Mac.Equals(mac))?.Fact.Name,
            own is null && heard?.Address is { } address && network.Spec.Subnet.Contains(address) ? address : null);
    }

    /// <summary>
    /// Determines the MAC of the guest. libvirt and others give a TAP device the MAC of its guest with FE as first byte. The first byte of a guest of QEMU is 52.
    /// A veth device says nothing about its other end.
    /// </summary>
    /// <param name="known">MACs of guests that are expected.</param>
    private static PhysicalAddress? MacOf(GuestPort port, PhysicalAddress[] known)
    {
        PhysicalAddress[] heard = [.. port.Heard.Select(h => h.Mac)];
        byte[] own = port.Mac.GetAddressBytes();
        if (port.IsTap && own is [0xfe, .. var rest])
        {
            return Array.Find([.. known, .. heard], m => m.GetAddressBytes().AsSpan(1).SequenceEqual(rest))
                ?? (rest is [0x54, 0x00, ..] ? new PhysicalAddress([0x52, .. rest]) : null);
        }

        return Array.Find(heard, m => known.Contains(m)) ?? (heard is [var only] ? only : null);
    }

    /// <summary>True if another node has a device of the same guest. The catalog contains only one NIC for each MAC, so read what each node publishes.</summary>
    private static bool IsClaimed(AttachmentRecord nic, CatalogView view, NodeId self) =>
        view.NicTables.ByAttachment.Values.Any(n => n.Node != self && n.Fact.Network == nic.Network && n.Fact.Mac.Equals(nic.Mac));
}
