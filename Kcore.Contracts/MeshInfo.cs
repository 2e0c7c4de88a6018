namespace Kcore.Contracts;

/// <summary>Whether the nodes reach each other through the WireGuard mesh instead of the addresses of their hosts.</summary>
/// <param name="State"><c>on</c>, <c>off</c> or <c>changing</c>.</param>
/// <param name="Port">The UDP port of the node that answers.</param>
public sealed record MeshInfo(string State, int Port)
{
    public const string On = "on", Off = "off", Changing = "changing";

    /// <summary>Lets the cluster choose its range whenever the mesh is switched on.</summary>
    public const string AutomaticRange = "auto";

    /// <summary>The range in which the nodes have their addresses. While the mesh is off, it is null unless a user has set it.</summary>
    public string? Range { get; init; }

    /// <summary>Why the last change was undone. Null if it was not.</summary>
    public string? Problem { get; init; }

    /// <summary>True if the cluster has changed to the mesh so that the answering node could join. Otherwise null.</summary>
    public bool? ChangedForNode { get; init; }
}

/// <summary>Makes a node call hosts that are about to join, and that may not reach the cluster themselves.</summary>
public sealed record InviteRequest
{
    /// <summary><c>HOST[:PORT]</c>, separated by commas. The port is that of WireGuard.</summary>
    public string? Hosts { get; init; }
}
