using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;

namespace Kcore.Transfers.Restores;

/// <summary>
/// Creates the networks and published ports of a backup. The node of the restored VM takes the place of nodes that the cluster does not have.
/// </summary>
/// <param name="node">Name of the node that gets the VM.</param>
/// <param name="nodes">The names of all nodes.</param>
internal sealed class NetworkReturn(TransferContext context, ReceiptWarnings notes, string node, IReadOnlyCollection<string> nodes)
{
    /// <summary>Creates the networks of a VM that its node lacks.</summary>
    /// <param name="request">The VM as it will be created.</param>
    /// <param name="isElsewhere">Whether another cluster has made the backup. In the same cluster, a user has removed the ports that are missing.</param>
    /// <exception cref="ProblemException">A network cannot be created.</exception>
    public void Create(StoredVm stored, CreateVmRequest request, bool isElsewhere)
    {
        foreach (CreateNetworkRequest was in (stored with { Request = request }).OwnNetworks)
        {
            Create(was, request.Name, isElsewhere);
        }
    }

    /// <summary>Creates a network if the node lacks it.</summary>
    /// <param name="vm">The guest whose ports return even if the network exists.</param>
    /// <inheritdoc cref="Create(StoredVm, CreateVmRequest, bool)"/>
    public void Create(CreateNetworkRequest was, string? vm, bool isElsewhere)
    {
        CreateNetworkRequest[] named = NetworkSpecs.Present(context.Client, was.Name);
        if (!Array.Exists(named, n => n.TargetNode is null || n.TargetNode == node))
        {
            Create(was, named);
        }

        bool isNew = named.Length == 0;
        if (isNew && was is { Ipv6: true, Ipv6Prefix: null })
        {
            notes.Warn($"network '{was.Name}' has a new IPv6 prefix, because an older version made the backup");
        }

        foreach (string rule in (was.Publish ?? []).Where(r => isNew || r.Split(':') is [.., var guest, _] && guest == vm))
        {
            Publish(was.Name, rule, isNew || isElsewhere);
        }
    }

    /// <summary>Returns a port rule for this cluster.</summary>
    /// <param name="rule">Such as <c>8080:web-01:80/tcp</c>, with the name of a node before it if only that node publishes the port.</param>
    internal static string OnPresentNode(string rule, string node, IReadOnlyCollection<string> nodes) =>
        rule.Split(':') is [var host, var port, var guest, var inner] && !nodes.Contains(host, StringComparer.Ordinal)
            ? $"{node}:{port}:{guest}:{inner}"
            : rule;

    /// <param name="others">The networks of this name on other nodes.</param>
    private void Create(CreateNetworkRequest was, CreateNetworkRequest[] others)
    {
        // A vxlan network on selected nodes is one network, which gets another node. The address of a host must not be used twice.
        CreateNetworkRequest wanted = Array.Find(others, n => NetworkSpecs.HomeOf(n) is null) is { } shared ? shared with { TargetNode = node }
            : was with { TargetNode = was.TargetNode is null ? null : node, Publish = null, ExternalIp = others.Length == 0 ? was.ExternalIp : null };

        // Nodes that the cluster does not have lose their uplinks.
        wanted = wanted with { NodeUplinks = wanted.NodeUplinks?.RemoveRange(wanted.NodeUplinks.Keys.Except(nodes)) };
        try
        {
            Send(wanted);
        }
        catch (ProblemException failure) when (wanted.ExternalIp is not null && others.Length == 0 && failure.IsRefusal)
        {
            Send(wanted with { ExternalIp = null });
            notes.Warn($"network '{was.Name}' returns without its external address {was.ExternalIp}: {failure.Problem.Message}");
        }

        if (was.TargetNode is { } home && home != node)
        {
            notes.Warn(others.Length > 0 && NetworkSpecs.HomeOf(wanted) is not null
                ? $"node {node} now has a network '{was.Name}' of its own, which is not connected to that of node {others[0].TargetNode}"
                : $"network '{was.Name}' was on node {home}, and is now on node {node}");
        }
    }

    private void Send(CreateNetworkRequest network)
    {
        try
        {
            notes.Changed(context.Client.CreateNetwork(network).Value);
        }
        catch (ProblemException failure) when (failure.IsRefusal)
        {
            throw new ProblemException(failure.Problem with
            {
                Message = $"network '{network.Name}' of the backup cannot be created: {failure.Problem.Message}",
                Details = [.. failure.Problem.Details.OrEmpty(), "create a network of this name first, or choose another one with --network"],
            });
        }
    }

    private void Publish(string network, string rule, bool isWanted)
    {
        string here = OnPresentNode(rule, node, nodes);
        CreateNetworkRequest? present = Array.Find(NetworkSpecs.Present(context.Client, network), n => n.TargetNode is null || n.TargetNode == node);
        if (present is null || (present.Publish ?? []).Any(r => r == rule || r == here))
        {
            return;
        }

        if (!isWanted)
        {
            notes.Warn($"network '{network}' no longer forwards {rule}; to forward it again: kctl set network {network} --publish {here}");
            return;
        }

        try
        {
            context.Client.SetNetwork(network, new ChangeNetworkRequest { Publish = [here] }, present.TargetNode);
            if (here != rule)
            {
                notes.Warn($"port {rule} is now forwarded on node {node}, because the cluster has no node {rule.Split(':')[0]}");
            }
        }
        catch (ProblemException failure) when (failure.IsRefusal)
        {
            notes.Warn($"port {rule} of network '{network}' is not forwarded: {failure.Problem.Message}");
        }
    }
}
