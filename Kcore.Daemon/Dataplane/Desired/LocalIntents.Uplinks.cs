using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.HostNics;

namespace Kcore.Daemon.Dataplane.Desired;

// Decides through which device of the host a network leads to its LAN.
internal sealed partial class LocalIntents
{
    /// <summary>Returns the uplink that a network names or has chosen, under its present name. Null if it uses the default device.</summary>
    private string? UplinkOf(Network network) =>
        uplinks.GetValueOrDefault(network.Uid) is { } choice ? (network.Spec.AllNodes ? choice.Device.Name : choice.Card) : network.Spec.UplinkOf(self.Id);

    /// <summary>True if the guests become ports of the uplink, which is a bridge of the host.</summary>
    private bool IsOnHostBridge(Network network) => !network.Spec.AllNodes
        ? IsOnHostBridge(network.Spec)
        : network.Spec.VlanId == 0 && uplinks.GetValueOrDefault(network.Uid)?.Device.Use == LanDeviceUse.HostBridge;

    /// <summary>
    /// Returns the device that carries a VLAN of a card: the bridge, if the card is the port of a network on all nodes. A VLAN device on the card itself would
    /// take its frames before the bridge sees them (net/core/dev.c), so that a trunk would lose this VLAN.
    /// </summary>
    private string CarrierOf(Network network, string card)
    {
        string device = uplinks.GetValueOrDefault(network.Uid)?.Device.Name ?? card;
        foreach (Network lan in view.LanNetworks.Where(n => n.Spec.VlanId == 0).OrderBy(n => n.Created))
        {
            if (uplinks.GetValueOrDefault(lan.Uid)?.Device is { Use: LanDeviceUse.SpareCard or LanDeviceUse.HostBridge } used && used.Name == device)
            {
                return used.Use == LanDeviceUse.HostBridge ? device : DerivedNames.Bridge(lan.Name);
            }
        }

        return card;
    }

    /// <summary>Adds why a network on all nodes cannot use its device.</summary>
    /// <param name="earlier">The networks that were created before. They keep their cards and VLANs.</param>
    private LocalNetworkIntent Checked(LocalNetworkIntent intent, NetworkSpec spec, IEnumerable<LocalNetworkIntent> earlier)
    {
        UplinkChoice? choice = uplinks.GetValueOrDefault(intent.Uid);
        string remedy = $"kctl set network {intent.Name} --uplink DEVICE --target-node {self.Name}";
        string? port = intent.Vlan?.Device ?? intent.Uplink;
        return choice?.Device.Use switch
        {
            LanDeviceUse.OtherLan => intent with { Conflict = $"this host has no address in {spec.Subnet}; name its NIC: {remedy}" },
            null or LanDeviceUse.Unusable => intent with { Conflict = $"this host has no NIC or bridge {intent.Connection?.Uplink}; name another: {remedy}" },
            LanDeviceUse.NoLan when spec.VlanId == 0 => intent with { Conflict = $"{choice.Device.NoLanText}; name another: {remedy}" },
            LanDeviceUse.HostCard when spec.VlanId == 0 =>
                intent with { Conflict = $"waits until {choice.Card}, which the host itself uses, is a port of a bridge", IsWaiting = true },
            _ when !intent.IsOnHostBridge
                && earlier.FirstOrDefault(n => n is { Conflict: null, IsOnHostBridge: false } && (n.Vlan?.Device ?? n.Uplink) == port) is { } other =>
                intent with { Conflict = $"{port} is the uplink of network '{other.Name}'; name another: {remedy}" },
            _ => intent,
        };
    }
}
