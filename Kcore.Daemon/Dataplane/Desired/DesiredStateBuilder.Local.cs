using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds the networks that exist only on this node, of the types nat and bridge.</summary>
internal sealed partial class DesiredStateBuilder
{
    private readonly HashSet<(IPAddress, TransportProtocol, int)> _published = [];
    private readonly List<int> _routedVlans = [];

    private void AddLocal(LocalNetworkIntent network, DataplaneIntent intent)
    {
        if (Impossible(network) is { } reason)
        {
            _refusals.Add(new Refusal(network.Name, null, Blocks: true, "network", network.Bridge, reason) { IsPending = network.IsWaiting });

            // A waiting network gives up the bridge of an earlier uplink, because the bridge of the host needs this name.
            _spared.AddRange([.. network.IsWaiting ? [] : (string[])[network.Bridge], .. network.LocalNics.Select(n => n.Device)]);
            if (network.Vlan is { } spared)
            {
                _spared.Add(spared.Device);
            }

            _nft = RulesOfRefused(network.Name, network.LocalNics);
            return;
        }

        if (!network.IsOnHostBridge)
        {
            _devices.Add(network.Bridge);
        }

        Origin origin = new(network.Name, null, $"network {network.Name} is on this node");
        PhysicalAddress mac = KernelFacts.BridgeMac(_self.Uid, network.Uid);
        string alias = KernelFacts.Alias($"net={network.Name} uid={network.Uid:x32}");
        if (!network.IsOnHostBridge)
        {
            _links.Add(new(new Link.Bridge(network.Bridge, network.Mtu, Up: true, alias, mac) { HasIpv6 = network.Prefix6 is not null }, origin));
            AddLongName(network.Name, network.Bridge, origin);
            AddSysctls(network.Name, network.Bridge, network.Nat is not null, network.Prefix6, origin);
            AddWayOut(network, alias, origin);
        }

        if (network.Nat is { } nat)
        {
            _addresses.Add(new(new InterfaceAddress(network.Bridge, nat.Gateway, nat.PrefixLength), origin));
            AddGateway6(network.Name, network.Bridge, network.Prefix6, network.Obstacle6, nat.Gateway, isRouted: true, origin);
        }

        HashSet<PhysicalAddress> macs = [];
        foreach (LocalNicIntent nic in network.LocalNics.OrderBy(n => n.Device, StringComparer.Ordinal))
        {
            AddLocalNic(network.Name, network.Bridge, mac, network.Mtu, nic, macs);
        }

        if (network.Nat is { } translated)
        {
            AddNat(network, translated);
            AddVlanRoutes(network, translated, intent, origin);
        }
        else if (LanGuard.Elements(network, _refusals) is var guard && (guard.Length > 0 || network.LocalNics.Any(HasRules)))
        {
            // The port of a refused NIC stays if it exists. It passes no tagged frames then.
            IEnumerable<string> filtered = network.LocalNics.Where(n => n.Vlans is not null).Select(n => n.Device).Where(DeviceName.IsUsable);
            _nft = new NftContribution(
                network.Name,
                [.. Elements(network.LocalNics, RulesOf).Union(filtered.Select(port => (TrunkFilter.Ports, port))), .. guard]);
        }
    }

    private string? Impossible(LocalNetworkIntent network) => network switch
    {
        { Conflict: { } conflict } => conflict,
        _ when !DeviceName.IsUsable(network.Bridge) => $"\"{network.Bridge}\" cannot be a device name",
        { Vlan: { } vlan } when !DeviceName.IsUsable(vlan.Device) || !DeviceName.IsUsable(vlan.Parent) => $"\"{vlan.Device}\" cannot be a device name",
        { Uplink: { } uplink } when !DeviceName.IsUsable(uplink) => $"\"{uplink}\" cannot be a device name",
        { Nat: { } nat } when !DeviceName.IsUsable(nat.Egress) => $"\"{nat.Egress}\" cannot be a device name",
        _ when _devices.Contains(network.Bridge) => $"device {network.Bridge} is used by another network of this node",
        { Vlan: { } vlan } when _devices.Contains(vlan.Device) => $"device {vlan.Device} is used by another network of this node",
        { Uplink: { } uplink } when _devices.Contains(uplink) => $"device {uplink} is used by another network of this node",
        _ => null,
    };

