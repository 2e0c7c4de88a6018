using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;

namespace Kcore.Ctl.Containers;

/// <summary>Reads the JSON that container runtimes send to their plugins.</summary>
internal static class PluginInput
{
    public const int MaxBytes = 1 << 20;

    // A JsonObject with a duplicate member fails only when it is used.
    private static readonly JsonDocumentOptions _options = new() { AllowDuplicateProperties = false };

    /// <returns>An empty object for an empty input.</returns>
    /// <exception cref="ProblemException">The input is too large, or not a JSON object.</exception>
    public static JsonObject Read(Stream input)
    {
        byte[] bytes = new byte[MaxBytes + 1];
        int length = input.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        try
        {
            return length > MaxBytes ? throw CommandFailure.Invalid($"the configuration is larger than {MaxBytes} bytes")
                : length == 0 ? []
                : JsonNode.Parse(bytes.AsSpan(0, length), documentOptions: _options) as JsonObject
                    ?? throw CommandFailure.Invalid("the configuration is not a JSON object");
        }
        catch (JsonException e)
        {
            throw CommandFailure.Invalid("the configuration is not JSON", next: null, e.Message);
        }
    }

    /// <returns>Null if the node is no object, or has no such member.</returns>
    public static JsonNode? Member(JsonNode? node, string name) => (node as JsonObject)?[name];

    /// <returns>Null if the value is missing, empty, or no text.</returns>
    public static string? TextOf(JsonNode? node) => node is JsonValue value && value.TryGetValue(out string? text) && text.Length > 0 ? text : null;

    public static IEnumerable<string> TextsOf(JsonNode? list) => (list as JsonArray ?? []).Select(TextOf).OfType<string>();
}
