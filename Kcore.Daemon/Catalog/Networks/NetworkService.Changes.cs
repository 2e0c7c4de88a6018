using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

// Changes single settings and port rules. Of two claims on a network, only the later one counts. So one node makes all these changes, one after the other.
internal sealed partial class NetworkService
{
    /// <summary>
    /// Returns the network that a request changes, and the node that has to make the change: the only one of the network, or the one that created it. The node is
    /// null if it is this one. This node also takes the place of one that is down, or whose version cannot make the change.
    /// </summary>
    /// <param name="targetNode">Selects one of several networks with the same name. Null selects that of this node.</param>
    /// <exception cref="RefusedException">NotFound: there is no such network or node.</exception>
    public (Network Network, NodeId? Node) ToChange(string? requested, string? targetNode)
    {
        string name = ObjectName.Check(requested, "network");
        CatalogSnapshot now = catalog.Current.Current;
        ImmutableArray<Network> copies = now.View.Copies(name, self.Id);

        // There is only one vxlan network of a name. kctl can name a node of it that has left the cluster.
        NodeId? target = copies[0].Home is null ? null : Target(targetNode, now);
        Network network = copies.FirstOrDefault(n => target is null || n.Home is null || n.Home == target)
            ?? throw Errors.NotFound($"network '{name}' is not on node {now.NameOf(target!.Value)}", Remedy.ShowNetwork(name));
        NodeId keeper = network.Home ?? network.Creator;
        bool isAble = keeper != self.Id && now.Gossip.Members.Find(keeper) is { Status: MemberStatus.Alive };
        return (network, isAble ? keeper : null);
    }

    /// <summary>Changes what the request names, and keeps everything else.</summary>
    /// <exception cref="RefusedException">As for <see cref="ToChange"/> and <see cref="CreateAsync"/>.</exception>
    public async Task<ChangeReceipt> ChangeAsync(string? requested, string? targetNode, ChangeNetworkRequest request, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        return await ApplyAsync(Changed(requested, targetNode, request), updates: true, token);
    }

    /// <summary>Makes the same checks as <see cref="ChangeAsync"/> and changes nothing. Only this node knows which ports its programs use.</summary>
    /// <inheritdoc cref="ChangeAsync"/>
    public void CheckChange(string? requested, string? targetNode, ChangeNetworkRequest request) =>
        Decide(Changed(requested, targetNode, request), updates: true, catalog.Current.Current);

    /// <summary>Returns the request that changes a network as a whole.</summary>
    private CreateNetworkRequest Changed(string? requested, string? targetNode, ChangeNetworkRequest request)
    {
        if (ObjectName.Check(requested, "network") == DefaultName)
        {
            throw Errors.Invalid("network 'default' cannot be changed and forwards no ports", Remedy.ListNetworks);
        }

        Network network = ToChange(requested, targetNode).Network;
        CatalogSnapshot snapshot = catalog.Current.Current;
        CreateNetworkRequest now = RequestOf(
            network.Name, PortChecks.Named(network.Spec, snapshot), network.Home is { } home ? snapshot.NameOf(home) : null, snapshot);
        return NetworkRequest.Changed(WithUplink(now, request.Uplink, targetNode, snapshot), request with { Uplink = null });
    }
}
