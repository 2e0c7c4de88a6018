using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Finds out whether a VM could work on the networks of a node. Pure.</summary>
internal static class NetworkFaults
{
    /// <summary>Returns why a VM could not work on the networks of a node. Null if the catalog shows no such fault.</summary>
    /// <remarks>A failed network counts at once, so a caller that moves something must wait until the fault has lasted.</remarks>
    public static string? Of(VmRecord vm, NodeId node, CatalogSnapshot now) =>
        AdvertisedNetwork.FaultOf(node, now) ?? FailureOf(vm.Nics, node, now);

    /// <summary>Names the first network of these NICs that has failed on a node. A NIC whose link is down needs no network.</summary>
    public static string? FailureOf(IEnumerable<VmNic> nics, NodeId node, CatalogSnapshot now)
    {
        foreach (VmNic nic in nics)
        {
            ParticipationFact? part = PartOf(nic, node, now.View);
            if (nic.IsLinkDown != true && part is { State: ObjectState.Failed })
            {
                return $"network {nic.Network} has failed on node {now.NameOf(node)}: {part.Reason}";
            }
        }

        return null;
    }

    /// <returns>Null if the node does not have the network of the NIC.</returns>
    public static ParticipationFact? PartOf(VmNic nic, NodeId node, CatalogView view)
    {
        Network? network = view.Networks.GetValueOrDefault(nic.Network)
            ?? view.LocalNetworks.FirstOrDefault(n => n.Name == nic.Network && n.Home == node);
        return network is null ? null : view.PartOf(network.Uid, node);
    }
}
