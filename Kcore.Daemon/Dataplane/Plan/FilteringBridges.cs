using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>Reports trunks on a bridge of the host that filters VLANs itself. Such a bridge passes only the untagged frames of a new port.</summary>
internal static class FilteringBridges
{
    public static IEnumerable<Refusal> Refusals(DesiredState desired, ObservedState observed) =>
        from bridge in observed.Foreign
        where bridge.FiltersVlans
        from network in desired.Networks
        let trunks = TrunkFilter.Trunks(network.Nft).ToHashSet(StringComparer.Ordinal)
        from port in network.Links
        where port.Value.Master == bridge.Name && trunks.Contains(port.Value.Name)
        select new Refusal(
            port.Origin.Overlay, null, Blocks: false, Refusal.Trunk, port.Value.Name,
            $"the VLANs of NIC {port.Origin.Nic} do not work, because bridge {bridge.Name} has vlan_filtering; turn it off in the configuration of the host");
}
