using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>The requests that create the networks of a cluster as they are.</summary>
public static class NetworkSpecs
{
    /// <summary>Several nodes can have a network with the same name.</summary>
    /// <param name="name">Null for all networks.</param>
    public static CreateNetworkRequest[] Present(KcoreClient client, string? name) =>
    [
        .. from manifest in ManifestList.Networks(client, name)
           select Named(manifest["spec"]!.AsObject(), (string)manifest["metadata"]!["name"]!).Deserialize(Replies.Json.CreateNetworkRequest)!,
    ];

    /// <summary>Returns the only node of a network. A vxlan or routed network on selected nodes has a request for each of them, but is one network.</summary>
    public static string? HomeOf(CreateNetworkRequest network) => network.Type is "vxlan" or "routed" ? null : network.TargetNode;

    private static JsonObject Named(JsonObject spec, string name)
    {
        var request = (JsonObject)spec.DeepClone();
        request["name"] = name;
        return request;
    }
}