    /// <summary>
    /// Connects the network to the outside. A port that leads to a physical network must learn MACs, because the stations behind it are not known. Guests'
    /// ports never learn.
    /// </summary>
    private void AddWayOut(LocalNetworkIntent network, string alias, Origin origin)
    {
        string? port = network.Uplink;
        if (network.Uplink is { } uplink)
        {
            _devices.Add(uplink);
            _uplinks.Add(new(new UplinkPort(uplink, network.Bridge, Up: true), origin));
        }

        if (network.Vlan is { } vlan)
        {
            _devices.Add(vlan.Device);
            string? master = network.Nat is null ? network.Bridge : null;
            _links.Add(new(new Link.Vlan(vlan.Device, network.Mtu, Up: true, alias, vlan.Parent, vlan.Id, master), origin));
            _entries.Add(new(new BridgeVlan(vlan.Parent, vlan.Id), origin));
            if (vlan.Address is { } external)
            {
                _addresses.Add(new(new InterfaceAddress(vlan.Device, external, vlan.PrefixLength), origin));
            }

            port = master is null ? null : vlan.Device;
            if (port is not null)
            {
                SilenceIPv6(vlan.Device, origin);
            }
        }

        if (port is not null)
        {
            _ports.Add(new(new PortFlags(port, Learning: true, Locked: false, NeighSuppress: false), origin));
        }
    }

    /// <summary>
    /// Sends the packets of the guests to the router in their VLAN. This includes those for the host's own LANs. Otherwise the guests would bypass the
    /// firewall of this router, and answers from published ports would take another way than the requests. Only the other networks of Kcore are reached
    /// directly.
    /// </summary>
    private void AddVlanRoutes(LocalNetworkIntent network, NatIntent nat, DataplaneIntent intent, Origin origin)
    {
        if (nat.Router is not { } router)
        {
            return;
        }

        int id = network.Vlan?.Id ?? 0;
        uint table = VlanRoute.TableOf(id, _routedVlans.Count(other => other == id));
        _routedVlans.Add(id);
        IPNetwork all = new(IPAddress.Any, 0);
        IPNetwork[] direct =
        [
            .. intent.Locals.Select(n => n.Nat).OfType<NatIntent>().Select(n => Subnets.Of(n.Gateway, n.PrefixLength)),
            .. intent.Overlays.Where(o => o.PrefixLength is > 0 and <= 32).Select(o => Subnets.Of(o.Gateway, o.PrefixLength)),
            .. intent.Routed.Select(r => r.Range),
            .. intent.Transit is { Obstacle: null } transit ? (IPNetwork[])[transit.Range] : [],
        ];
        KernelEntry[] entries =
        [
            .. direct.Where(s => s.BaseAddress.AddressFamily == all.BaseAddress.AddressFamily).Except([router.Subnet])
                .Select(s => new VlanRoute(table, RouteKind.Throw, s)),
            new VlanRoute(table, RouteKind.Unicast, router.Subnet, nat.Egress),
            new VlanRoute(table, RouteKind.Unicast, all, nat.Egress, router.Address),

            // The kernel removes the routes of a device that is down. The guests must not take the host's default route then.
            new VlanRoute(table, RouteKind.Unreachable, all),
            new RoutingRule(network.Bridge, table),
        ];
        _entries.AddRange(entries.Select(e => new Wanted<KernelEntry>(e, origin)));
    }

    private void AddNat(LocalNetworkIntent network, NatIntent nat)
    {
        bool hasVlan = network.Vlan is not null || nat.Router is not null;
        string[] exits = [.. Exits(nat.Egress).Union(hasVlan && nat.Router is null ? Exits(_self.EgressInterface) : [])];
        List<(string, string)> elements =
        [
            ("inet bridges", network.Bridge),
            (NftSkeleton.NatBridges, network.Bridge),
            ("inet within", $"{network.Bridge} . {network.Bridge}"),
            .. exits.Select(device => ("inet egress", device)),
            .. Translation(Subnets.Of(nat.Gateway, nat.PrefixLength)),
            .. network.Prefix6 is { } prefix ? Translation(prefix) : [],
            .. EntranceFilter.Elements(isClosed: false, Subnets.Of(nat.Gateway, nat.PrefixLength), network.Prefix6),
            .. HostFilter.Elements(_self, network.Bridge),
            .. Elements(network.LocalNics, ElementsOf),
        ];
        if (!network.LocalNics.IsEmpty)
        {
            elements.Add((NftSkeleton.NatUsers, network.Bridge));
        }

        elements.AddRange(Publish(network.Name, network.Bridge, nat.Ports));
        _nft = new NftContribution(network.Name, [.. elements]) { HasVlan = hasVlan };
    }

    /// <summary>Adds the published ports of the network that is being built, and returns their nftables elements.</summary>
    private IEnumerable<(string Set, string Element)> Publish(string network, string bridge, ImmutableArray<PublishedPort> ports)
    {
        foreach (PublishedPort port in ports)
        {
            if (port.External.AddressFamily != port.Target.AddressFamily)
            {
                _refusals.Add(port.Refused(network, bridge, "this address is IPv6, and the guest is not known to use an IPv6 address"));
            }
            else if (!_published.Add(port.Key))
            {
                // A key of a map can have only one value. A second element with the same key would make the whole transaction fail.
                _refusals.Add(port.Refused(network, bridge, "another network of this node forwards it"));
                _isAlone = false;
            }
            else
            {
                _openPorts.Add(port);
                foreach ((string, string) element in port.Elements)
                {
                    yield return element;
                }
            }
        }
    }
}
