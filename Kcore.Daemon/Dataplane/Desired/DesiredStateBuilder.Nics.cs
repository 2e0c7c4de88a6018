using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds what the NICs on this node need.</summary>
internal sealed partial class DesiredStateBuilder
{
    /// <summary>Returns the NICs of an overlay on this node. NICs that have not changed are taken from the last result.</summary>
    private ImmutableArray<WantedNetwork> AddNics(OverlayIntent overlay, WantedNetwork? last, HashSet<PhysicalAddress> macs, HashSet<IPAddress> addresses)
    {
        bool isSame = last?.Of is { } of && (of.Bridge, of.Vni, of.Encrypted) == (overlay.Bridge, overlay.Vni, overlay.Encrypted) && of.Gateway.Equals(overlay.Gateway);
        Dictionary<string, WantedNetwork> known = (isSame ? last!.Nics : []).ToDictionary(n => n.Nic!.Device, StringComparer.Ordinal);
        ImmutableArray<WantedNetwork>.Builder nics = ImmutableArray.CreateBuilder<WantedNetwork>(overlay.LocalNics.Length);
        foreach (LocalNicIntent nic in overlay.LocalNics.OrderBy(n => n.Device, StringComparer.Ordinal))
        {
            if (known.TryGetValue(nic.Device, out WantedNetwork? same) && same.Nic! == nic && IsFree(same, macs, addresses))
            {
                nics.Add(same);
                continue;
            }

            nics.Add(AddNic(overlay, nic, macs, addresses));
        }

        return nics.DrainToImmutable();
    }

    private WantedNetwork AddNic(OverlayIntent overlay, LocalNicIntent nic, HashSet<PhysicalAddress> macs, HashSet<IPAddress> addresses)
    {
        PhysicalAddress gatewayMac = KernelFacts.GatewayMac(overlay.Vni);
        if (AddLocalNic(overlay.Name, overlay.Bridge, gatewayMac, overlay.Encrypted ? _encryptedMtu : _mtu, nic, macs) is { } made)
        {
            if (!nic.Arriving && nic.Address is { } address)
            {
                _here.AddRange(nic.Address6 is { } second ? [address, second] : [address]);
                if (!nic.AllowSpoofing)
                {
                    // Without this entry, ARP requests for a local guest would also be flooded to every peer.
                    AddNeighbour(overlay, address, nic.Address6, nic.Mac, addresses, made);
                }
            }

            (string, string)[] elements = [.. ElementsOf(nic)];
            _nft = elements.Length == 0 ? null : new NftContribution(overlay.Name, [.. elements]);
        }

        return Take() with { Nic = nic };
    }

    private static bool NeedsNeighbour(LocalNicIntent nic) => nic is { Arriving: false, AllowSpoofing: false, Address: not null } && !nic.Address.Equals(nic.Gateway);

    /// <summary>Returns true if no other NIC has taken the device, the MAC or the address, and reserves them.</summary>
    private bool IsFree(WantedNetwork part, HashSet<PhysicalAddress> macs, HashSet<IPAddress> addresses)
    {
        LocalNicIntent nic = part.Nic!;
        if (_devices.Contains(nic.Device) || macs.Contains(nic.Mac) || (nic.Address is { } address && addresses.Contains(address)) || part.Neighbours.IsEmpty == NeedsNeighbour(nic))
        {
            return false;
        }

        _devices.Add(nic.Device);
        if (!nic.Arriving)
        {
            macs.Add(nic.Mac);
        }

        addresses.UnionWith(part.Neighbours.Select(n => n.Value.Address));
        return true;
    }

