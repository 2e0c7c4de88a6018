using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Copies;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Moves;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>One disk of a running guest and its copy on another node. <see cref="DiskMirror"/> decides when the methods are called.</summary>
/// <param name="copy">As for <see cref="DiskMirror"/>.</param>
/// <param name="connect">Opens a connection to the <see cref="CopyServer"/> of the copy. There is only one at a time.</param>
/// <param name="beforeWrite">As for <see cref="MirrorRelay.Start"/>.</param>
internal sealed class MirroredDisk(
    QmpMonitor guest, VmFiles files, UInt128 copy, Disk disk, Func<CancellationToken, Task<PeerConnection>> connect,
    Func<CancellationToken, Task> beforeWrite, TimeProvider time) : IAsyncDisposable
{
    /// <summary>The name of the copy as a block node, and the beginning of the name of the job. Those of data disks begin with it.</summary>
    public const string Node = "mirror";

    /// <summary>For how many seconds a write waits for a connection. Afterwards the guest would go on without its copy, and without the consent of the log.</summary>
    private const int WriteWaits = 4_000_000;

    private readonly string _job = disk.Own(DiskChanges.NameOf(copy));
    private readonly DiskChanges _changes = new(guest, files, copy, disk);
    private MirrorRelay? _relay;

    /// <summary>The connection with the copy until the mirror uses it.</summary>
    private PeerConnection? _connection;

    public Disk Disk => disk;

    /// <summary>Whether this object connects the mirror with the copy.</summary>
    public bool IsRelayed => _relay is not null;

    /// <inheritdoc cref="MirrorRelay.IsConnected"/>
    public bool IsConnected => _relay is { IsConnected: true };

    /// <summary>As <see cref="MirrorRelay.Silence"/>. Connects a mirror that QEMU still has from an earlier process of the daemon.</summary>
    public TimeSpan Silence => (_relay ??= Relay(null)).Silence;

    /// <summary>Returns the size that QEMU expects of the copy. A mirror must be able to end even if the file of its disk is lost.</summary>
    public static long SizeOf(Disk disk) => disk.Exists ? Host.Files.LengthOf(disk.Path) : disk.Spec.Bytes;

    public async Task<(DiskChanges, CopyClient)> ConnectAsync(CancellationToken token)
    {
        _connection = await connect(token);
        return (_changes, await CopyClient.ConnectAsync(_connection.Stream, token));
    }

    /// <summary>Begins the mirror. The guest is paused, and the copy equals the disk.</summary>
    public async Task BeginAsync(CancellationToken token)
    {
        _relay = Relay(_connection);
        await guest.Mirrors.ConnectAsync(disk.Own(Node), files.MirrorOf(disk.Spec), CopyProtocol.Continued, WriteWaits, token);
        await guest.Mirrors.BeginAsync(_job, disk, disk.Own(Node), copiesAll: false, bytesPerSecond: 0, token);
        await guest.Mirrors.UntilAsync(IsReadyIn, token);
        _connection = null;
    }

    /// <summary>Whether a job of QEMU is this mirror.</summary>
    public bool IsOwn(MirrorJob job) => job.Id == _job;

    /// <summary>Whether every write to the disk goes to the copy, too.</summary>
    public bool IsReadyIn(MirrorJob[] jobs) => jobs.Any(j => IsOwn(j) && j.IsReady);

    public Task ProbeAsync() => _relay?.ProbeAsync() ?? Task.CompletedTask;

    /// <summary>Ends all waits of QEMU for the copy.</summary>
    public Task RefuseAsync() => (_relay ??= Relay(null)).ReleaseAsync();

    public Task EndReadingAsync(CancellationToken token) => _changes.EndReadingAsync(token);

    /// <summary>As <see cref="DiskMirror.CheckpointAsync"/>.</summary>
    /// <param name="timeout">As for <see cref="MirrorRelay.CheckpointAsync"/>.</param>
    public async Task CheckpointAsync(TimeSpan timeout, CancellationToken token)
    {
        MirrorRelay relay = _relay ?? throw new IOException("the disk has no mirror");
        await _changes.BeginAsync(token);

        // A write is recorded when it is on this node. On its way to the other one, it may be later than the flush, so the previous bitmap is still needed.
        await relay.CheckpointAsync(await _changes.PreviousAsync(token), timeout, token);
        await _changes.KeepAsync(2, token);
    }

    /// <summary>Ends the connection of an unfinished synchronization.</summary>
    public async Task DisconnectAsync()
    {
        await (_connection?.DisposeAsync() ?? ValueTask.CompletedTask);
        _connection = null;
    }

    /// <summary>Ends the connection of the mirror with its copy.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_relay?.DisposeAsync() ?? ValueTask.CompletedTask);
        _relay = null;
    }

    private MirrorRelay Relay(PeerConnection? first) =>
        MirrorRelay.Start(files.MirrorOf(disk.Spec), SizeOf(disk), first, connect, beforeWrite, guest.Ended, time);
}
