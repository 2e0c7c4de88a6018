using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Finds the nodes whose containers use a routed network. Only the node itself knows its containers, so all nodes are asked.</summary>
internal sealed class SubnetUsers(CatalogHub catalog, NodeSurvey survey, NetworkReports reports)
{
    /// <summary>Checks that a network can be deleted. Nodes that do not answer are ignored, because a lost node must not keep the network forever.</summary>
    /// <param name="targetNode">If given, the network is deleted only on this node.</param>
    /// <exception cref="RefusedException">FailedPrecondition: containers would lose their connections.</exception>
    public async Task CheckAsync(string name, string? targetNode, ApiCaller? caller, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        if (!now.View.Networks.TryGetValue(name.Trim(), out Network? network) || !network.Spec.IsRouted)
        {
            return;
        }

        IEnumerable<Member> asked = now.View.ParticipantsOf(network.Uid).Select(p => now.Gossip.Members.Find(p.Node)).OfType<Member>();
        if (!string.IsNullOrWhiteSpace(targetNode))
        {
            NodeId? only = now.FindNode(targetNode.Trim());
            asked = asked.Where(m => m.Id == only);
        }

        ImmutableArray<NodeReply<NetworkDetail>> replies = await survey.AskAsync(
            asked,
            $"{Routes.Networks}/{Uri.EscapeDataString(network.Name)}",
            ApiJson.Default.NetworkDetail,
            _ => Task.FromResult(reports.Describe(network.Name, targetNode: null)),
            caller,
            token);
        string[] users = [.. replies.Where(r => r.Answer?.NodeSubnetUser is not null).Select(r => $"containers on node {r.Node} use {r.Answer!.NodeSubnetUser}")];
        if (users.Length > 0)
        {
            throw Errors.Precondition(
                $"network '{network.Name}' is in use by containers",
                Remedy.ShowNetwork(network.Name), [.. users, "the command can be repeated when they are gone"]);
        }
    }
}
