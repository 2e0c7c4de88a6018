using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>A fact has a <see cref="Remedy"/> in two texts: its command, and its action, which is all the rest as JSON.</summary>
internal static class StoredRemedy
{
    public const int ActionBytes = 240;

    /// <summary>The action of a remedy without a button.</summary>
    public const string NoAction = "null";

    public static string ActionOf(Remedy remedy)
    {
        string json = JsonSerializer.Serialize(remedy with { Command = "" }, Replies.Json.Remedy);
        return json.Length <= ActionBytes ? json : NoAction;
    }

    /// <returns>Null if the action is absent or cannot be read.</returns>
    public static Remedy? Read(string command, string? action)
    {
        try
        {
            Remedy? rest = JsonSerializer.Deserialize(action ?? NoAction, Replies.Json.Remedy);
            return rest is null ? null : rest with { Command = command };
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
