using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Copies;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Moves;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>
/// Keeps copies of all disks of a running guest on another node. While they are whole, each write of the guest completes on both nodes, so the copies always have the disks of
/// one moment. If the other node is silent, the writes wait until it is back or until <see cref="ReleaseAsync"/>. The guest never receives an error of a copy. Only
/// <see cref="LookAsync"/> may run beside another call.
/// </summary>
/// <param name="guest">The hypervisor of the guest.</param>
/// <param name="copy">Names the copies. QEMU tracks the changes since they were last flushed.</param>
/// <param name="disks">All disks of the VM.</param>
internal sealed class DiskMirror(QmpMonitor guest, UInt128 copy, ImmutableArray<MirroredDisk> disks, TimeProvider time) : IAsyncDisposable
{
    /// <summary>How long a write may wait before the copy counts as silent.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>How long the guest may stand still before the synchronization is undone.</summary>
    private static readonly TimeSpan PauseTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long a synchronization may make no progress. Flushing a new copy takes longest.</summary>
    private static readonly TimeSpan CopyTimeout = TimeSpan.FromMinutes(5);

    private volatile bool _isCopying;

    /// <summary>Whether a mirror of an earlier process of the daemon would have been found.</summary>
    private bool _isKnown;

    public QmpMonitor Guest => guest;

    public UInt128 Copy => copy;

    /// <summary>Whether the mirrors of all disks are connected with their copies.</summary>
    public bool IsConnected => disks.All(d => d.IsConnected);

    /// <summary>The data disks of the VM that are copied.</summary>
    public ImmutableArray<VmDisk> DataDisks { get; init; } = [];

    /// <summary>Returns the control of the disks that a protected VM has now.</summary>
    /// <param name="connect">Opens a connection to the copy of the disk with this name.</param>
    /// <param name="beforeWrite">As for <see cref="MirrorRelay.Start"/>.</param>
    public static DiskMirror Of(
        VmRecord vm, QmpMonitor guest, VmDirectories directories, Func<string, CancellationToken, Task<PeerConnection>> connect,
        Func<CancellationToken, Task> beforeWrite, TimeProvider time)
    {
        UInt128 copy = vm.Protection!.Copy;
        VmFiles files = directories.Of(vm.Name);
        DiskSet set = new DiskStore(directories).Of(vm);
        return new DiskMirror(guest, copy, [.. set.Select(d => new MirroredDisk(guest, files, copy, d, t => connect(d.Name, t), beforeWrite, time))], time)
        {
            DataDisks = vm.Disks,
        };
    }

    /// <summary>
    /// Makes the copies equal to the disks, and mirrors each later write. Copies only what has changed since they were last flushed, if QEMU has recorded it. Otherwise it
    /// compares checksums. At the end, the guest stands still for some milliseconds.
    /// </summary>
    /// <param name="bases">As for <see cref="GuestCopy.CatchUpAsync"/>.</param>
    /// <param name="pause">Runs a step during which nobody else may continue the paused guest.</param>
    /// <exception cref="IOException">The disks were not copied. The guest goes on without a copy.</exception>
    /// <exception cref="Catalog.RefusedException">As from the connections of the disks.</exception>
    public async Task SynchronizeAsync(
        IReadOnlyDictionary<string, string> bases, Func<Func<Task>, Task> pause, Action<TransferProgress> report, CancellationToken token,
        SendingPace? pace = null)
    {
        await ReleaseAsync(token);
        _isCopying = true;
        using var limit = new TimeLimit(CopyTimeout, time, token);
        try
        {
            List<(DiskChanges, CopyClient)> connected = [];
            await EachAsync(async d => connected.Add(await d.ConnectAsync(limit.Token)));
            var copying = new GuestCopy(guest, [.. connected]);
            await copying.CatchUpAsync(bases, pace, progress =>
            {
                limit.Restart();
                report(progress);
            }, limit.Token);
            await pause(async () =>
            {
                using var standstill = new TimeLimit(PauseTimeout, time, limit.Token);
                await copying.SwitchAsync(() => EachAsync(d => d.BeginAsync(standstill.Token)), standstill.Token);
            });

            // The last round is not flushed yet.
            await EachAsync(d => d.EndReadingAsync(limit.Token));
            await CheckpointAsync(limit.Token);
        }
        catch (Exception e)
        {
            await EachAsync(d => d.DisconnectAsync());
            await ReleaseAsync(CancellationToken.None);
            string? cause = e switch
            {
                EndOfStreamException => "the other node has ended the connection",
                InvalidDataException => e.Message,
                OperationCanceledException or TimeoutException when !token.IsCancellationRequested => "the other node does not answer",
                _ => null,
            };
            if (cause is null)
            {
                throw;
            }

            throw new IOException($"the disk was not copied: {cause}", e);
        }
        finally
        {
            _isCopying = false;
        }
    }

