using System.Text.Json.Serialization;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>What an update that compares a whole disk does with the blocks of the copy that differ without a known write.</summary>
internal enum BlockSaving
{
    /// <summary>The copy is new or damaged, or a user has discarded its state.</summary>
    None,

    /// <summary>The guest may have written them while nobody tracked it. They are saved as far as the space allows.</summary>
    Optional,

    /// <summary>The copy counted until the guest crashed, so a drive has changed them. None is overwritten before it is saved.</summary>
    Required,
}

/// <summary>What another node has of the disks of a VM.</summary>
/// <param name="Bases">As <see cref="DiskLabel.Bases"/>. A disk without a base must be compared completely.</param>
internal sealed record CopyBases(SortedDictionary<string, string> Bases)
{
    /// <summary>The id of the epoch in which the copy was last complete. Null if it is new or damaged.</summary>
    public long? Epoch { get; init; }

    /// <summary>Whether the copy may have the right data of a block that is damaged in the disk.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasEarlierState { get; init; }

    public static CopyBases Of(SortedDictionary<string, string> bases, DiskLabel? copy) => new(bases)
    {
        Epoch = copy?.FlushedAt is null ? null : copy.History?.Last.Id,
        HasEarlierState = copy is { HasEarlierState: true },
    };

    /// <param name="own">The label of the disks.</param>
    public BlockSaving SavingOf(string disk, DiskLabel? own)
    {
        if (Epoch is not null && Epoch == own?.StoppedIn && !DiskStamp.IsExact(Bases.GetValueOrDefault(disk)))
        {
            return BlockSaving.Required;
        }

        return HasEarlierState ? BlockSaving.Optional : BlockSaving.None;
    }
}
