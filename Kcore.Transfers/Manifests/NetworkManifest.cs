using System.Text.Json.Nodes;
using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>
/// Reads manifests of <c>kind: Network</c>. The fields correspond to the flags of <c>kctl create network</c>. The daemon validates the values.
/// </summary>
internal static class NetworkManifest
{
    public static CreateNetworkRequest Read(string name, Fields spec)
    {
        CreateNetworkRequest request = NetworkField.With(
            new CreateNetworkRequest { Name = name }, row => row.IsInManifests ? ValueOf(row, spec) : null);
        spec.End();
        return request with { NoOutboundNat = spec.Flag("enableOutboundNat") == false };
    }

    private static JsonNode? ValueOf(NetworkField row, Fields spec) => row.Kind switch
    {
        NetworkFieldKind.Switch => JsonValue.Create(spec.Flag(row.Member)),
        NetworkFieldKind.Word => JsonValue.Create(spec.Text(row.Member, row.ManifestAlias)),
        NetworkFieldKind.Count => JsonValue.Create(spec.Number(row.Member)),
        NetworkFieldKind.Words => ListOf(spec.Texts(row.Member)?.Select(text => (JsonNode?)text)),
        NetworkFieldKind.Counts => ListOf(spec.Numbers(row.Member)?.Select(number => (JsonNode?)number)),
        _ => ObjectOf(spec.Labels(row.Member)),
    };

    private static JsonArray? ListOf(IEnumerable<JsonNode?>? items) => items is null ? null : new JsonArray([.. items]);

    private static JsonObject? ObjectOf(IEnumerable<KeyValuePair<string, string>>? pairs) =>
        pairs is null ? null : new JsonObject(pairs.Select(pair => KeyValuePair.Create(pair.Key, (JsonNode?)pair.Value)));
}