    /// <summary>Returns the present state. After a restart of the daemon, this connects the mirrors that QEMU still has with their copies.</summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    public async Task<MirrorState> LookAsync(CancellationToken token)
    {
        if (_isCopying)
        {
            return MirrorState.Copying;
        }

        if (_isKnown && disks.All(d => !d.IsRelayed))
        {
            return MirrorState.None;
        }

        // While a write waits, QEMU may be unable to answer.
        if (disks.Max(d => d.Silence) > Timeout)
        {
            return MirrorState.Silent;
        }

        MirrorJob[] jobs = await guest.Mirrors.ListAsync(token);
        _isKnown = true;
        if (!disks.Any(d => jobs.Any(d.IsOwn)))
        {
            await DisposeAsync();
        }

        // The copy is of no use if it lacks the writes to one of the disks.
        if (!disks.All(d => d.IsReadyIn(jobs)))
        {
            return MirrorState.None;
        }

        await EachAsync(d => d.ProbeAsync());
        return MirrorState.Whole;
    }

    /// <summary>
    /// Ends the mirrors. The guest goes on at once, also if the other node is silent. QEMU continues to track the changes. Idempotent.
    /// </summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer. The call can be repeated.</exception>
    public async Task ReleaseAsync(CancellationToken token)
    {
        // While a write waits, QEMU would hang at the commands below. The relays end the waits.
        await EachAsync(d => d.RefuseAsync());
        foreach (MirrorJob job in (await guest.Mirrors.ListAsync(token)).Where(j => j.Id.StartsWith(DirtyBitmaps.Mirrored, StringComparison.Ordinal)))
        {
            await guest.Mirrors.AbortAsync(job.Id, token);
            await guest.Mirrors.DismissAsync(job.Id, token);
        }

        string[] nodes = [.. (await guest.Blocks.NodesAsync(token)).Select(n => n.Name)];
        foreach (string mirror in nodes.Where(n => n == MirroredDisk.Node || n.StartsWith(MirroredDisk.Node + "-", StringComparison.Ordinal)))
        {
            await guest.Blocks.RemoveAsync(mirror, token);
        }

        // The guest may lack data disks.
        foreach (MirroredDisk disk in disks.Where(d => nodes.Contains(d.Disk.Node)))
        {
            await disk.EndReadingAsync(token);
        }

        if (await guest.RunStateAsync(token) == "paused")
        {
            // The daemon has ended during the last step of a synchronization.
            await guest.ContinueAsync(token);
        }

        await DisposeAsync();
        _isKnown = true;
    }

    /// <summary>
    /// Flushes the copies, and forgets the changes before the previous call. Call this once a minute while the mirrors are whole, because QEMU does not pass on the flushes of
    /// the guest: if the other node loses its power, everything since the last call is copied again.
    /// </summary>
    /// <exception cref="IOException">A copy does not answer. Nothing that it lacks is forgotten.</exception>
    public Task CheckpointAsync(CancellationToken token) => EachAsync(d => d.CheckpointAsync(Timeout, token));

    /// <summary>Returns how many reads, writes and flushes of the guest have failed on the disks of this node.</summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    public async Task<long> FailedRequestsAsync(CancellationToken token) =>
        (await guest.Blocks.CountersAsync(token)).Where(drive => disks.Any(d => d.Disk.Node == drive.Node)).Sum(drive => drive.FailedRequests);

    /// <summary>Ends the connections with the copies. The mirrors stay in QEMU, and the writes of the guest wait for the next object of this class.</summary>
    public async ValueTask DisposeAsync() => await EachAsync(async d => await d.DisposeAsync());

    private async Task EachAsync(Func<MirroredDisk, Task> step)
    {
        foreach (MirroredDisk disk in disks)
        {
            await step(disk);
        }
    }
}
