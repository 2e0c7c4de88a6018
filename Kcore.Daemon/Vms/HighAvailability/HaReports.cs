using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Describes the high availability of a VM from one snapshot, so that its parts cannot contradict each other. Pure.</summary>
internal static class HaReports
{
    /// <summary>Describes a VM of another node. Null if it has no high availability.</summary>
    public static VmHa? Of(HostedVm vm, bool isHeard, CatalogSnapshot now)
    {
        if (vm.Fact.Cover == VmCover.None)
        {
            return null;
        }

        ProtectionFact? row = now.View.Protections.GetValueOrDefault(vm.Fact.Id);
        NodeId? peer = null;
        if (row is { Ending: ReplicationEnd.None })
        {
            peer = row.Owner == vm.Node ? row.Copy : row.Owner;
        }

        if (isHeard)
        {
            return Of(vm.Fact.HaState, vm.Fact.HaCause, peer, now);
        }

        HaStatus silent = HaStates.OfSilent(vm.Node, row);
        return Of(silent.State, silent.Cause?.Text, peer, now);
    }

    /// <param name="peer">The node of the replica. Null until Kcore has chosen one.</param>
    public static VmHa Of(HaState state, string? cause, NodeId? peer, CatalogSnapshot now)
    {
        var ha = new VmHa(state.ToString(), cause);
        if (peer is null)
        {
            return ha;
        }

        string replica = state switch
        {
            _ when now.MemberOf(peer.Value)?.IsActive != true => "Down",
            HaState.FailingOver => "TakingOver",
            HaState.Syncing => "Syncing",
            HaState.Degraded => "Outdated",
            HaState.Unknown => "Unknown",
            _ => "Complete",
        };
        return ha with { Peer = now.NameOf(peer.Value), Replica = replica };
    }
}
