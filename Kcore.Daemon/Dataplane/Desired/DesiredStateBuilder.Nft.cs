using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Naming;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds the nftables elements of an overlay.</summary>
internal sealed partial class DesiredStateBuilder
{
    private void AddNft(OverlayIntent overlay, PhysicalAddress gatewayMac)
    {
        List<(string, string)> elements =
        [
            ("inet bridges", overlay.Bridge),
            ("inet within", $"{overlay.Bridge} . {overlay.Bridge}"),
            (NftSkeleton.Tunnels, overlay.VxlanDevice),
            (NftSkeleton.Vnis, overlay.Vni.ToString(CultureInfo.InvariantCulture)),
            ("bridge gateway_macs", DerivedNames.MacText(gatewayMac)),
        ];
        if (overlay.Encrypted)
        {
            elements.Add((NftSkeleton.SecretVnis, overlay.Vni.ToString(CultureInfo.InvariantCulture)));
        }

        bool v6 = overlay.Gateway.AddressFamily == AddressFamily.InterNetworkV6;
        if (!v6)
        {
            elements.Add(("bridge gateways4", $"{overlay.VxlanDevice} . {overlay.Gateway}"));
            string subnet = Subnets.Element(Subnets.Of(overlay.Gateway, overlay.PrefixLength));
            elements.AddRange(IsRouted(overlay) ? [(NftSkeleton.Routed, subnet)] : []);
            elements.AddRange(overlay.Encrypted ? [(NftSkeleton.SecretSubnets, subnet)] : []);
        }

        elements.AddRange(EntranceFilter.Elements(overlay.IsClosed, Subnets.Of(overlay.Gateway, overlay.PrefixLength), overlay.Prefix6));
        elements.AddRange(HostFilter.Elements(_self, overlay.Bridge));
        elements.AddRange(SegmentLimit.Elements(overlay, _mtu, _encryptedMtu));
        if (overlay.Isolated)
        {
            elements.Add((NftSkeleton.Isolated, overlay.Bridge));
            elements.AddRange(Exits(_self.EgressInterface).Where(_ => overlay.OutboundNat).Select(device => (NftSkeleton.WaysOut, $"{overlay.Bridge} . {device}")));
        }

        elements.AddRange(Exits(_self.EgressInterface).Select(device => ("inet egress", device)));
        elements.AddRange(overlay.OutboundNat ? Translation(Subnets.Of(overlay.Gateway, overlay.PrefixLength)) : []);

        // Guests that may use any address, or have none of IPv4, are not in NftSkeleton.GuestIps.
        if (overlay.OutboundNat && (v6 || Announces(overlay)))
        {
            elements.Add((NftSkeleton.NatUsers, overlay.Bridge));
        }

        if (!overlay.Published.IsEmpty)
        {
            elements.AddRange(Publish(overlay.Name, overlay.Bridge, Reachable(overlay)));

            // A guest that connects to a neighbour by a published port needs hairpin NAT, also without outbound NAT.
            string inside = Subnets.Element(Subnets.Of(overlay.Gateway, overlay.PrefixLength));
            elements.Add(("inet inside4", $"{inside} . {inside}"));
            elements.AddRange(overlay.Prefix6 is { } six ? [("inet inside6", $"{Subnets.Element(six)} . {Subnets.Element(six)}")] : []);
        }

        _nft = new NftContribution(overlay.Name, [.. elements, .. Elements6(overlay)]);
    }

    /// <summary>Returns the published ports without those whose guest is on another host, while the hosts do not route to each other.</summary>
    private ImmutableArray<PublishedPort> Reachable(OverlayIntent overlay)
    {
        ILookup<bool, PublishedPort> ports = overlay.Published.ToLookup(p => IsRouted(overlay) || IsHere(p.Target, overlay));
        _refusals.AddRange(ports[false].Select(p => p.Refused(overlay.Name, overlay.Bridge, "its guest is on another host, and this host has no route there yet")));
        return [.. ports[true]];
    }

    /// <summary>Returns the devices through which guests of a network with this egress device leave the host.</summary>
    private IEnumerable<string> Exits(string egress)
    {
        string?[] devices = [egress, egress == _self.EgressInterface ? _self.LanInterface : null];
        return devices.OfType<string>().Where(DeviceName.IsUsable);
    }

    /// <summary>Returns the elements that masquerade packets from the subnet on every device that does not lead to other guests.</summary>
    private static IEnumerable<(string Set, string Element)> Translation(IPNetwork guests)
    {
        string subnet = Subnets.Element(guests);
        bool v6 = guests.BaseAddress.AddressFamily == AddressFamily.InterNetworkV6;
        return [(v6 ? NftSkeleton.Nat6 : NftSkeleton.Nat4, subnet), (v6 ? "inet inside6" : "inet inside4", $"{subnet} . {subnet}")];
    }
}
