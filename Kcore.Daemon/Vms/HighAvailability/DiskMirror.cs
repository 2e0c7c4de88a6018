using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Keeps replicas of all disks of a running guest on another node. While they are in sync, each write and each flush completes on both
/// nodes, so the replicas have the disks of one moment. If the other node is silent, the writes wait until it is back or until
/// <see cref="ReleaseAsync"/>. The guest never receives an error of a replica. Only <see cref="LookAsync"/> may run beside another call.
/// </summary>
/// <param name="guest">The hypervisor of the guest.</param>
/// <param name="copy">Names the replicas. QEMU tracks the changes since they were last flushed.</param>
/// <param name="disks">All disks of the VM.</param>
internal sealed class DiskMirror(QmpMonitor guest, UInt128 copy, ImmutableArray<MirroredDisk> disks, TimeProvider time) : IAsyncDisposable
{
    /// <summary>Versions up to level 13 used a mirror job, whose target is a block node with this name. A guest outlives such a daemon.</summary>
    private const string JobTarget = "mirror";

    /// <summary>How long the guest may stand still before the synchronization is undone.</summary>
    private static readonly TimeSpan PauseTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long a synchronization may make no progress. Flushing a new replica takes longest.</summary>
    private static readonly TimeSpan CopyTimeout = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan SilenceInterval = TimeSpan.FromMilliseconds(250);

    private volatile bool _isCopying;

    public QmpMonitor Guest => guest;

    public UInt128 Copy => copy;

    /// <summary>Whether the mirrors of all disks are connected with their replicas.</summary>
    public bool IsConnected => disks.All(d => d.Relay is { IsConnected: true });

    /// <inheritdoc cref="LinkWatch.IsSilent"/>
    public bool IsSilent => disks.Any(d => d.Relay is { Watch.IsSilent: true });

    /// <inheritdoc cref="LinkWatch.LongestDelay"/>
    public TimeSpan LongestDelay => disks.Max(d => d.Relay?.Watch.LongestDelay ?? TimeSpan.Zero);

    /// <inheritdoc cref="MirroredDisk.HasChanges"/>
    public bool HasChanges => disks.Any(d => d.HasChanges);

    /// <summary>Whether <see cref="LookAsync"/> has found a part of a mirror. The writes of the guest may wait for <see cref="ReleaseAsync"/> then.</summary>
    public bool HasRemains { get; private set; }

    /// <summary>The data disks of the VM that are copied.</summary>
    public ImmutableArray<VmDisk> DataDisks { get; init; } = [];

    /// <summary>Returns the control of the disks that a protected VM has now.</summary>
    /// <param name="connect">Opens a connection to the replica of the disk with this name.</param>
    /// <param name="beforeWrite">As <see cref="RelayTarget.BeforeWrite"/>.</param>
    /// <param name="afterFailedRead">As <see cref="RelayTarget.AfterFailedRead"/>, with the name of the disk.</param>
    public static DiskMirror Of(
        VmRecord vm, QmpMonitor guest, VmDirectories directories, Func<string, CancellationToken, Task<PeerConnection>> connect,
        Func<CancellationToken, Task> beforeWrite, Func<string, CancellationToken, Task> afterFailedRead, TimeProvider time)
    {
        UInt128 copy = vm.Protection!.Copy;
        VmFiles files = directories.Of(vm);
        DiskSet set = new DiskStore(directories).Of(vm.Replicated());
        return new DiskMirror(guest, copy, [.. set.Select(Mirrored)], time) { DataDisks = vm.Replicated().Disks };

        MirroredDisk Mirrored(Disk disk) => new(guest, files, copy, disk, t => connect(disk.Name, t), beforeWrite, time)
        {
            AfterFailedRead = t => afterFailedRead(disk.Name, t),
        };
    }

    /// <returns>Null unless the disk with this name is mirrored.</returns>
    public MirrorRelay? RelayOf(string disk) => disks.FirstOrDefault(d => d.Disk.Name == disk)?.Relay;

    /// <summary>
    /// Makes the replicas equal to the disks, and mirrors each later write. Sends only what has changed since they were last flushed, if
    /// QEMU has recorded it. Otherwise it compares checksums. The guest is paused once, for some milliseconds.
    /// </summary>
    /// <param name="bases">As for <see cref="GuestCopy.CatchUpAsync"/>.</param>
    /// <param name="pause">Runs a step during which nobody else may continue the paused guest.</param>
    /// <param name="savingOf">As <see cref="GuestCopy.SavingOf"/>.</param>
    /// <exception cref="IOException">The disks were not replicated. The guest goes on without a replica.</exception>
    /// <exception cref="Catalog.RefusedException">As from the connections of the disks.</exception>
    public async Task SynchronizeAsync(
        IReadOnlyDictionary<string, string> bases, Func<Func<Task>, Task> pause, Action<TransferProgress> report, CancellationToken token,
        SendingPace? pace = null, Func<string, BlockSaving>? savingOf = null)
    {
        await ReleaseAsync(token);
        _isCopying = true;
        using var limit = new TimeLimit(CopyTimeout, time, token);
        try
        {
            List<(DiskChanges, ReplicationClient)> connected = [];
            await EachAsync(async d => connected.Add(await d.ConnectAsync(limit.Token)));
            var copying = new GuestCopy(guest, [.. connected]) { SavingOf = savingOf };
            await copying.CatchUpAsync(bases, pace, Report, limit.Token);
            await EachAsync(d => d.PrepareAsync(limit.Token));
            MirrorRelay[] relays = [.. disks.Select(d => d.Relay!)];
            await pause(() => SwitchAsync(copying, relays, limit.Token));
            await copying.FillAsync(relays, Report, limit.Token);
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

            throw new IOException($"the disk was not replicated: {cause}", e);
        }
        finally
        {
            _isCopying = false;
        }

        void Report(TransferProgress progress)
        {
            limit.Restart();
            report(progress);
        }
    }

