using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Result of <c>kctl doctor vm</c>.</summary>
/// <param name="Verdict">The worst of the checks. If all have passed, it has the name <c>all</c>.</param>
public sealed record VmDiagnosis(string Vm, string Node, ImmutableArray<VmCheck> Checks, VmCheck Verdict)
{
    /// <summary>When the checks have ended. Null if the node of the VM has not answered.</summary>
    public DateTimeOffset? CheckedAt { get; init; }
}

/// <param name="Name">
/// <c>state</c>, <c>network</c> and <c>ipv6</c> (once for each NIC), <c>ports</c>, <c>groups</c>, <c>packets</c>, <c>disks</c>,
/// <c>cpu</c>, <c>memory</c>, <c>agent</c>, <c>replica</c> or <c>backup</c>.
/// </param>
/// <param name="Result">As <see cref="DoctorCheck.Result"/>.</param>
/// <param name="Action">Null if nothing is to do.</param>
public sealed record VmCheck(string Name, string Result, string Text, Remedy? Action = null)
{
    public const string Ok = "ok", Warning = "warning", Failed = "failed";
}
