using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Operations.Keys;
using Kcore.Daemon.Operations.Reports;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Departures;

/// <summary>Removes another node from the cluster permanently. Any node accepts the request.</summary>
internal sealed class NodeRemovals(LocalNode self, CatalogHub catalog, ProposalClient proposals, QuorumMonitor quorum, LeaderRoute route, TimeProvider time)
{
    private static readonly TimeSpan LogTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ViewTimeout = TimeSpan.FromSeconds(5);

    /// <param name="force">Removes the node even if it is alive or has NICs. Its leases end.</param>
    public async Task<ChangeReceipt> RemoveAsync(string nameOrId, bool force, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        if (Find(nameOrId.Trim(), now) is not { } node)
        {
            return now.View.Removals.Values.FirstOrDefault(r => IsMeant(nameOrId.Trim(), r.Node, r.Name)) is { } gone
                ? new ChangeReceipt("unchanged", "Node", gone.Name, self.Name)
                : throw Errors.NotFound($"node '{nameOrId}' is not known", Remedy.ListNodes);
        }

        string name = now.NameOf(node);
        Check(node, name, force, now);
        if (await proposals.ProposeAsync(new ConsensusCommand.NodeRemove(node, force, force ? NextHolder.SameName : NextHolder.ByNetwork), LogTimeout, token) is ConsensusResult.Refused refused)
        {
            var advice = RemovalAdvice.ForRefusal(node, catalog.Current.Current);
            throw force
                ? new RefusedException(refused.Code, refused.Text, next: Remedy.ListNodes)
                : new RefusedException(refused.Code, refused.Text, [advice.Text], advice.Next);
        }

        // Wait until the removal is visible on this node. It is committed, so a late catalog is no error. Other nodes apply it asynchronously.
        await catalog.Current.WhenAsync(s => s.View.Removals.ContainsKey(node) && s.Gossip.Members.Find(node) is null, ViewTimeout, time, token);
        ImmutableArray<string> secrets = LostSecrets.Of(name, now.View);
        return new ChangeReceipt("removed", "Node", name, self.Name) { Warnings = secrets.IsEmpty ? null : secrets };
    }

    private void Check(NodeId node, string name, bool force, CatalogSnapshot now)
    {
        if (node == self.Id)
        {
            throw Errors.Precondition(
                $"node '{name}' is the one that serves this call; it does not remove itself", Remedy.Run("kctl node leave"));
        }

        bool isAlive = now.Gossip.Members.Find(node) is { IsActive: true };
        if (isAlive && !force)
        {
            throw Errors.Precondition(
                $"node '{name}' is alive",
                Remedy.Run($"kctl node leave {name}"),
                "--force removes it nevertheless, which ends its VMs and cuts its other guests off");
        }

        ImmutableArray<string> nics = NicsOf(node, now);
        ImmutableArray<string> vms = [.. now.View.Vms.Where(v => v.Node == node).Select(v => $"VM {v.Fact.Name}")];
        if (!(nics.IsEmpty && vms.IsEmpty) && !force)
        {
            var advice = RemovalAdvice.ForRefusal(node, now);
            throw Errors.Precondition(
                $"node '{name}' has {nics.Length} NIC{(nics.Length == 1 ? "" : "s")}{(vms.IsEmpty ? "" : $" and {vms.Length} VM{(vms.Length == 1 ? "" : "s")}")}",
                advice.Next, [.. vms, .. nics, advice.Text]);
        }

        // The removed voter stops at once. The remaining voters must form a majority, or the set of voters could not be changed any more.
        ImmutableArray<NodeId> voters = route.Voters;
        int others = voters.Count(v => v != node && now.Gossip.Members.Find(v) is { Status: MemberStatus.Alive });
        if (quorum.Current.HasQuorum && voters.Contains(node) && others <= voters.Length / 2)
        {
            throw Errors.Precondition(
                $"node '{name}' votes, and the other voters alone are no quorum ({others} of {voters.Length} are alive)",
                isAlive ? Remedy.Run($"kctl node leave {name}") : Remedy.ShowVoters,
                [
                    .. voters.Select(v => $"voter {now.NameOf(v)}: {now.StatusOf(v)}"),
                    isAlive ? "a node that leaves passes its vote on first" : "another voter has to come back first",
                ]);
        }
    }

    private static ImmutableArray<string> NicsOf(NodeId node, CatalogSnapshot now) =>
    [
        .. now.View.Nics.Where(n => n.Node == node).Select(n => $"NIC {n.Fact.Name} on network {NetworkOf(n.Fact.Network, now)}")
            .Concat(now.View.Leases.Values.Where(l => l.Node == node).Select(l => $"NIC {l.NicName} on network {NetworkOf(l.Network, now)}"))
            .Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal),
    ];

    private static string NetworkOf(NetworkUid network, CatalogSnapshot now) =>
        now.View.NetworksByUid.TryGetValue(network, out Catalog.View.Network? found) ? found.Name : network.ToString()[..8];

    private static NodeId? Find(string nameOrId, CatalogSnapshot now) =>
        NodeNames.Meant(nameOrId, now.Members.Where(m => !now.View.Removals.ContainsKey(m.Id)).Select(m => (m.Id, m.Name)), now.Gossip);

    private static bool IsMeant(string nameOrId, NodeId node, string name) =>
        NodeId.TryParse(nameOrId, out NodeId id) ? id == node : string.Equals(name, nameOrId, StringComparison.Ordinal);
}
