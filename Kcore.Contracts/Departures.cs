namespace Kcore.Contracts;

/// <summary>Request of <c>kctl node drain</c>. It applies to the serving node.</summary>
public sealed record DrainRequest
{
    /// <summary>If true, ends the drain: the node accepts new NICs and may vote again.</summary>
    public bool Undo { get; init; }

    /// <summary>If true, a task moves the VMs of the node away, or with <see cref="Undo"/> brings them back. The receipt names it.</summary>
    public bool? Move { get; init; }

    /// <inheritdoc cref="MoveVmRequest.BytesPerSecond"/>
    public long? BytesPerSecond { get; init; }

    /// <inheritdoc cref="MoveVmRequest.TimeoutSeconds"/>
    public int? TimeoutSeconds { get; init; }
}

/// <summary>Request of <c>kctl node leave</c>. It applies to the serving node.</summary>
public sealed record LeaveRequest
{
    /// <summary>If true, detaches the remaining NICs. Their guests lose the network.</summary>
    public bool Force { get; init; }
}

/// <summary>Request of <c>kctl node reset</c>. It applies to the serving node.</summary>
public sealed record ResetRequest
{
    /// <summary>If true, resets the node even if it still has NICs or has not left its cluster.</summary>
    public bool Force { get; init; }

    /// <summary>If true, also deletes the cluster key. The node then belongs to no cluster and creates a new one.</summary>
    public bool ForgetKey { get; init; }
}
