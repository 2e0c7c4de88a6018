using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>The steps that a pass would make, in this order, and those that it would not make.</summary>
/// <param name="HeldBack">Deletions that are postponed. Empty if deletions are allowed.</param>
/// <param name="HeldBackReason">Why the deletions are postponed.</param>
/// <param name="Advisories">Conditions of the host that the administrator should know about.</param>
internal sealed record DataplanePlan(
    ImmutableArray<DataplaneStep> Steps,
    ImmutableArray<DataplaneStep> HeldBack,
    string? HeldBackReason,
    ImmutableArray<Refusal> Refusals,
    ImmutableArray<Advisory> Advisories)
{
    public bool IsEmpty => Steps.IsEmpty;
}
