using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>One cause of trouble. Its check, kind, object and node identify it while it lasts.</summary>
/// <param name="Check">The check of <c>kctl doctor</c>, such as <c>vms</c>.</param>
/// <param name="Severity"><c>failure</c> or <c>warning</c>.</param>
/// <param name="Text">The cause and the advice.</param>
/// <param name="Next">One complete command that repairs the problem or shows more about it.</param>
public sealed record FindingInfo(string Check, string Severity, string Text, string? Next = null)
{
    /// <summary>The check of the finding that guests keep a node from becoming a witness.</summary>
    public const string WitnessCheck = "witness";

    /// <summary>The node that has the problem. Null if it concerns the whole cluster.</summary>
    public string? Node { get; init; }

    /// <summary>For a finding of another node, <see cref="Text"/> as that node has it.</summary>
    public string? OwnText { get; init; }

    /// <summary>The part of <see cref="Text"/> that says what is wrong. Null from version 0.4.0.</summary>
    public string? Cause { get; init; }

    /// <summary>The part of <see cref="Text"/> that says what to do. Null if there is none, or if the cause includes it.</summary>
    public string? Advice { get; init; }

    /// <summary>
    /// The objects that it is about, such as <c>node/node-a</c> and <c>guest/db-01</c>. It has each guest that the text names.
    /// Null if these are unknown, because the text quotes another error or comes from version 0.4.0.
    /// </summary>
    public ImmutableArray<string>? Involves { get; init; }

    /// <summary>What is wrong, such as <c>dead</c>.</summary>
    public string? Kind { get; init; }

    /// <summary>What it is about, such as <c>vm/db-01</c> or <c>node/node-a</c>. Null if check, kind and node say enough.</summary>
#pragma warning disable CA1720 // The member has this name in JSON.
    public string? Object { get; init; }
#pragma warning restore CA1720

    /// <summary><c>note</c> needs no action and causes no alert. <c>event</c> has happened, and is shown for some time. Null for other findings.</summary>
    public string? Nature { get; init; }

    /// <summary>Null if no VM is affected.</summary>
    public ImmutableArray<AffectedVm>? Vms { get; init; }

    /// <summary>Further lines for people: what has happened to the VMs, and the findings that only follow from this one.</summary>
    public ImmutableArray<string>? Details { get; init; }

    /// <summary>The texts of the findings that only follow from this one. Null if there are none.</summary>
    public ImmutableArray<string>? Consequences { get; init; }

    /// <summary><see cref="Next"/> in a form for programs.</summary>
    public Remedy? Action { get; init; }
}

/// <summary>A VM that a finding concerns.</summary>
/// <param name="State">
/// For the VMs of a dead node: <c>down</c>, <c>stopped</c>, <c>unknown</c>, <c>failing-over</c>, <c>restarted</c>, <c>moved</c> or <c>restored</c>.
/// Otherwise the kind of the finding, such as <c>unprotected</c>.
/// </param>
public sealed record AffectedVm(string Name, string State)
{
    /// <summary>The node that has taken the VM, or is about to.</summary>
    public string? Node { get; init; }

    /// <summary>One sentence. Null if the text of the finding says it.</summary>
    public string? Text { get; init; }

    public Remedy? Action { get; init; }
}
