using System.Text.Json.Nodes;
using Kcore.Contracts;

namespace Kcore.Ctl.Containers;

/// <summary>The domains in which a container searches for short names.</summary>
internal static class SearchDomains
{
    public static JsonArray Of(NetworkDetail? network) =>
        network?.Domain is { } own ? new JsonArray([.. (network.SearchDomains ?? []).Prepend(own).Select(domain => (JsonNode)domain)]) : [];
}
