using System.Buffers.Binary;
using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Consoles;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>
/// Sends a running guest to another node. QEMU first mirrors all disks, so that both nodes receive each write, and then sends the memory. At the end, both hypervisors have
/// the complete guest, and neither runs it.
/// </summary>
/// <param name="guest">The hypervisor that runs the guest.</param>
/// <param name="move">Names the target node.</param>
/// <param name="copy">The copy that the target node offers. Null if all data must be sent.</param>
internal sealed class GuestTransfer(
    QmpMonitor guest, VmRecord vm, DiskSet disks, VmMove move, CopyBases? copy, VmFiles files, IVmDestination destination, TimeProvider time)
    : IAsyncDisposable
{
    /// <summary>Name of the copy of the disk on the other node, as a block node and as a job. Those of data disks begin with it.</summary>
    private const string Copy = "copy";

    /// <summary>How long the guest may stand still before the move is undone.</summary>
    private static readonly TimeSpan PauseTimeout = TimeSpan.FromSeconds(10);

    private readonly List<IAsyncDisposable> _connections = [];
    private readonly ConsoleLog _log = new(files.ConsoleLog);
    private long _logSent;
    private PeerConnection? _end;

    /// <summary>Returns the progress of copying all disks of a VM.</summary>
    public static TransferProgress ProgressOf(VmRecord vm, long doneBytes, long totalBytes) => new(vm.Disks.IsEmpty ? "disk" : "disks", doneBytes, totalBytes);

    /// <summary>Sends the small files of the VM. The other node creates empty disks of the same sizes, or takes its copy.</summary>
    public Task SendFilesAsync(CancellationToken token)
    {
        _logSent = _log.Length;
        return destination.SendDiskAsync(
            move.Peer, vm.Id, copy is null ? null : new CopyBases([]),
            (to, t) => DiskStream.SendAsync(
                disks, files.FirmwareVariables, to, _ => { }, t, files.Others, isEmpty: true, growing: (files.ConsoleLog, _logSent)),
            token);
    }

    /// <summary>Copies all disks while the guest uses them. Afterwards each write of the guest goes to both nodes, until the end of this object.</summary>
    /// <exception cref="IOException">The copy has failed. The guest continues on its own disks.</exception>
    public async Task CopyDisksAsync(Action<TransferProgress> report, CancellationToken token)
    {
        if (copy is not null)
        {
            await UpdateCopyAsync(copy, report, token);
            return;
        }

        Dictionary<string, MirrorProgress> progress = disks.ToDictionary(disk => disk.Own(Copy), disk => new MirrorProgress(disk));
        foreach (Disk disk in disks)
        {
            // QEMU has connected when the command returns, so the next disk can use the same socket.
            await RelayAsync(PeerConnection.Disk, token);
            await guest.Mirrors.ConnectAsync(disk.Own(Copy), files.SocketOf(PeerConnection.Disk), disk.Node, reconnectSeconds: 0, token);
        }

        // QEMU limits the rate of each job, so a limit for the move needs one job after the other. Writes of the guest are not limited.
        long? rate = move.Limits?.BytesPerSecond;
        int begun = 0;
        foreach (Disk[] together in disks.Chunk(rate is null ? disks.Count : 1))
        {
            foreach (Disk disk in together)
            {
                await guest.Mirrors.BeginAsync(disk.Own(Copy), disk, disk.Own(Copy), copiesAll: true, rate ?? 0, token);
                begun++;
            }

            await guest.Mirrors.UntilAsync(jobs => AreReady(JobsIn(jobs, begun)), token);
        }

        bool AreReady(MirrorJob[] copies)
        {
            (long DoneBytes, long TotalBytes)[] amounts = [.. copies.Select(job => progress[job.Id].Of(job))];
            long total = amounts.Sum(a => a.TotalBytes);
            if (total > 0)
            {
                report(ProgressOf(vm, amounts.Sum(a => a.DoneBytes), total));
            }

            return copies.All(j => j.IsReady);
        }
    }

    /// <summary>Sends the memory. QEMU pauses the guest for the last part, and the disks of both nodes are equal then.</summary>
    /// <returns>Why the transfer would not end, so that the caller must undo it. Null if the memory was sent.</returns>
    /// <exception cref="IOException">The transfer has failed. The guest may be paused (<see cref="UndoAsync"/>).</exception>
    public async Task<string?> SendMemoryAsync(MemoryPasses passes, Action<TransferProgress> report, CancellationToken token)
    {
        await RelayAsync(PeerConnection.Memory, token);
        _end = await ConnectAsync(PeerConnection.End, token);

        if (await guest.Migration.MakePassesAsync(files.SocketOf(PeerConnection.Memory), passes, report, time, token) is { } failure)
        {
            return failure;
        }

        using var limit = new TimeLimit(PauseTimeout, time, token);
        foreach (Disk disk in disks)
        {
            await guest.Mirrors.CompleteAsync(disk.Own(Copy), limit.Token);
        }

        await guest.Mirrors.UntilAsync(jobs => JobsIn(jobs, disks.Count).All(j => j.HasEnded), limit.Token);
        await guest.Migration.SwitchOverAsync(limit.Token);
        return null;
    }

    /// <summary>Tells the other node that it has the complete guest. From now on, the log can give it the VM.</summary>
    /// <exception cref="IOException">The node does not confirm this.</exception>
    public async Task CompleteAsync(CancellationToken token)
    {
        using var limit = new TimeLimit(PauseTimeout, time, token);
        byte[] log = _log.Read(_logSent <= _log.Length ? _logSent : 0, (int)ConsoleLog.MaxBytes);
        byte[] message = new byte[sizeof(int) + log.Length];
        BinaryPrimitives.WriteInt32BigEndian(message, log.Length);
        log.CopyTo(message, sizeof(int));
        await AskAsync(message, limit.Token);
    }

    /// <summary>Continues the guest on the other node. Call this when the log has given the VM to that node.</summary>
    /// <exception cref="IOException">The node does not answer.</exception>
    public Task ContinueAsync(CancellationToken token) => AskAsync([0], token);

    /// <summary>Ends everything that a transfer has begun, and continues the guest on this node. Idempotent. Also works if the other node does not answer.</summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    public static async Task UndoAsync(QmpMonitor guest, DiskSet disks, CancellationToken token)
    {
        string[] copies = [.. disks.Select(d => d.Own(Copy))];
        await guest.Migration.DisconnectAsync(copies, token);
        foreach (string copy in copies)
        {
            await guest.Mirrors.AbortAsync(copy, token);
        }

        await guest.Migration.CancelAsync(token);
        foreach (string copy in copies)
        {
            await guest.Mirrors.DismissAsync(copy, token);
        }

        if ((await guest.ReportAsync(token)).State != GuestState.Running)
        {
            await guest.ContinueAsync(token);
        }

        foreach (string copy in copies)
        {
            await guest.Blocks.TryRemoveAsync(copy, token);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable connection in _connections)
        {
            await connection.DisposeAsync();
        }

        _connections.Clear();
    }

    /// <summary>Sends what the copy lacks, and then mirrors only new writes. Both reach the files of the other node through its daemon.</summary>
    private async Task UpdateCopyAsync(CopyBases present, Action<TransferProgress> report, CancellationToken token)
    {
        List<(DiskChanges Changes, ReplicationClient To, PeerConnection Connection)> connected = [];
        foreach (DiskChanges disk in disks.Select(disk => new DiskChanges(guest, files, vm.Protection!.Copy, disk)))
        {
            // An earlier attempt may have been interrupted by a restart of the daemon.
            await disk.EndReadingAsync(token);
            PeerConnection connection = await ConnectAsync(PeerConnection.Copy + disk.Disk.Name, token);
            connected.Add((disk, await ReplicationClient.ConnectAsync(connection.Stream, token), connection));
        }

        var own = DiskLabel.Read(files.Label);
        var copying = new GuestCopy(guest, [.. connected.Select(c => (c.Changes, c.To))]) { SavingOf = d => present.SavingOf(d, own) };
        try
        {
            await copying.CatchUpAsync(present.Bases, move.Limits?.Pace(time), report, token);
            List<MirrorRelay> relays = [];
            foreach ((Disk disk, ReplicationClient to, PeerConnection connection) in connected.Select(c => (c.Changes.Disk, c.To, c.Connection)))
            {
                _connections.Remove(connection);
                relays.Add(MirrorRelay.Start(files.MovingOf(disk.Spec), to.Bytes, new RelayTarget(connection), guest.Ended, time));
                _connections.Add(relays[^1]);
                await guest.Mirrors.ConnectAsync(disk.Own(Copy), files.MovingOf(disk.Spec), CopyProtocol.Continued, reconnectSeconds: 0, token);
            }

            using (var limit = new TimeLimit(PauseTimeout, time, token))
            {
                await copying.SwitchAsync([.. relays], () => BeginMirrorsAsync(limit.Token), limit.Token);
            }

            await copying.FillAsync([.. relays], report, token);
        }
        catch
        {
            // If QEMU waits for a mirror, the next user of the disks ends the exports.
            await DisposeAsync();
            await Task.WhenAll(connected.Select(c => c.Changes.EndReadingAsync(CancellationToken.None)))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    private async Task BeginMirrorsAsync(CancellationToken token)
    {
        foreach (Disk disk in disks)
        {
            await guest.Mirrors.BeginAsync(disk.Own(Copy), disk, disk.Own(Copy), copiesAll: false, bytesPerSecond: 0, token);
        }

        await guest.Mirrors.UntilAsync(jobs => JobsIn(jobs, disks.Count).All(j => j.IsReady), token);
    }

    private async Task AskAsync(byte[] message, CancellationToken token)
    {
        await _end!.Stream.WriteAsync(message, token);
        await _end.Stream.FlushAsync(token);
        await _end.Stream.ReadExactlyAsync(new byte[1], token);
    }

    private async Task<PeerConnection> ConnectAsync(string connection, CancellationToken token)
    {
        PeerConnection opened = await destination.ConnectAsync(move.Peer, vm.Id, connection, token);
        _connections.Add(opened);
        return opened;
    }

    /// <summary>Connects the hypervisor of this node with that of the other one.</summary>
    private async Task RelayAsync(string connection, CancellationToken token) => _connections.Add(SocketRelay.Start(files.SocketOf(connection), await destination.ConnectAsync(move.Peer, vm.Id, connection, token)));

    /// <summary>Returns the jobs that copy the disks.</summary>
    /// <exception cref="IOException">One of them has failed.</exception>
    private MirrorJob[] JobsIn(MirrorJob[] jobs, int begun)
    {
        MirrorJob[] copies = [.. jobs.Where(j => disks.Any(d => d.Own(Copy) == j.Id))];
        return copies.Length < begun ? throw new IOException("QEMU has ended the transfer of a disk")
            : copies.FirstOrDefault(j => j.Error is not null) is { } failed ? throw new IOException($"a disk was not transferred: {failed.Error}")
            : copies;
    }
}
