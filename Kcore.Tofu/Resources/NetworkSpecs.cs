using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Tofu.Resources;

/// <summary>The requests that would create the networks of the cluster again. Pure, except for <see cref="Read"/>.</summary>
internal sealed record NetworkSpecs(ImmutableArray<CreateNetworkRequest> All)
{
    public static NetworkSpecs Read(KcoreClient client) => new([.. client.ListNetworks(specs: true).Value.Select(n => n.Spec).OfType<CreateNetworkRequest>()]);

    /// <summary>Returns the node that owns a network. Null for a network of the cluster, which has a request for each node if it is not on all.</summary>
    public static string? HomeOf(CreateNetworkRequest network) => network.Type is "vxlan" or "routed" ? null : network.TargetNode;

    /// <summary>Returns the network that a name means on a node, because several nodes can have their own network of one name.</summary>
    public CreateNetworkRequest? Find(string? name, string node) =>
        All.Where(network => network.Name == name && (HomeOf(network) ?? node) == node).OrderBy(network => network.TargetNode != node).FirstOrDefault();
}
