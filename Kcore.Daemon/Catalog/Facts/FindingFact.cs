using Kcore.Contracts;
using Kcore.Daemon.Findings;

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

    /// <summary>The limit for <see cref="Kind"/>, <see cref="Object"/>, <see cref="Vms"/> and <see cref="Involves"/>.</summary>
    public const int PartBytes = 160;

    /// <summary>Null only in the stored facts of early versions, until their node has withdrawn them.</summary>
    public string? Kind { get; init; }

    public string? Object { get; init; }

    /// <summary>The names of the first VMs, separated by spaces.</summary>
    public string? Vms { get; init; }

    public FindingNature Nature { get; init; }

    /// <summary>See <see cref="StoredRemedy"/>.</summary>
    public string? Action { get; init; }

    /// <summary>The index of the advice in <see cref="Text"/>. 0 if there is none, and from version 0.4.0.</summary>
    public int AdviceStart { get; init; }

    /// <summary><see cref="Finding.Involves"/>, separated by spaces. Null if they are unknown or too many, and from 0.4.0.</summary>
    public string? Involves { get; init; }

    /// <summary>Other nodes draw no button for a remedy that works only on this one.</summary>
    public static string ActionOf(Remedy remedy) => remedy.RunsAnywhere ? StoredRemedy.ActionOf(remedy) : StoredRemedy.NoAction;

    public Remedy? ReadRemedy() => Remedy is null ? null : StoredRemedy.Read(Remedy, Action)?.Anywhere() ?? new Remedy(Remedy);

    /// <summary>Divides <see cref="Text"/>. The cause keeps the code of its kind.</summary>
    public (string Cause, string? Advice) Parts() => AdviceStart > Finding.SeparatorLength && AdviceStart < Text.Length
        ? (Text[..(AdviceStart - Finding.SeparatorLength)], Text[AdviceStart..])
        : (Text, null);

    public FindingKey Key() => new(Check, Kind ?? "", Object ?? "");
}
