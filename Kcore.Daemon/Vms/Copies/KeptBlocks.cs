using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>Saves blocks of a copy before they are overwritten. After an <see cref="IOException"/>, they must stay in the copy.</summary>
internal interface IBlockKeeper
{
    void Add(ReadOnlySpan<byte> block, long at);

    /// <summary>Makes all added blocks durable.</summary>
    void Flush();
}

/// <summary>
/// Saves the blocks in which a replica differs from its disk without an explanation, because the disk may be the damaged side. They become
/// a sparse kept disk with each block at its own position. The note of that disk is a finding until a user deletes it.
/// </summary>
/// <param name="quietUntil">As <see cref="KeptNote.ExpiresAt"/>, for up to <see cref="InFlightMax"/> blocks. Null for none.</param>
internal sealed class KeptBlocks(KeptDisks kept, string vm, Disk replica, DateTimeOffset? quietUntil) : IBlockKeeper
{
    /// <summary>Writes that were in flight explain this many differing blocks of a disk. More mean damage.</summary>
    public const int InFlightMax = 16;

    public static readonly TimeSpan QuietFor = TimeSpan.FromDays(30);

    private readonly KeptNote _note = new(vm, "its replica differed from its disks in these blocks");

    private DiskFile? _target;
    private int _blocks;

    public void Add(ReadOnlySpan<byte> block, long at)
    {
        if (Host.Files.SpaceOf(replica.Folder).Free < DiskSpace.ForGuests(replica.Folder))
        {
            throw new IOException($"{replica.Folder} has only the space left that its guests need", DiskSpace.NoSpace);
        }

        _target ??= kept.Create(replica.Spec, kept.NameFor(vm, replica.Name + "-blocks"), _note with { ExpiresAt = quietUntil });
        if (_blocks++ == InFlightMax && quietUntil is not null)
        {
            _note.Write(_target);
        }

        using HostFile file = Host.Files.Open(_target.Path, OpenMode.Write);
        file.WriteAt(block, at);
    }

    public void Flush()
    {
        if (_target is not null)
        {
            using HostFile file = Host.Files.Open(_target.Path, OpenMode.Write);
            file.Sync();
        }
    }
}
