namespace Kcore.Daemon.Reconciliation;

/// <summary>
/// A lasting problem. The class that knows the problem creates the finding. <c>kctl status</c>, <c>kctl doctor</c>, metrics, events and the web page show it.
/// </summary>
/// <param name="Check">Name of the check of <c>kctl doctor</c> that reports the problem, such as <c>vms</c>.</param>
/// <param name="Severity">A failure makes <c>kctl status</c> report the node as degraded. A warning does not.</param>
/// <param name="Text">The cause, with the names and numbers that it involves.</param>
/// <param name="Next">One complete command that repairs the problem or shows more about it. Null selects the command of the check.</param>
internal sealed record Finding(string Check, Severity Severity, string Text, string? Next = null)
{
    /// <summary>The text below the name of the check, which already says what the finding is about. The same as <see cref="Text"/> unless it is set.</summary>
    public string TextInCheck { get => field ?? Text; init; }

    /// <summary>
    /// Each node derives this finding from its own view of the cluster. All other findings are published, so that the other nodes show them.
    /// </summary>
    public bool IsClusterWide { get; init; }

    /// <summary>Marks findings as <see cref="IsClusterWide"/>.</summary>
    public static IEnumerable<Finding> ClusterWide(IEnumerable<Finding> findings) => findings.Select(f => f with { IsClusterWide = true });
}

internal enum Severity
{
    Warning,
    Failure,
}

/// <summary>Knows lasting problems of one kind. Each room registers its sources as services.</summary>
internal interface IFindingSource
{
    /// <summary>The problems at this moment. It is read for each report, so it must be cheap and must not block.</summary>
    IEnumerable<Finding> Findings { get; }
}
