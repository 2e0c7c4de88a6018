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

    /// <summary>With <see cref="RemedyBytes"/>, a fact fits into one datagram.</summary>
    public const int TextBytes = 640;

    public const int RemedyBytes = 240;
}
