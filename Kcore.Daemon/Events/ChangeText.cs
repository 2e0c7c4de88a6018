using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Kcore.Daemon.Events;

/// <summary>A setting with its old and its new value. Null or an empty text means that it has none.</summary>
internal sealed record ChangedValue(string Name, string? Before, string? After);

/// <summary>Describes a change of an object for its event. Pure.</summary>
internal static class ChangeText
{
    /// <summary>Returns a text such as <c>at: 01:00 → 02:00; keepDaily: none → 7</c>.</summary>
    public static string Of(IEnumerable<ChangedValue> changes) => string.Join("; ", changes.Select(c => $"{c.Name}: {OrNone(c.Before)} → {OrNone(c.After)}"));

    /// <summary>Describes each JSON member that differs.</summary>
    public static string Between<T>(T before, T after, JsonTypeInfo<T> type)
    {
        JsonObject old = JsonSerializer.SerializeToNode(before, type)!.AsObject(), now = JsonSerializer.SerializeToNode(after, type)!.AsObject();
        return Of(old.Concat(now).Select(m => m.Key).Distinct(StringComparer.Ordinal)
            .Where(key => !JsonNode.DeepEquals(old[key], now[key]))
            .Select(key => new ChangedValue(key, TextOf(old[key]), TextOf(now[key]))));
    }

    private static string OrNone(string? text) => string.IsNullOrEmpty(text) ? "none" : text;

    private static string TextOf(JsonNode? value) => value switch
    {
        null => "none",
        JsonArray items => $"[{string.Join(", ", items.Select(TextOf))}]",
        JsonObject members => $"({string.Join(" ", members.Select(m => $"{m.Key}={TextOf(m.Value)}"))})",
        _ => value.ToString(),
    };
}
