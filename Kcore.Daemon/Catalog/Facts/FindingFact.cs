using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>A <see cref="Finding"/> that only the publishing node can observe.</summary>
/// <param name="Slot">The key of the entry. A node reuses its slots, which limits the number of its entries and tombstones.</param>
/// <param name="Remedy">A command for the publishing node.</param>
internal sealed record FindingFact(int Slot, string Check, Severity Severity, string Text, string? Remedy)
{
    public const int Slots = 20;

    /// <summary>With <see cref="RemedyBytes"/>, a fact fits into one datagram. The writer counts all other parts as text.</summary>
    public const int TextBytes = 640;

    public const int RemedyBytes = 240;

    /// <summary>The limit for <see cref="Kind"/>, <see cref="Object"/> and <see cref="Vms"/>.</summary>
    public const int PartBytes = 160;

    /// <summary>Null from older versions.</summary>
    public string? Kind { get; init; }

    public string? Object { get; init; }

    /// <summary>The names of the first VMs, separated by spaces.</summary>
    public string? Vms { get; init; }

    public FindingNature Nature { get; init; }

    /// <summary>The rest of a remedy that works on every node, as JSON. Null from versions up to 0.2.0.</summary>
    public string? Action { get; init; }

    /// <summary>Other nodes draw no button for a remedy that works only on this one, so its action is <c>null</c> in JSON.</summary>
    public static string ActionOf(Remedy remedy) => remedy.RunsAnywhere
        && JsonSerializer.Serialize(remedy with { Command = "" }, Replies.Json.Remedy) is { Length: <= RemedyBytes } json ? json : "null";

    public Remedy? ReadRemedy()
    {
        try
        {
            return Remedy is null ? null
                : Action is null ? ReleasedTexts.RemedyOf(Remedy)
                : JsonSerializer.Deserialize(Action, Replies.Json.Remedy) is { } rest ? rest.Anywhere() with { Command = Remedy }
                : new Remedy(Remedy);
        }
        catch (JsonException)
        {
            return new Remedy(Remedy!);
        }
    }

    public FindingKey Key() => Kind is null ? FindingKey.OfOlder(Check, Text) : new FindingKey(Check, Kind, Object ?? "");
}
