using Kcore.Contracts;

namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// A problem. The class that knows it creates the finding. <c>kctl status</c>, <c>kctl doctor</c>, alerts, metrics, events and the web UI show it.
/// </summary>
/// <param name="Severity">A failure makes <c>kctl status</c> report the node as degraded. A warning does not.</param>
/// <param name="Text">
/// The cause, with the names and numbers that it involves, and without a command. It is a clause that begins with a word, not with a name,
/// because the details for people show it with a capital.
/// </param>
/// <param name="Next">One complete command that repairs the problem or shows more about it. Null selects the command of the check.</param>
internal sealed record Finding(FindingKey Key, Severity Severity, string Text, Remedy? Next = null)
{
    public string Text { get; init; } = ShownUrl.Of(Text);

    public string Check => Key.Check;

    public FindingNature Nature { get; init; }

    /// <summary>The affected VMs. By default, the VM of the key.</summary>
    public IReadOnlyList<string> Vms { get => field ?? (Key.Vm is { } vm ? [vm] : []); init; }

    /// <summary>The text below the name of the check, which already says what the finding is about. The same as <see cref="Text"/> unless it is set.</summary>
    public string TextInCheck { get => ShownUrl.Of(field) ?? Text; init; }

    /// <summary>
    /// Each node derives this finding from its own view of the cluster. All other findings are published, so that the other nodes show them.
    /// </summary>
    public bool IsClusterWide { get; init; }

    /// <summary>Adds a further step that only <c>kctl doctor</c> shows. Unlike the text, it may contain a command.</summary>
    public Finding WithHint(string hint) => this with { TextInCheck = $"{TextInCheck}; {hint}" };

    /// <summary>Marks findings as <see cref="IsClusterWide"/>.</summary>
    public static IEnumerable<Finding> ClusterWide(IEnumerable<Finding> findings) => findings.Select(f => f with { IsClusterWide = true });
}

internal enum Severity
{
    Warning,
    Failure,
}

/// <summary>The numbers are part of the wire format.</summary>
internal enum FindingNature
{
    /// <summary>It lasts until it is solved.</summary>
    Problem = 0,

    /// <summary>Kcore works as it should, or is repairing it. It causes no alert.</summary>
    Note = 1,

    /// <summary>It has happened, and is shown for some time. Its alert has no end.</summary>
    Event = 2,
}

/// <summary>Knows lasting problems of one kind. Each room registers its sources as services.</summary>
internal interface IFindingSource
{
    /// <summary>The problems at this moment. It is read for each report, so it must be cheap and must not block.</summary>
    IEnumerable<Finding> Findings { get; }
}
