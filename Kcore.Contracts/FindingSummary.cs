using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>A finding as people read it: once for all nodes that have it, and with all that follows from it.</summary>
/// <param name="Id">Such as <c>kvm-emulated</c>. It is the same on all nodes.</param>
/// <param name="Category"><c>failure</c>, <c>warning</c>, <c>note</c>, <c>over</c> or <c>acknowledged</c>.</param>
/// <param name="Title">One short line without a command.</param>
/// <param name="Details">What the nodes have found.</param>
public sealed record FindingSummary(string Id, string Category, string Title, ImmutableArray<string> Details)
{
    public const string Failure = "failure", Warning = "warning", Note = "note", Over = "over", Acknowledged = "acknowledged";

    /// <summary>What the finding and its consequences concern, such as <c>node/node-a</c> and <c>network/lan</c>.</summary>
    public ImmutableArray<string>? Objects { get; init; }

    /// <summary>As <see cref="FindingInfo.Involves"/>, for the finding and all its consequences.</summary>
    public ImmutableArray<string>? Involves { get; init; }

    /// <summary>The affected VMs, with the most urgent one first. Null if there are none.</summary>
    public ImmutableArray<AffectedVm>? Vms { get; init; }

    /// <summary>The findings that only follow from this one, with the worst one first. Null if there are none.</summary>
    public ImmutableArray<Consequence>? Consequences { get; init; }

    public Remedy? Action { get; init; }

    public string? AcknowledgedBy { get; init; }

    public DateTimeOffset? AcknowledgedAt { get; init; }
}

/// <summary>A finding that ends with its cause.</summary>
public sealed record Consequence(string Title, ImmutableArray<string> Details)
{
    public Remedy? Action { get; init; }
}
