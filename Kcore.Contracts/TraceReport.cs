using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Result of <c>kctl trace</c>.</summary>
/// <param name="Steps">The path, up to the step at which packets end.</param>
/// <param name="Verdict">The step that has failed, or else the answer of the target with any warning about the MTU.</param>
public sealed record TraceReport(string From, string To, ImmutableArray<TraceStep> Steps, TraceStep Verdict);

/// <param name="Name">
/// <c>name</c>, <c>forward</c>, <c>network</c>, <c>node</c>, <c>nic</c>, <c>arp</c>, <c>groups</c>, <c>host</c>, <c>tunnel</c>,
/// <c>lan</c>, <c>mtu</c>, <c>port</c> or <c>ping</c>.
/// </param>
/// <param name="Result">As <see cref="DoctorCheck.Result"/>.</param>
/// <param name="Action">Null if nothing is to do. A command other than kctl is for the host of <see cref="Node"/>.</param>
public sealed record TraceStep(string Name, string Result, string Text, Remedy? Action = null)
{
    public const string Ok = VmCheck.Ok, Warning = VmCheck.Warning, Failed = VmCheck.Failed;

    /// <summary>Null for a step outside of the nodes, or between them.</summary>
    public string? Node { get; init; }
}
