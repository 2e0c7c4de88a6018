namespace Kcore.Daemon.Catalog.Facts;

/// <summary>Exists while a drive of the publishing node gives errors or hangs.</summary>
/// <param name="Fault">Names the drives and what is wrong with them.</param>
internal sealed record DriveFact(string Fault)
{
    public const int FaultBytes = 400;
    public const int StoragesBytes = 400;
    public const char Separator = ',';

    /// <summary>
    /// The names of the failed storages, joined by <see cref="Separator"/>. Null if the fault affects all VMs of the node, and from 0.3.0.
    /// </summary>
    public string? Storages { get; init; }

    /// <summary>Whether the drive with the Raft log and the database works, so that the node can vote. False from 0.3.0.</summary>
    public bool SystemDriveWorks { get; init; }

    /// <param name="needed">The storages of a VM, besides the directories that all VMs need.</param>
    public bool Affects(IEnumerable<string> needed) =>
        Storages is null || Storages.Split(Separator).Intersect(needed, StringComparer.Ordinal).Any();
}
