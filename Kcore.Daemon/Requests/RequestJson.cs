using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Requests;

/// <summary>
/// Parses the JSON of a request. A member with the value <c>null</c> counts as missing, as in manifests. Programs write it for every member that has no value,
/// also for numbers and flags.
/// </summary>
internal static class RequestJson
{
    private static readonly JsonDocumentOptions _options = new() { AllowDuplicateProperties = false };

    /// <returns>Null if the text is <c>null</c>.</returns>
    /// <exception cref="JsonException">The text is not JSON, or has other members than the request.</exception>
    /// <exception cref="FormatException">The bytes are not text.</exception>
    public static T? Parse<T>(ReadOnlySpan<byte> body, JsonTypeInfo<T> type)
        where T : class => (T?)Parse(body, (JsonTypeInfo)type);

    /// <inheritdoc cref="Parse{T}"/>
    public static object? Parse(ReadOnlySpan<byte> body, JsonTypeInfo type)
    {
        try
        {
            JsonNode? request = JsonNode.Parse(TextDecoder.Decode(body), documentOptions: _options);
            if (request is not null)
            {
                RemoveNulls(request);
            }

            return request?.Deserialize(type);
        }
        catch (InvalidOperationException e)
        {
            // A text has one half of a surrogate pair as \u escape (RFC 8259, section 8.2).
            throw new JsonException(e.Message, e);
        }
    }

    private static void RemoveNulls(JsonNode node)
    {
        if (node is JsonObject members)
        {
            foreach (string name in members.Where(m => m.Value is null).Select(m => m.Key).ToArray())
            {
                members.Remove(name);
            }

            foreach ((_, JsonNode? value) in members)
            {
                RemoveNulls(value!);
            }
        }
        else if (node is JsonArray items)
        {
            foreach (JsonNode? item in items)
            {
                RemoveNulls(item ?? throw new JsonException($"the list {items.GetPath()} contains null"));
            }
        }
    }
}
