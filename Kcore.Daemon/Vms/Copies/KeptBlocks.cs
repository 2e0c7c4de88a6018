using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>
/// Saves the blocks of a replica that a comparison is about to overwrite, because nobody knows which side is damaged. They become a sparse
/// kept disk with each block at its own position. The note of that disk is a finding until a user deletes it.
/// </summary>
internal sealed class KeptBlocks(KeptDisks kept, string vm, Disk replica)
{
    private const string Reason = "its replica differed from its disks, and these blocks of the replica were overwritten";

    private DiskFile? _target;

    /// <param name="flushes">Whether this block and all earlier ones must be durable when the call returns.</param>
    /// <exception cref="IOException">The block is not saved, so it must stay in the replica.</exception>
    public void Add(ReadOnlySpan<byte> block, long at, bool flushes)
    {
        if (Host.Files.SpaceOf(replica.Folder).Free < DiskSpace.ForGuests(replica.Folder))
        {
            throw new IOException($"{replica.Folder} has only the space left that its guests need", DiskSpace.NoSpace);
        }

        _target ??= kept.Create(replica.Spec, kept.NameFor(vm, replica.Name + "-blocks"), new KeptNote(vm, Reason));
        using HostFile file = Host.Files.Open(_target.Path, OpenMode.Write);
        file.WriteAt(block, at);
        if (flushes)
        {
            file.Sync();
        }
    }
}
