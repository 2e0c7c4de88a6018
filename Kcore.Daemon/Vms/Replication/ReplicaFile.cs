using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Replication;

/// <summary>Serves one file of a replica on one connection, and keeps its label true.</summary>
/// <param name="relabel">Changes the label durably, or throws an <see cref="IOException"/>.</param>
internal sealed class ReplicaFile(Disk disk, Action<Func<DiskLabel, DiskLabel>> relabel)
{
    private long _usedBytes;

    /// <summary>As for <see cref="ReplicationServer"/>.</summary>
    public bool IsSound { get; init; }

    /// <summary>Whether the connection is that of a comparison, which cannot write the replica.</summary>
    public bool IsReadOnly { get; init; }

    /// <inheritdoc cref="ReplicationServer.Keeper"/>
    public KeptBlocks? Kept { get; init; }

    /// <summary>Whether the file stops growing when only the space for guests is left (<see cref="DiskSpace.ForGuests"/>).</summary>
    public bool LeavesSpace { get; init; }

    /// <inheritdoc cref="ReplicationServer.ServeAsync"/>
    public async Task ServeAsync(Stream client, CancellationToken token)
    {
        using HostFile file = Host.Files.Open(disk.Path, OpenMode.Write, followsLinks: true);
        bool isWritten = false;
        _usedBytes = Host.Files.UsedBytes(disk.Path);
        var server = new ReplicationServer(file, file.Length, IsSound)
        {
            IsReadOnly = IsReadOnly,
            Keeper = Kept,
            BeforeWrites = isUpdate =>
            {
                Open(isUpdate);
                isWritten = true;
            },
            AfterFlush = state => relabel(label => CopyLabels.Flushed(label, disk.Name, state)),
            CheckSpace = LeavesSpace ? CheckSpace : null,
        };
        try
        {
            await server.ServeAsync(client, token);
        }
        catch (OperationCanceledException) when (isWritten)
        {
            // The daemon stops, or another connection follows.
        }

        if (isWritten)
        {
            file.Sync();
            Close();
        }
    }

    /// <exception cref="IOException">The file was damaged since the client learned its base.</exception>
    private void Open(bool isUpdate)
    {
        bool isIntact = true;
        relabel(label =>
            (isIntact = CopyLabels.IsIntact(label, disk)) ? CopyLabels.Opened(label, disk.Name, isUpdate) : CopyLabels.Damaged(label, disk.Name));
        if (!isIntact)
        {
            throw new IOException($"{disk.Path} was changed by another program");
        }
    }

    private void Close()
    {
        try
        {
            relabel(label => CopyLabels.Closed(label, disk));
        }
        catch (IOException)
        {
            // The label stays true without the stamp. Only the periodic comparison then finds a change by another program.
        }
    }

    /// <summary>The daemon writes as root, so the file system would give the replica all its space.</summary>
    private void CheckSpace()
    {
        (long before, _usedBytes) = (_usedBytes, Host.Files.UsedBytes(disk.Path));
        if (_usedBytes > before && Host.Files.SpaceOf(disk.Folder).Free < DiskSpace.ForGuests(disk.Folder))
        {
            throw new IOException($"{disk.Folder} has only the space left that its guests need", DiskSpace.NoSpace);
        }
    }
}
