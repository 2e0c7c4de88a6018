using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The devices of this host that can connect networks to the outside.</summary>
/// <param name="chosen">The gateway interface that the operator configured. Null selects the device with the advertised address.</param>
internal sealed class HostDevices(Published<Underlay> underlay, string? chosen, Func<ImmutableArray<HostInterface>> read)
{
    /// <summary>The device for VLANs and bridge networks whose request names no other one.</summary>
    private string GatewayInterface => underlay.Current.Gateway ?? chosen ?? underlay.Current.Advertised.Interface;

    /// <exception cref="RefusedException">FailedPrecondition: the device does not exist, cannot be an uplink, or is needed to reach this host.</exception>
    public void Check(NetworkSpec spec)
    {
        if (spec.Type == NetworkType.Vxlan || spec.AllNodes || (spec.VlanId == 0 && (spec.Uplink == NetworkSpec.NoUplink || spec.Type == NetworkType.Nat)))
        {
            return;
        }

        string uplink = spec.Uplink ?? GatewayInterface;
        ImmutableArray<HostInterface> devices = read();
        HostInterface? device = devices.FirstOrDefault(d => d.Name == uplink);
        if (device is null || device.Kind == InterfaceKind.Loopback)
        {
            throw Refused(
                $"uplink {uplink} is not a network device of this host",
                [.. devices.Where(d => d.Kind is InterfaceKind.Link or InterfaceKind.Pair).Select(d => d.Name)],
                OtherUplinks(devices, uplink));
        }

        // Guests become ports of an existing bridge, which does not change it.
        if (spec.VlanId == 0 && device is { Kind: InterfaceKind.Bridge, IsOwn: false })
        {
            return;
        }

        if (spec.VlanId == 0 && devices.FirstOrDefault(d => d.Name == device.Master) is { IsOwn: false } bridge)
        {
            throw Refused(
                $"uplink {uplink} is already a port of {bridge.Name}, which would lose it",
                ["a VLAN on it is possible with --vlan-id"],
                OtherUplinks(devices, uplink).Prepend(bridge.Name));
        }

        if (spec.VlanId == 0)
        {
            LanDevice.Named(uplink, underlay.Current, devices).RequireLan();
        }

        // This applies only without a VLAN, because a VLAN does not change the device that carries it.
        if (spec.VlanId == 0 && ManagementReason(device) is { } reason)
        {
            // The user wants the LAN of this card, and the other cards can lead elsewhere.
            throw new NetworkConflictException(
                ErrorCode.FailedPrecondition,
                $"{uplink} is the management interface of this host: as a port of a bridge it would be cut off",
                [
                    reason,
                    "--all-nodes connects every server to its LAN, and moves each host's address to a bridge",
                    "--move-host-ip does so on this host only",
                    "--uplink can name another NIC, and a VLAN on this one is possible with --vlan-id",
                ],
                [.. OnAllNodes(), .. WithUplinks(OtherUplinks(devices, uplink))]);
        }

        if (spec.VlanId == 0 && device.Kind is InterfaceKind.Tap or InterfaceKind.Tunnel)
        {
            throw Refused($"{uplink} is a {device.Kind.ToString().ToLowerInvariant()} device, which is not connected to an external network", [], OtherUplinks(devices, uplink));
        }
    }

    /// <summary>Checks that this host has the device of a network on all nodes.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public void CheckLan(NetworkSpec spec, NodeId self)
    {
        ImmutableArray<HostInterface> devices = read();
        LanDevice device = LanDevice.Of(spec, self, underlay.Current, devices);
        if (spec.VlanId == 0)
        {
            device.RequireLan();
        }

        if (device.Use is not (LanDeviceUse.Unusable or LanDeviceUse.OtherLan))
        {
            return;
        }

        // Only a card without addresses can lead to a subnet that the host is not in.
        HostInterface[] usable = [.. devices.Where(LanDevice.IsEthernet).OrderBy(d => !d.Addresses.IsEmpty)];
        throw new NetworkConflictException(
            ErrorCode.FailedPrecondition,
            device.Use == LanDeviceUse.OtherLan
                ? $"this host has no address in {spec.Subnet}, so the NIC of this LAN is unknown"
                : $"uplink {device.Name} is not a NIC or bridge of this host",
            [.. usable.Select(d => d.Subnets.IsEmpty ? d.Name : $"{d.Name}: {string.Join(", ", d.Subnets)}")],
            [.. WithUplinks(usable.Where(d => d.Addresses.IsEmpty).Select(d => d.Name)), .. OnAllNodes()]);
    }

    /// <summary>Adds the gateway and the subnet that this host has in the LAN of a network on all nodes, if it has a default route there.</summary>
    public NetworkSpec WithGateway(NetworkSpec spec, NodeId self)
    {
        ImmutableArray<HostInterface> devices = read();
        string name = LanDevice.Of(spec, self, underlay.Current, devices).Name;
        return spec.VlanId == 0
            && devices.FirstOrDefault(d => d.Name == name) is { DefaultGateway: { } gateway } device
            && device.Subnets.FirstOrDefault(s => s.PrefixLength is >= 8 and <= 30 && s.Contains(gateway)) is { PrefixLength: > 0 } subnet
                ? spec with { Gateway = gateway, PrefixLength = subnet.PrefixLength }
                : spec;
    }

    /// <summary>The devices that could be the uplink instead.</summary>
    private static IEnumerable<string> OtherUplinks(ImmutableArray<HostInterface> devices, string refused) =>
        devices.Where(d => d.Name != refused && LanDevice.IsEthernet(d)).Select(d => d.Name);

    private static NetworkConflictException Refused(string message, ImmutableArray<string> details, IEnumerable<string> others) =>
        new(ErrorCode.FailedPrecondition, message, details, [.. WithUplinks(others), .. OnAllNodes()]);

    private static IEnumerable<Func<CreateNetworkRequest, CreateNetworkRequest>> WithUplinks(IEnumerable<string> uplinks) =>
        uplinks.Select(Func<CreateNetworkRequest, CreateNetworkRequest> (uplink) => r => r with { Uplink = uplink });

    /// <summary>Asks for the LAN of the hosts, if possible with the gateway that the user gave.</summary>
    private static Func<CreateNetworkRequest, CreateNetworkRequest>[] OnAllNodes() =>
    [
        r => LanRequest.OnAllNodes(r) with { Uplink = null },
        r => LanRequest.OnAllNodes(r) with { Uplink = null, GatewayIp = null, InternalNetmask = null },
    ];

    private string? ManagementReason(HostInterface device) =>
        device.Name == underlay.Current.Advertised.Interface ? $"it has the advertised address {underlay.Current.Advertised.Address}"
        : device.DefaultRouteMetric is not null ? "the default route uses it"
        : chosen is not null && device.Name == GatewayInterface ? "it is the gateway interface, through which guests reach external networks"
        : null;
}
