namespace Kcore.Contracts;

/// <summary>Asks a node to create a VM with the disks and settings of another one, as <c>kctl clone vm</c> does.</summary>
public sealed record CopyVmRequest
{
    /// <summary>Name of the new VM.</summary>
    public required string Name { get; init; }

    /// <summary>The snapshot whose disks are copied. Null means the present disks.</summary>
    public string? Snapshot { get; init; }

    /// <summary>If true, the new VM is not started.</summary>
    public bool? Stopped { get; init; }

    /// <summary>The node that gets the new VM. Null means the node of the original.</summary>
    public string? TargetNode { get; init; }

    /// <summary>The settings in which the clone differs from the original. They must have the same name, and name neither a node nor disks.</summary>
    public CreateVmRequest? Settings { get; init; }

    /// <summary>Sets <see cref="VmNicRequest.AllowSpoofing"/> of all NICs.</summary>
    public bool? AllowSpoofing { get; init; }
}
