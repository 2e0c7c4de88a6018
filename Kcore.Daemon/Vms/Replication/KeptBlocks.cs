using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>Saves blocks of a copy before they are overwritten. After an <see cref="IOException"/>, they must stay in the copy.</summary>
internal interface IBlockKeeper
{
    void Add(ReadOnlySpan<byte> block, long at);

    /// <summary>Adds a block that the guest may have written (<see cref="BlockSaving.Optional"/>).</summary>
    /// <returns>False if no further such block is saved.</returns>
    bool TryAdd(ReadOnlySpan<byte> block, long at);

    /// <summary>Makes all added blocks durable.</summary>
    void Flush();
}

/// <summary>
/// Saves the blocks in which a replica differs from its disk without an explanation, because the disk may be the damaged side. They become
/// a sparse kept disk with each block at its own position. If they prove damage, that disk is a finding until a user deletes it.
/// </summary>
/// <param name="quietUntil">As <see cref="KeptNote.ExpiresAt"/>, for blocks that prove no damage. Null if each block does.</param>
internal sealed class KeptBlocks(KeptDisks kept, string vm, Disk replica, DateTimeOffset? quietUntil) : IBlockKeeper
{
    /// <summary>Writes that were in flight explain this many differing blocks of a disk. More mean damage.</summary>
    public const int InFlightMax = 16;

    public static readonly TimeSpan QuietFor = TimeSpan.FromDays(30);

    /// <summary>Optional blocks are usually outdated ones, so they take at most this much, and a tenth of the free space.</summary>
    public const long OptionalBytesMax = ByteSize.GiB;

    private readonly KeptNote _note = new(vm, "its replica differed from its disks in these blocks");

    private DiskFile? _target;
    private int _blocks;

    /// <summary>Null before the first optional block.</summary>
    private long? _optionalBytesLeft;

    public void Add(ReadOnlySpan<byte> block, long at)
    {
        DiskFile target = Write(block, at);
        if (_blocks++ == InFlightMax && quietUntil is not null)
        {
            _note.Write(target);
        }
    }

    public bool TryAdd(ReadOnlySpan<byte> block, long at)
    {
        try
        {
            _optionalBytesLeft ??= Math.Min(OptionalBytesMax, Host.Files.SpaceOf(replica.Folder).Free / 10);
            _optionalBytesLeft -= block.Length;
            if (_optionalBytesLeft >= 0)
            {
                Write(block, at);
            }
        }
        catch (IOException)
        {
            // A current replica is worth more than these blocks. If the drive fails, the update notices it too.
            _optionalBytesLeft = -1;
        }

        return _optionalBytesLeft >= 0;
    }

    public void Flush()
    {
        if (_target is not null)
        {
            using HostFile file = Host.Files.Open(_target.Path, OpenMode.Write);
            file.Sync();
        }
    }

    private DiskFile Write(ReadOnlySpan<byte> block, long at)
    {
        if (Host.Files.SpaceOf(replica.Folder).Free < DiskSpace.ForGuests(replica.Folder))
        {
            throw new IOException($"{replica.Folder} has only the space left that its guests need", DiskSpace.NoSpace);
        }

        _target ??= kept.Create(replica.Spec, kept.NameFor(vm, replica.Name + "-blocks"), _note with { ExpiresAt = quietUntil });
        using HostFile file = Host.Files.Open(_target.Path, OpenMode.Write);
        file.WriteAt(block, at);
        return _target;
    }
}
