using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Replication;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// One disk of a running guest and its replica on another node. <see cref="DiskMirror"/> decides when the methods are called.
/// </summary>
/// <param name="copy">As for <see cref="DiskMirror"/>.</param>
/// <param name="connect">Opens a connection to the <see cref="ReplicationServer"/> of the replica. There is only one at a time.</param>
/// <param name="beforeWrite">As <see cref="RelayTarget.BeforeWrite"/>.</param>
internal sealed class MirroredDisk(
    QmpMonitor guest, VmFiles files, UInt128 copy, Disk disk, Func<CancellationToken, Task<PeerConnection>> connect,
    Func<CancellationToken, Task> beforeWrite, TimeProvider time) : IAsyncDisposable
{
    /// <summary>For how many seconds a write waits for the relay. Afterwards the guest would get an error.</summary>
    private const int WriteWaits = 4_000_000;

    private readonly DiskChanges _changes = new(guest, files, copy, disk);

    /// <summary>The connection with the replica until the relay uses it.</summary>
    private PeerConnection? _connection;

    private long _bytes;

    /// <summary><see cref="MirrorRelay.Writes"/> at the start of the last checkpoint, and of the one before it.</summary>
    private (long Last, long Earlier) _checkpointed;

    public Disk Disk => disk;

    /// <inheritdoc cref="RelayTarget.AfterFailedRead"/>
    public Func<CancellationToken, Task>? AfterFailedRead { get; init; }

    /// <summary>Null unless this object connects QEMU with the replica.</summary>
    public MirrorRelay? Relay { get; private set; }

    /// <summary>Whether a checkpoint would let QEMU forget changes.</summary>
    public bool HasChanges => Relay is { } relay && relay.Writes != _checkpointed.Earlier;

    /// <summary>
    /// Returns the size that QEMU expects of the replica. A mirror must be able to end even if the file of its disk is lost.
    /// </summary>
    public static long SizeOf(Disk disk) => Math.Max(disk.Exists ? Host.Files.LengthOf(disk.Path) : 0, disk.Spec.Bytes);

    public async Task<(DiskChanges, ReplicationClient)> ConnectAsync(CancellationToken token)
    {
        _connection = await connect(token);
        ReplicationClient client = await ReplicationClient.ConnectAsync(_connection.Stream, token);
        _bytes = client.Bytes;
        return (_changes, client);
    }

    /// <summary>Gives the connection to a relay, and connects QEMU with it. The disk does not use the relay yet.</summary>
    public Task PrepareAsync(CancellationToken token)
    {
        Relay = Start(_bytes, _connection);
        (_connection, _checkpointed) = (null, default);
        return guest.Graph.AddQuorumAsync(disk, _bytes, files.MirrorOf(disk.Spec), CopyProtocol.Continued, WriteWaits, token);
    }

    /// <summary>Connects a quorum that QEMU still has from an earlier control connection.</summary>
    public void Resume() => Relay ??= Start(SizeOf(disk), first: null);

    /// <summary>Ends all waits of QEMU for the replica, which gets no further write.</summary>
    public Task ReleaseAsync() => (Relay ??= MirrorRelay.StartReleased(files.MirrorOf(disk.Spec), SizeOf(disk), guest.Ended, time)).ReleaseAsync();

    public Task EndReadingAsync(CancellationToken token) => _changes.EndReadingAsync(token);

    /// <summary>As <see cref="DiskMirror.CheckpointAsync"/>.</summary>
    public async Task CheckpointAsync(CancellationToken token)
    {
        MirrorRelay relay = Relay ?? throw new IOException("the disk has no mirror");
        long writes = relay.Writes;
        await _changes.BeginAsync(token);

        // A write is recorded when it is on this node. On its way to the other one, it may be later than the flush, so the previous bitmap is still needed.
        await relay.CheckpointAsync(await _changes.PreviousAsync(token), token);
        await _changes.KeepAsync(2, token);
        _checkpointed = (writes, _checkpointed.Last);
    }

    /// <summary>Ends the connection of an unfinished synchronization.</summary>
    public async Task DisconnectAsync()
    {
        await (_connection?.DisposeAsync() ?? ValueTask.CompletedTask);
        _connection = null;
    }

    /// <summary>Ends the connection of the mirror with its replica.</summary>
    public async ValueTask DisposeAsync()
    {
        (MirrorRelay? relay, Relay) = (Relay, null);
        await (relay?.DisposeAsync() ?? ValueTask.CompletedTask);
    }

    private MirrorRelay Start(long bytes, PeerConnection? first)
    {
        var target = new RelayTarget(first, connect, beforeWrite) { AfterFailedRead = AfterFailedRead };
        return MirrorRelay.Start(files.MirrorOf(disk.Spec), bytes, target, guest.Ended, time);
    }
}
