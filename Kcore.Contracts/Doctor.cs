using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Result of <c>kctl doctor</c>. It lists every check, also those that passed.</summary>
/// <param name="Healthy">True if no check failed.</param>
public sealed record DoctorReport(string Node, bool Healthy, ImmutableArray<DoctorCheck> Checks);

/// <param name="Name">Name of the check. It never changes, so scripts can rely on it.</param>
/// <param name="Result"><c>ok</c>, <c>warning</c> or <c>failed</c>.</param>
/// <param name="Findings">What the check found. Empty if there is no problem.</param>
/// <param name="Next">One complete command that repairs the problem or shows more about it.</param>
public sealed record DoctorCheck(string Name, string Result, ImmutableArray<string> Findings, string? Next = null)
{
    /// <summary>Advice that is no problem. Null if there is none.</summary>
    public string? Note { get; init; }

    /// <summary>The <see cref="Remedy.Condition"/> of <see cref="Next"/>.</summary>
    public string? Condition => Next is null ? null : Remedy.Run(Next).Condition;
}
