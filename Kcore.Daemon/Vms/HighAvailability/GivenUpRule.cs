using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Decides whether the cluster has given up a VM of this node, with whichever command. Such a VM stays off. Pure.</summary>
internal static class GivenUpRule
{
    /// <summary>Returns why the VM must be off, as the text after its name. Null if it may run.</summary>
    public static string? ReasonOf(UInt128 vm, NodeId self, ClusterState state, CatalogSnapshot now)
    {
        // The log of the later epoch is more recent than the greeting, and may give the VM to this node again.
        bool isReplaced = state.Later is { } later && now.Gossip.Log.Epoch < later.Epoch && later.GivenUp.Contains(vm);
        if (isReplaced || now.View.Protections.GetValueOrDefault(vm) is { IsDeleted: true })
        {
            return "the cluster has deleted it, or has restored it on another node";
        }

        bool isRemoved = state.Phase == ClusterPhase.Removed || now.View.Removals.ContainsKey(self);
        return isRemoved ? "its node was removed from the cluster, which may run it elsewhere" : null;
    }
}
