using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Floating;
using Kcore.Daemon.Dataplane.HostNics;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Builds the intents for the nat and bridge networks of this node, from the catalog and the attachments.</summary>
/// <param name="node">Contains the host's devices that networks use by default.</param>
/// <param name="mtuOf">Returns the MTU of a device of this host. Null if the device does not exist.</param>
/// <param name="uplinks">See <see cref="UplinkCards.Of"/>.</param>
internal sealed partial class LocalIntents(
    LocalNode self, Underlay underlay, NodeIntent node, CatalogView view, AttachmentSet attachments, GroupIntent groups, Func<string, int?> mtuOf,
    IReadOnlyDictionary<NetworkUid, UplinkChoice> uplinks)
{
    /// <summary>The default device for networks that need a physical network. It does not change with the default route.</summary>
    private readonly string _lan = node.MissingGateway ?? node.LanInterface ?? node.EgressInterface;

    private readonly RuleParties _parties = new(view, self.Id);

    /// <summary>Returns the bridge of a network on this host: an existing one, if the uplink is a bridge, otherwise one of Kcore.</summary>
    public static string BridgeOf(Network network) => IsOnHostBridge(network.Spec) ? network.Spec.Uplink! : DerivedNames.Bridge(network.Name);

    private static bool IsOnHostBridge(NetworkSpec spec) =>
        spec is { Type: NetworkType.Bridge, VlanId: 0, Uplink: { } uplink } && DeviceName.IsUsable(uplink) && Directory.Exists($"/sys/class/net/{uplink}/bridge");

    public static bool IsHere(Network network, LocalNode self) =>
        (network.Spec.AllNodes ? !self.IsWitness : network.Home == self.Id) && network.Conflict is null;

    public ImmutableArray<LocalNetworkIntent> Build()
    {
        Network[] here = [.. view.AllNetworks.Where(n => IsHere(n, self)).OrderBy(n => n.Created).ThenBy(n => n.Name, StringComparer.Ordinal)];
        Network[] overlays = self.VxlanDisabled ? [] : [.. view.Networks.Values.Where(n => IntentBuilder.IsHere(n, self.Id))];
        List<LocalNetworkIntent> intents = [];
        foreach (Network network in here)
        {
            LocalNetworkIntent intent = Intent(network);
            intents.Add(network.Spec.AllNodes
                ? Checked(intent, network.Spec, intents)
                : intent with { Conflict = network.Spec.IsTranslated ? Conflict(network, overlays, here.Take(intents.Count)) : Management(intent) });
        }

        return [.. intents.OrderBy(n => n.Name, StringComparer.Ordinal)];
    }

    /// <summary>
    /// Returns why the network conflicts with an earlier one. The check is needed here, because the two sides of a partition can create networks that would
    /// otherwise be refused.
    /// </summary>
    private static string? Conflict(Network network, IEnumerable<Network> overlays, IEnumerable<Network> earlier) =>
        overlays.Concat(earlier.Where(n => n.Spec.IsTranslated)).FirstOrDefault(n => HostSubnets.Overlap(n.Spec.Subnet, network.Spec.Subnet)) is { } other
            ? $"subnet {network.Spec.Subnet} overlaps {other.Spec.Subnet} of network '{other.Name}'"
            : null;

    /// <summary>
    /// Returns why the uplink cannot be used, if it is the management interface. The check is needed here, because the node that received the request may not
    /// know the devices of this host.
    /// </summary>
    private string? Management(LocalNetworkIntent network) =>
        network is { IsOnHostBridge: false, Uplink: { } uplink } && uplink == underlay.Advertised.Interface
        ? $"{uplink} is the management interface: it has the advertised address {underlay.Advertised.Address}; give another with --uplink"
        : null;

    private LocalNetworkIntent Intent(Network network)
    {
        NetworkSpec spec = network.Spec;
        bool nat = spec.IsTranslated, isAlone = spec.Uplink == NetworkSpec.NoUplink;
        string parent = isAlone ? node.EgressInterface : UplinkOf(network) ?? (nat && spec.VlanId == 0 ? node.EgressInterface : _lan);
        string carrier = spec.VlanId == 0 ? parent : CarrierOf(network, parent);
        string bridge = IsOnHostBridge(network) ? parent : DerivedNames.Bridge(network.Name);
        VlanIntent? vlan = spec.VlanId == 0 ? null : new VlanIntent(
            carrier, spec.VlanId, DerivedNames.VlanDevice(carrier, spec.VlanId), spec.ExternalPrefix == 0 ? null : spec.ExternalIp, spec.ExternalPrefix)
        {
            Gateway = nat || !spec.HasGateway ? null : spec.Gateway,
        };
        AttachmentRecord[] records = [.. attachments.On(network.Uid).Where(a => (a.Address is not null || !nat) && a.IsHere(view, self.Id))];
        int mtu = parent == underlay.Advertised.Interface ? underlay.Mtu : mtuOf(parent) ?? underlay.Mtu;
        string? obstacle = !nat || network.Prefix6 is null ? null
            : mtu < Ipv6.MtuMin ? $"the MTU of {parent} is {mtu}, and IPv6 needs {Ipv6.MtuMin}"
            : HostSubnets.HasIpv6 ? null : HostSubnets.NoIpv6;
        IPNetwork? prefix = nat && obstacle is null ? network.Prefix6 : null;
        PublishedPort[] ports = nat ? [.. Ports(spec, records, prefix), .. PortsOfFloating(network)] : [];
        return new LocalNetworkIntent
        {
            Name = network.Name,
            Uid = network.Uid,
            Bridge = bridge,
            IsOnHostBridge = IsOnHostBridge(network),
            Connection = vlan is null && (nat || isAlone) ? null : new LanConnection(carrier, bridge, mtu),
            Mtu = mtu,
            Prefix6 = prefix,
            Obstacle6 = obstacle,
            Nat = nat
                ? new NatIntent(spec.Gateway, spec.PrefixLength, vlan?.Device ?? parent, GuestRange.Of(spec), [.. ports])
                {
                    Router = spec.VlanRouter is { } router ? (router, Subnets.Of(router, spec.ExternalPrefix)) : null,
                }
                : null,
            Uplink = nat || isAlone || vlan is not null ? null : parent,
            Vlan = vlan,
            Addresses = nat || records.Length == 0 ? [] : [.. KnownAddresses(network, records)],
            LocalNics = [.. records.Select(r => IntentBuilder.LocalNic(r, network, prefix, r.IsArriving(view, self.Id), FilterOf(r)))],
        };

        NicFilter? FilterOf(AttachmentRecord r) => groups.FilterOf(r.Grouped, Published(r), Ipv6.BothOf(prefix, spec.Gateway));

        IEnumerable<PortRange> Published(AttachmentRecord record) => ports
            .Where(p => p.Target.Equals(record.Address) || p.Target.Equals(Used6(record, prefix)))
            .Select(p => PortRange.Of((int)p.Protocol, p.TargetPort, p.TargetPort))
            .Concat(FloatingIntent.OpenAt(record, network, view));
    }

    /// <summary>The records of this node are newer than its facts.</summary>
    private IEnumerable<LanAddress> KnownAddresses(Network network, AttachmentRecord[] records) => records.Select(r => (r.Name, r.Address))
        .Union(view.NicsOf(network.Uid).Where(n => n.Node != self.Id).Select(n => (n.Fact.Name, n.Fact.Address)))
        .Where(nic => nic.Address is { AddressFamily: AddressFamily.InterNetwork })
        .Select(nic => new LanAddress(nic.Name, nic.Address!));

    private IEnumerable<PublishedPort> PortsOfFloating(Network network) =>
        from floating in view.FloatingOf(network.Uid)
        from rule in network.Spec.Ports.Rules
        where floating.Address.Equals(rule.Floating)
        from port in PublishedPort.Of(rule, network.Spec, underlay, floating.Address, null)
        select port with { Guard = PortGuard.Of(GroupedNic.Named(floating.Holder, view), rule, view, _parties) };

    private static IPAddress? Used6(AttachmentRecord record, IPNetwork? prefix) => record.UsesAddressIn(prefix) ? Ipv6.AddressOf(prefix!.Value, record.Address!) : null;

    /// <summary>Returns the published ports. A rule whose NIC is not attached is skipped, so packets to its port go to the host itself.</summary>
    private IEnumerable<PublishedPort> Ports(NetworkSpec spec, AttachmentRecord[] records, IPNetwork? prefix)
    {
        foreach (PublishRule rule in spec.Ports.Rules)
        {
            AttachmentRecord? nic = rule.Nic is null
                ? records is [var only] ? only : null
                : Array.Find(records, r => string.Equals(r.Name, rule.Nic, StringComparison.Ordinal));
            if (nic is not null)
            {
                PortGuard? guard = PortGuard.Of(nic.Grouped, rule, view, _parties);
                foreach (PublishedPort port in PublishedPort.Of(rule, spec, underlay, nic.Address!, Used6(nic, prefix)))
                {
                    yield return port with { Guard = guard };
                }
            }
        }
    }
}