    /// <summary>
    /// Returns the present state. On a new control connection, this connects the mirrors that QEMU still has with their replicas.
    /// </summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer.</exception>
    public async Task<MirrorState> LookAsync(CancellationToken token)
    {
        if (_isCopying)
        {
            return MirrorState.Copying;
        }

        // While a write waits, QEMU may be unable to answer.
        if (IsSilent)
        {
            return MirrorState.Silent;
        }

        // The replica is of no use if it lacks the writes to one of the disks, or the flushes.
        if (!await guest.Graph.HaveQuorumsAsync(disks.Select(d => d.Disk), token))
        {
            HasRemains = (await guest.Blocks.NodesAsync(token)).Any(n => DiskGraph.IsOfQuorum(n.Name) || IsJobTarget(n.Name));
            return MirrorState.None;
        }

        Array.ForEach([.. disks], d => d.Resume());
        return MirrorState.InSync;
    }

    /// <summary>Performs work, and cancels it if the other node becomes silent. QEMU may then answer nothing until <see cref="ReleaseAsync"/>.</summary>
    public async Task UntilSilentAsync(Func<CancellationToken, Task> work, CancellationToken token)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task working = work(ended.Token);
        do
        {
            await working.WaitAsync(SilenceInterval, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (!working.IsCompleted && !IsSilent);

        await ended.CancelAsync();
        try
        {
            await working;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // The caller repeats the work if the mirror recovers.
        }
    }

    /// <summary>
    /// Ends the mirrors. The guest goes on at once, also if the other node is silent. QEMU continues to track the changes. Idempotent.
    /// </summary>
    /// <exception cref="IOException">The hypervisor has ended or does not answer. The call can be repeated.</exception>
    public async Task ReleaseAsync(CancellationToken token)
    {
        // While a write waits, QEMU would hang at the commands below. The relays end the waits.
        await DiscardWritesAsync();
        await guest.Graph.RemoveQuorumsAsync(disks.Select(d => d.Disk), token);
        foreach (MirrorJob job in (await guest.Mirrors.ListAsync(token)).Where(j => j.Id.StartsWith(DirtyBitmaps.Mirrored, StringComparison.Ordinal)))
        {
            await guest.Mirrors.AbortAsync(job.Id, token);
            await guest.Mirrors.DismissAsync(job.Id, token);
        }

        string[] nodes = [.. (await guest.Blocks.NodesAsync(token)).Select(n => n.Name)];
        foreach (string mirror in nodes.Where(IsJobTarget))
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
        HasRemains = false;
    }

    /// <summary>Lets the writes of the guest complete without the replicas. This needs no answer of QEMU.</summary>
    public Task DiscardWritesAsync() => EachAsync(d => d.ReleaseAsync());

    /// <summary>
    /// Flushes the replicas, and forgets the changes before the previous call. Call this once a minute while <see cref="HasChanges"/>:
    /// after an interruption, everything since then is copied again.
    /// </summary>
    /// <exception cref="IOException">A replica does not answer. Nothing that it lacks is forgotten.</exception>
    public Task CheckpointAsync(CancellationToken token) => EachAsync(d => d.CheckpointAsync(token));

    /// <summary>
    /// Ends the connections with the replicas. The mirrors stay in QEMU, and the writes of the guest wait for the next object of this
    /// class.
    /// </summary>
    public async ValueTask DisposeAsync() => await EachAsync(async d => await d.DisposeAsync());

    private static bool IsJobTarget(string node) => node.Split('-')[0] == JobTarget;

    /// <summary>Begins the mirrors. A replica that is not complete accepts no second connection, so the guest waits for none.</summary>
    private async Task SwitchAsync(GuestCopy copying, MirrorRelay[] relays, CancellationToken token)
    {
        using CancellationTokenSource lost = CancellationTokenSource.CreateLinkedTokenSource(token);
        using var standstill = new TimeLimit(PauseTimeout, time, lost.Token);

        // The pause flushes the replicas too. If their node is silent, QEMU cannot continue the guest until the relays answer.
        await using (standstill.Token.Register(() => _ = DiscardWritesAsync()))
        {
            Task switching = copying.SwitchAsync(
                relays, () => guest.Graph.UseQuorumsAsync(disks.Select(d => d.Disk), standstill.Token), standstill.Token);
            if (await Task.WhenAny([switching, .. relays.Select(relay => relay.Watch.Interrupted)]) != switching)
            {
                await lost.CancelAsync();
            }

            await switching;
        }

        standstill.Token.ThrowIfCancellationRequested();
    }

    private async Task EachAsync(Func<MirroredDisk, Task> step)
    {
        foreach (MirroredDisk disk in disks)
        {
            await step(disk);
        }
    }
}
