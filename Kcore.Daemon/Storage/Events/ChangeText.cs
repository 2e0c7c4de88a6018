using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Kcore.Daemon.Storage.Events;

/// <summary>Describes a change of an object for its event. Pure.</summary>
internal static class ChangeText
{
    /// <summary>Returns the old and new value of each JSON member that differs, such as <c>at: 01:00 → 02:00; keepDaily: none → 7</c>.</summary>
    public static string Between<T>(T before, T after, JsonTypeInfo<T> type)
    {
        JsonObject old = JsonSerializer.SerializeToNode(before, type)!.AsObject(), now = JsonSerializer.SerializeToNode(after, type)!.AsObject();
        return string.Join("; ", old.Concat(now).Select(m => m.Key).Distinct(StringComparer.Ordinal)
            .Where(key => !JsonNode.DeepEquals(old[key], now[key]))
            .Select(key => $"{key}: {TextOf(old[key])} → {TextOf(now[key])}"));
    }

    private static string TextOf(JsonNode? value) => value switch
    {
        null => "none",
        JsonArray items => $"[{string.Join(", ", items.Select(TextOf))}]",
        JsonObject members => $"({string.Join(" ", members.Select(m => $"{m.Key}={TextOf(m.Value)}"))})",
        _ => value.ToString(),
    };
}
