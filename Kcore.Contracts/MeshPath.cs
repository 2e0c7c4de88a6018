using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>The path through the mesh from one node to another one.</summary>
/// <param name="To">Name of the other node.</param>
/// <param name="Kind"><c>direct</c>, <c>relayed</c> or <c>none</c>.</param>
/// <param name="Answers">False if the daemon of the other node does not answer on this path. Other packets may still pass.</param>
public sealed record MeshPath(string To, string Kind, bool Answers)
{
    public const string Direct = "direct", Relayed = "relayed", None = "none";

    /// <summary>Name of the node that relays. Null for other paths.</summary>
    public string? Relay { get; init; }

    /// <summary>The address and the UDP port to which the packets go: those of the other node, or those of the relay.</summary>
    public string? Endpoint { get; init; }

    /// <summary>Null while the other node does not answer.</summary>
    public double? RoundTripSeconds { get; init; }
}

/// <summary>The paths of a node through the mesh. The numbers count all of them, each path once.</summary>
/// <param name="Unanswered">Paths on which the other node does not answer, and nodes without a path.</param>
/// <param name="Paths">All paths if there are at most 12. Otherwise up to 12 that are unanswered or relayed, in this order.</param>
public sealed record MeshPathReport(int Direct, int Relayed, int Unanswered, ImmutableArray<MeshPath> Paths);
