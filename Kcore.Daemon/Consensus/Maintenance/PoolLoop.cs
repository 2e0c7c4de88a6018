using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Maintenance;

/// <summary>
/// Runs on the leader. It creates an address pool for every overlay in the catalog and deletes the pools of deleted overlays. It also gives every node an
/// address for traffic between nodes. The loop compares current states. A network that was created in a minority partition therefore gets its pool as soon as
/// the leader knows it.
/// </summary>
internal sealed class PoolLoop(ClusterConsensus consensus, CatalogHub catalog, ProposalClient proposals, TimeProvider time, ILogger logger)
    : Reconciler<ConsensusCommand>("the address pools", time, logger)
{
    private int _pools;

    /// <summary>One by one, each command would wait for the disk. In addition, every update of the catalog makes all nodes process the whole catalog.</summary>
    protected override int AtOnce => 128;

    protected override IEnumerable<ConsensusCommand> Plan(Watch read)
    {
        if (!consensus.LeadsNow(read))
        {
            return [];
        }

        CatalogSnapshot now = read.Read(catalog.Current);
        if (now.View.Pools.Count != _pools)
        {
            // The log refuses a pool only because of another one.
            _pools = now.View.Pools.Count;
            RetryFailed();
        }

        return Plan(now.View);
    }

    protected override Task<StepFailure?> DoAsync(ConsensusCommand step, CancellationToken token) => proposals.TryAsync(step, token);

    /// <summary>The commands that the log needs, given the catalog. Deletions come first, so that their names and VNIs are free for new networks.</summary>
    internal static IEnumerable<ConsensusCommand> Plan(CatalogView view)
    {
        ILookup<string, ClaimFact> verdicts = view.Verdicts.Where(v => v.Home is null).ToLookup(v => v.Name, StringComparer.OrdinalIgnoreCase);
        foreach (PoolFact pool in view.Pools.Values.OrderBy(p => p.Network))
        {
            // A missing network does not prove a deletion, because the catalog may still be incomplete. Proof is a claim that deletes the network, or a claim
            // that gives its name to another creation.
            bool deleted = verdicts[pool.Name].Any(v => v.Spec is null || v.Uid != pool.Network);
            if (deleted && !view.Leases.Values.Any(l => l.Network == pool.Network))
            {
                yield return new ConsensusCommand.DeletePool(pool.Network);
            }
        }

        foreach (ConsensusCommand.JoinMesh join in MeshDue(view))
        {
            yield return join;
        }

        foreach (Network network in view.Networks.Values)
        {
            if (network.Spec.Type == NetworkType.Vxlan && network.Fault is null && !view.Pools.ContainsKey(network.Uid))
            {
                yield return new ConsensusCommand.CreatePool(
                    network.Uid,
                    network.Name,
                    DerivedNames.Vni(network.Name),
                    network.Spec.Subnet,
                    network.Spec.Gateway,
                    [.. network.Spec.Excluded.Addresses()],
                    network.Spec.Reuse,
                    network.Spec.EmergencyReserve);
            }
        }
    }

    /// <summary>One number determines a node's addresses in the encrypted mesh and for routing between hosts, so one command assigns both.</summary>
    private static IEnumerable<ConsensusCommand.JoinMesh> MeshDue(CatalogView view) => view.Nodes
        .Where(n => !view.Mesh.ContainsKey(n.Key) && view.Admissions.Any(a => a.Node == n.Key))
        .OrderBy(n => n.Key)
        .Select(n => new ConsensusCommand.JoinMesh(n.Key));
}
