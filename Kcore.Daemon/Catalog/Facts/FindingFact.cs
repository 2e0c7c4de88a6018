using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>A <see cref="Finding"/> that only the publishing node can observe.</summary>
/// <param name="Slot">The key of the entry. A node reuses its slots, which limits the number of its entries and tombstones.</param>
/// <param name="Remedy">A command for the publishing node.</param>
internal sealed record FindingFact(int Slot, string Check, Severity Severity, string Text, string? Remedy)
{
    /// <summary>The feature level from which nodes publish their findings.</summary>
    public const int Level = 13;

    public const int Slots = 20;

    /// <summary>With <see cref="RemedyBytes"/>, a fact fits into one datagram. The writer counts kind, object and VMs as part of the text.</summary>
    public const int TextBytes = 640;

    public const int RemedyBytes = 240;

    /// <summary>The limit for <see cref="Kind"/>, for <see cref="Object"/> and for <see cref="Vms"/>.</summary>
    public const int PartBytes = 160;

    /// <summary>Null from older versions.</summary>
    public string? Kind { get; init; }

    public string? Object { get; init; }

    /// <summary>The names of the first VMs, separated by spaces.</summary>
    public string? Vms { get; init; }

    public FindingNature Nature { get; init; }

    public FindingKey Key() => Kind is null ? FindingKey.OfOlder(Check, Text) : new FindingKey(Check, Kind, Object ?? "");
}
