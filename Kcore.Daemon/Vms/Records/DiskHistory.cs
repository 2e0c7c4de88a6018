using System.Text.Json.Serialization;
using Kcore.Daemon.Cluster;

namespace Kcore.Daemon.Vms.Records;

/// <summary>The last flushed state of a disk in one epoch.</summary>
/// <param name="Epoch">Counts the epochs of the VM, for people who compare two disks.</param>
/// <param name="Id">Random, because two hosts can begin an epoch with the same number, for example after a recovery of the cluster.</param>
/// <param name="Flush">Counts the flushes of the copy in this epoch.</param>
internal readonly record struct DiskState(long Epoch, long Id, long Flush);

/// <summary>
/// The states from which a disk descends. A new epoch begins whenever the disk and its copy may begin to differ: when the VM goes on without its copy, and
/// when it changes its host. A disk is provably not newer than another one if the history of the other one contains its last state. Pure, except for the
/// random ids.
/// </summary>
/// <param name="Epochs">The present epoch is the last one.</param>
internal sealed record DiskHistory(DiskState[] Epochs)
{
    /// <summary>Nothing can be proved about a disk of an earlier epoch than these, so such a disk is kept.</summary>
    public const int EpochsMax = 64;

    [JsonIgnore]
    public DiskState Last => Epochs.LastOrDefault();

    /// <summary>Returns the history of a disk that descends from no other one.</summary>
    public static DiskHistory New() => new DiskHistory([]).NextEpoch();

    public bool Contains(DiskHistory other) => other.Epochs is [.., var last] && Epochs.Any(e => e.Id == last.Id && e.Flush >= last.Flush);

    /// <summary>Whether this disk has all data of the other one, and has gone on in a later epoch.</summary>
    public bool Continues(DiskHistory other) => Contains(other) && Last.Id != other.Last.Id;

    public DiskHistory NextFlush() => WithLast(Last with { Flush = Last.Flush + 1 });

    public DiskHistory NextEpoch() => new([.. Epochs.TakeLast(EpochsMax - 1), new DiskState(Last.Epoch + 1, NewId(), 0)]);

    /// <summary>
    /// Returns the history of a disk that has every write of the present epoch, because the guest of this epoch cannot complete another one.
    /// </summary>
    public DiskHistory Closed() => WithLast(Last with { Flush = long.MaxValue });

    /// <summary>Returns the history of a disk that may lack writes of the present epoch. It does not contain this epoch.</summary>
    public DiskHistory Diverged() => WithLast(Last with { Id = NewId() });

    public DiskHistory WithLast(DiskState last) => new([.. Epochs.SkipLast(1), last]);

    private static long NewId() => (long)(Uid.NewRandom() & long.MaxValue);
}