    /// <returns>The reason for the NIC's objects. Null if the NIC was refused.</returns>
    private Origin? AddLocalNic(
        string network, string bridge, PhysicalAddress gatewayMac, int mtu, LocalNicIntent nic, HashSet<PhysicalAddress> macs)
    {
        Origin origin = new(network, nic.Name, $"NIC {nic.Name} on network {network}");
        string? reason =
            !DeviceName.IsUsable(nic.Device) ? $"\"{nic.Device}\" cannot be a device name"
            : nic.Device.StartsWith(DerivedNames.TunnelNames, StringComparison.Ordinal) ? $"\"{nic.Device}\" is the name of a tunnel device"
            : !KernelFacts.IsGuestMac(nic.Mac) || nic.Mac.Equals(gatewayMac) ? "the MAC cannot be a guest's"
            : nic.Attachment is NicAttachment.Netns netns && !DeviceName.IsUsable(netns.InterfaceName)
                ? $"\"{netns.InterfaceName}\" cannot be a device name"
            : !nic.Arriving && !macs.Add(nic.Mac) ? "the MAC is used by another NIC of the network"
            : !_devices.Add(nic.Device) ? $"device {nic.Device} is used twice on this node"
            : null;
        if (reason is not null)
        {
            _isAlone = false;
            _refusals.Add(new Refusal(network, nic.Name, Blocks: true, "nic", nic.Device, reason));
            _spared.Add(nic.Device);
            return null;
        }

        string alias = KernelFacts.Alias($"net={network} nic={nic.Name} attachment={nic.AttachmentId}");
        switch (nic.Attachment)
        {
            case NicAttachment.Tap tap:
                _links.Add(new(new Link.Tap(nic.Device, mtu, Up: true, alias, bridge, tap.IsMultiQueue) { Owner = tap.Owner }, origin));
                break;
            case NicAttachment.Adopted port:
                _links.Add(new(new Link.Adopted(nic.Device, port.Identity, bridge), origin));
                break;
            case NicAttachment.Netns guest:
                _links.Add(new(new Link.Veth(nic.Device, mtu, Up: true, alias, bridge), origin));
                _guests.Add(new(
                    new GuestInterface(nic.Device, guest.Path, guest.InterfaceName, nic.Mac, mtu, nic.Address, nic.PrefixLength, nic.Gateway)
                    {
                        NamespaceIdentity = guest.Identity,
                        Address6 = nic.Address6,
                        Gateway6 = nic.Gateway6,
                    },
                    origin));
                break;
        }

        _ports.Add(new(new PortFlags(nic.Device, Learning: false, Locked: !nic.AllowSpoofing || nic.Arriving, NeighSuppress: false), origin));

        // A locked port without an entry accepts no frames from the guest. Frames for its MAC still go to the node that has the NIC.
        if (!nic.Arriving)
        {
            _bridgeEntries.Add(new(new BridgeEntry(nic.Device, nic.Mac, BridgeEntryKind.Sticky), origin));
        }

        if (nic.HasGate)
        {
            _entries.Add(new(new PortGate(nic.Device), origin));
        }

        SilenceIPv6(nic.Device, origin);
        return origin;
    }

    /// <summary>Returns nftables elements for the NICs of the network that is being built. Refused NICs are skipped, because they have no port.</summary>
    private IEnumerable<(string Set, string Element)> Elements(ImmutableArray<LocalNicIntent> nics, Func<LocalNicIntent, IEnumerable<(string Set, string Element)>> of)
    {
        HashSet<string> made = [.. _ports.Where(p => p.Origin.Nic is not null).Select(p => p.Value.Device)];
        HashSet<string> refused = [.. _refusals.Where(r => r.Nic is not null).Select(r => r.Nic!)];
        return nics.Where(n => made.Contains(n.Device) && !refused.Contains(n.Name)).SelectMany(of);
    }

    /// <summary>Returns the rules of groups and of VLANs for a refused network. Its ports stay, and must not accept every connection.</summary>
    private NftContribution? RulesOfRefused(string network, ImmutableArray<LocalNicIntent> nics) => GroupFilter.RulesOf(new NftContribution(
        network, [.. nics.Where(n => HasRules(n) && DeviceName.IsUsable(n.Device) && _devices.Add(n.Device)).SelectMany(RulesOf)]));

    private static bool HasRules(LocalNicIntent nic) => nic.Filter is not null || nic.Vlans is not null || nic.HasGate;

    private static IEnumerable<(string Set, string Element)> RulesOf(LocalNicIntent nic) =>
        TrunkFilter.Elements(nic).Concat(nic.Filter?.Elements(nic.Device) ?? []).Concat(nic.HasGate ? [(PortGate.Ports, nic.Device)] : []);

    private static IEnumerable<(string Set, string Element)> ElementsOf(LocalNicIntent nic) =>
        (nic.AllowSpoofing ? GuestGuard.Watched(nic) : GuestGuard.Elements(nic)).Concat(RulesOf(nic)).Concat(Exemptions.Elements(nic))
            .Concat(nic is { AsksHostServers: true, Address: { } address } ? [(NftSkeleton.Resolvers, $"{address} : {nic.Gateway}")] : []);
}
