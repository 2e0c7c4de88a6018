using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane;

/// <summary>
/// Reconciles the kernel with the intent. Apart from the WireGuard device of the mesh, only this loop changes the devices of Kcore. It runs a pass when the
/// intent changes, when the kernel reports a relevant change, and at least every 30 s. Stopping the loop
/// changes nothing in the kernel.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "RunAsync disposes the tables when it ends.")]
internal sealed partial class DataplaneLoop(
    HomeNamespace home,
    SysctlJournal journal,
    UplinkJournal uplinks,
    IDataplaneObserver observer,
    TimeProvider time,
    Random random,
    ILogger<DataplaneLoop> logger,
    NetworkdPorts? networkd = null,
    DataplaneOptions? options = null,
    CheckedSubnets? subnets = null)
{
    /// <summary>
    /// How long to collect further notifications before a pass. A deleted bridge raises dozens of them, and so does each repair. The delay applies only if the
    /// last pass ended less than <see cref="_busy"/> ago, or if a device of another program changes. Any other change after a pause is handled
    /// immediately, because even one missing entry causes frame loss.
    /// </summary>
    private static readonly TimeSpan _coalescing = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan _busy = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan _fullPass = TimeSpan.FromSeconds(30);

    /// <summary>The first retry interval after a failed or refused step. The interval grows while the same steps fail.</summary>
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How often to check whether missing network namespaces have appeared, because the kernel sends no notification for them. The check needs no pass.
    /// </summary>
    private static readonly TimeSpan _guestInterval = TimeSpan.FromSeconds(2);

    /// <summary>How often to read the counters of frames dropped at guests' ports. This needs neither a pass nor a new process.</summary>
    private static readonly TimeSpan _countInterval = TimeSpan.FromSeconds(10);

    /// <summary>The shortest interval between two reads of other programs' firewall rules. These change in bursts, and reading them starts a process.</summary>
    private static readonly TimeSpan _foreignPause = TimeSpan.FromSeconds(1);

    private readonly LockedTables _nft = new(home, new NftProcess(home, time), options?.LockTables ?? true);
    private readonly RulesetCommits _commits = new();
    private readonly AnnouncementQueue _announcements = new();
    private readonly DataplaneInputs _inputs = new();
    private readonly RepairThrottle _fights = new();
    private readonly long _start = time.GetTimestamp();

    private readonly Backoff _retries = new(_retry, _fullPass, random);
    private readonly FailedAttempts<string> _failedSteps = new(_retry, _fullPass, random);

    private (DataplaneIntent Intent, DesiredState Desired)? _derived;

    // The failures and refusals of the last pass, and the time of the next retry.
    private string _undone = "";
    private TimeSpan _retryAt;
    private long _completePasses;

    // Networks and NICs for which the last pass could not do something. If a later pass succeeds, that is not a repair of drift.
    private FrozenSet<(string Overlay, string? Nic)> _unsettled = [];
    private ImmutableArray<NicAttachment.Netns> _missingGuests = [];
    private volatile ReconcileStatus _status = ReconcileStatus.None;
    private volatile ChangeFilter _filter = ChangeFilter.Everything;

    /// <summary>The time between two passes that read everything, and so repair changes for which no notification has arrived.</summary>
    public TimeSpan FullPass { get; init; } = _fullPass;

    /// <summary>The result of the last pass. The object is immutable and is replaced as a whole.</summary>
    public ReconcileStatus Status => _status;

    /// <summary>How often the loop has compared all objects in the kernel.</summary>
    public long CompletePasses => Volatile.Read(ref _completePasses);

    /// <inheritdoc cref="Apply.Locking"/>
    public Locking Locking => _nft.Locking;

    /// <summary>Sets the wanted state of the kernel. Only the newest intent is used. Thread-safe.</summary>
    public void Intend(DataplaneIntent intent) => _inputs.Intend(intent);

    /// <summary>Reads the kernel and returns the steps that a pass would make, without making them.</summary>
    /// <exception cref="DataplaneException">There is no intent yet, the kernel cannot be read, or too many requests are pending.</exception>
    public Task<PlanReport> PlanAsync(CancellationToken cancellationToken) =>
        _inputs.AskForPlan().WaitAsync(cancellationToken);

    /// <summary>Runs the loop until it is cancelled. All other methods depend on it.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        // Return to the caller first, because the blocking netlink calls below would delay its start.
        await Task.Yield();
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        Task listening = new KernelListener(home, _nft, _commits, _inputs, () => _filter, new Backoff(_retry, _fullPass, new Random(Environment.ProcessId)), time, logger).RunAsync(ended.Token);
        try
        {
            await ReconcileAsync(stoppingToken);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // Normal shutdown. The kernel keeps its configuration.
        }
        finally
        {
            await ended.CancelAsync();
            await listening;
            foreach (TaskCompletionSource<PlanReport> request in _inputs.Take().PlanRequests)
            {
                request.TrySetException(new DataplaneException("the data plane is stopping"));
            }
        }
    }

    private async Task ReconcileAsync(CancellationToken stoppingToken)
    {
        using RouteSocket socket = home.OpenRoute();
        SysctlFiles sysctls = new(home, journal);
        using PacketSocket? packets = OpenPackets();
        using LockedTables tables = _nft;
        tables.Adopt();
        using RulesetReader rulesets = new(home, _nft, _commits);
        StepExecutor executor = new(home, socket, sysctls, uplinks, rulesets, networkd);
        executor.KeepPorts();
        DataplanePass pass = new(new KernelReader(home, socket, sysctls, uplinks, time, subnets), executor, rulesets);
        DataplaneIntent? intent = null;
        TimeSpan passAt = TimeSpan.Zero;
        TimeSpan fullAt = TimeSpan.Zero;
        TimeSpan? guestsAt = null;
        TimeSpan foreignRead = TimeSpan.MinValue;
        TimeSpan? foreignAt = null;
        TimeSpan passed = -_busy;
        TimeSpan countAt = _countInterval;
        while (true)
        {
            TimeSpan next = new[] { passAt, foreignAt ?? passAt, guestsAt ?? passAt, countAt, _announcements.Next ?? passAt }.Min();
            await _inputs.WaitAsync(next - time.GetElapsedTime(_start), time, stoppingToken);
            if (time.GetElapsedTime(_start) - passed < _busy || _inputs.ExpectsMore)
            {
                await Task.Delay(_coalescing, time, stoppingToken);
            }

            InputSnapshot inputs = _inputs.Take();
            if (inputs.Everything || inputs.Changer is not null)
            {
                rulesets.Invalidate();
            }
            else if (inputs.ForeignChanged)
            {
                rulesets.InvalidateForeign();
            }

            if (inputs is { FirstNotification: null, Devices.Count: > 0 } && pass.HasDevices(inputs.Devices.Keys, inputs.Entries))
            {
                inputs = inputs with { Devices = FrozenDictionary<string, long>.Empty };
            }

            intent = inputs.Intent ?? intent;
            try
            {
                await AnswerAsync(pass, intent, inputs, stoppingToken);
                TimeSpan now = time.GetElapsedTime(_start);
                foreignAt = inputs.ForeignChanged ? foreignAt ?? Later(foreignRead + _foreignPause, now) : foreignAt;
                if (guestsAt <= now)
                {
                    passAt = _missingGuests.Any(g => GuestNamespace.IsThere(g.Path, g.Identity)) ? now : passAt;
                    guestsAt = now + _guestInterval;
                }

                if (intent is not null && (passAt <= now || foreignAt <= now || inputs.CallsForPass))
                {
                    DesiredState desired = Desired(intent);
                    bool full = inputs.Everything || fullAt <= now;

                    // Reading the rules of other programs takes a complete pass. It can follow a change of NICs, because a guest waits for its NIC.
                    bool canWait = now < foreignAt + _foreignPause && ChangeOf(pass, inputs, desired) is not null;
                    bool foreign = full || (foreignAt <= now && !canWait);
                    TimeSpan wait = await PassAsync(socket, pass, intent, desired, inputs, full, foreign, stoppingToken);
                    passed = now = time.GetElapsedTime(_start);
                    (foreignAt, foreignRead) = foreign ? (null, now) : (foreignAt, foreignRead);
                    fullAt = full ? now + (FullPass * (0.9 + (0.2 * random.NextDouble()))) : fullAt;
                    passAt = now + wait < fullAt ? now + wait : fullAt;
                    guestsAt = !_missingGuests.IsEmpty ? guestsAt ?? now + _guestInterval : null;
                }
                else if (intent is null)
                {
                    passAt = now + _fullPass;
                    foreignAt = null;
                }

                if (countAt <= now)
                {
                    countAt = now + _countInterval;
                    _status = pass.Count(intent, _status, time.GetUtcNow(), observer.Reconciled);
                }

                Announce(socket, packets, inputs.Intent);
            }
            finally
            {
                // Only requests that a cancellation left unanswered are still open here.
                Answer(inputs, new DataplaneException("the data plane is stopping"));
            }
        }
    }

    /// <summary>Returns null if the kernel does not support packet sockets. Only announcements need one.</summary>
    private PacketSocket? OpenPackets()
    {
        try
        {
            return home.Run(PacketSocket.Open);
        }
        catch (NetlinkException e)
        {
            Log.NoAnnouncements(logger, e.Message);
            return null;
        }
    }

    private static TimeSpan Later(TimeSpan a, TimeSpan b) => a > b ? a : b;

    private void QueueAnnouncements(RouteSocket socket, DataplaneStep[] made, DataplaneIntent intent, TimeSpan now)
    {
        if (made.Any(Announcements.TakesCardFromHost))
        {
            // They are due before those of the guests, because the cluster depends on them.
            _announcements.Add(Announcements.OfHost(socket.DumpLinks(), socket.DumpAddresses()), now - TimeSpan.FromTicks(1));
        }

        _announcements.Add(Announcements.After(made, intent), now);
    }

    /// <summary>Sends the announcements that are due. A lost one is harmless: some ARP caches and switches are updated later.</summary>
    private void Announce(RouteSocket socket, PacketSocket? packets, DataplaneIntent? newIntent)
    {
        if (newIntent is not null)
        {
            _announcements.Follow(newIntent, time.GetElapsedTime(_start));
        }

        foreach (Announcement announcement in _announcements.Due(time.GetElapsedTime(_start)))
        {
            try
            {
                // An address of the host may have moved to another host meanwhile, and no intent shows that.
                if (packets is not null && socket.FindLink(announcement.Bridge) is { IsUp: true } bridge
                    && (!announcement.IsOfHost || Announcements.OfHost([bridge], socket.DumpAddresses()).Contains(announcement)))
                {
                    packets.Send(bridge.Index, announcement.Frame());
                }
            }
            catch (NetlinkException e)
            {
                Log.NotAnnounced(logger, announcement.Bridge, e.Message);
            }
        }
    }

    /// <summary>Returns the wanted state for an intent. It is cached, because most passes use the same intent as the one before.</summary>
    private DesiredState Desired(DataplaneIntent intent)
    {
        if (!ReferenceEquals(intent, _derived?.Intent))
        {
            _derived = (intent, DesiredStateBuilder.From(intent, _derived?.Desired));
        }

        return _derived!.Value.Desired;
    }

    /// <summary>Runs a pass and returns the time until the next one is needed, apart from the periodic pass.</summary>
    private async Task<TimeSpan> PassAsync(
        RouteSocket socket, DataplanePass pass, DataplaneIntent intent, DesiredState desired, InputSnapshot inputs, bool full,
        bool foreign, CancellationToken cancellationToken)
    {
        bool first = ReferenceEquals(_status, ReconcileStatus.None);
        long started = time.GetTimestamp();
        await home.Making.WaitAsync(cancellationToken);
        try
        {
            TimeSpan now = time.GetElapsedTime(_start);
            bool drift = inputs.Intent is null && !first;
            List<(StepResult Step, int Count)> made = [];
            long? notified = inputs.FirstNotification ?? inputs.Devices.Values.Min(at => (long?)at);
            PartialChange? change = foreign ? null : ChangeOf(pass, inputs, desired);
            if (change is not null && pass.TrySkip(change, desired))
            {
                return RetryIn([], isNew: true);
            }

            if (change is not null
                && await ChangeAsync(pass, change, desired, s => AllowedAt(s) <= now, Note, cancellationToken) is { } seen)
            {
                Report(made, drift, notified, changer: null);
                _announcements.Add(Announcements.After(made.Select(m => m.Step.Step), change.Narrow(intent)), now);
                _status = pass.StatusAfter(change, seen, _status, time.GetUtcNow(), time.GetElapsedTime(started));
                observer.Reconciled(_status);
                return RetryIn([], isNew: true);
            }

            _completePasses++;
            bool isReached = pass.HasReached(desired);
            PassResult result = await pass.RunAsync(
                desired,
                readNft: full || inputs.NftChanged,
                readForeign: foreign,
                AllowedAt,
                Note,
                now,
                cancellationToken,
                async isAgain =>
                {
                    if (isAgain)
                    {
                        // Wait for the notifications that the last steps caused. Those that arrive before the read need no further pass.
                        await Task.Delay(_coalescing, time, cancellationToken);
                    }

                    notified = _inputs.LooksNow() is { } told ? notified ?? told : notified;
                });
            Report(made, drift, notified, inputs.Changer);
            if (isReached && notified is null && !inputs.CallsForPass)
            {
                ReportMissed(made.Select(m => m.Step.Step));
            }

            QueueAnnouncements(socket, [.. made.Where(m => m.Step.Error is null).Select(m => m.Step.Step)], intent, now);
            _fights.Forget(now);
            int[] newPorts = [.. result.Filter.Silent.Except(_filter.Silent)];
            _filter = result.Filter;
            if (newPorts.Any(pass.HasReceived))
            {
                // The first frame has arrived during this pass, when the filter still ignored it.
                _inputs.Notify(time.GetTimestamp());
            }

            _unsettled = result.Unsettled;
            long changingPasses = _status.ChangingPasses + (made.Count > 0 ? 1 : 0);
            ReconcileStatus status = result.ToStatus(intent, _status, time.GetUtcNow(), time.GetElapsedTime(started));
            _status = status with { ChangingPasses = changingPasses };
            _missingGuests = [.. MissingGuests(_status)];
            observer.Reconciled(_status);
            TimeSpan next = RetryIn(
                [.. result.Failures.Select(f => $"{Key(f.Step)}: {f.Error}"), .. result.Plan.Refusals.Where(r => !r.IsGuestGone).Select(r => $"{r.Overlay} {r.Nic} {r.Reason}")],
                inputs.Intent is not null);
            return result.NextAllowed is { } allowed && allowed - now < next ? allowed - now : next;

            TimeSpan AllowedAt(DataplaneStep step) => inputs.Intent is null ? _fights.AllowedAt(Key(step), now) : now;

            // Count each repair at once. Otherwise a pass would repeat it without a limit while another program reverts it.
            void Note(StepResult result) =>
                made.Add((result, drift && result.Step is not DataplaneStep.ForgetFlows ? _fights.Note(Key(result.Step), now) : 0));
        }
        catch (Exception e) when (e is NetlinkException or DataplaneException or IOException)
        {
            if (_status.Error != e.Message)
            {
                Log.PassFailed(logger, e.Message);
            }

            _status = _status with { At = time.GetUtcNow(), Error = e.Message };
            observer.Reconciled(_status);
            return RetryIn([e.Message], isNew: inputs.Intent is not null);
        }
        finally
        {
            home.Making.Release();
        }
    }

    /// <summary>
    /// Returns the time until failed and refused steps are tried again. Passes that run earlier for another reason do not postpone the retry.
    /// </summary>
    private TimeSpan RetryIn(IReadOnlyCollection<string> undone, bool isNew)
    {
        TimeSpan now = time.GetElapsedTime(_start);
        string all = string.Join('\n', undone.Order(StringComparer.Ordinal));
        if (isNew || all != _undone)
        {
            _undone = all;
            _retryAt = now;
            _retries.Reset();
        }

        if (undone.Count == 0)
        {
            return TimeSpan.MaxValue / 2;
        }

        _retryAt = _retryAt <= now ? now + _retries.Next() : _retryAt;
        return _retryAt - now;
    }

    private static IEnumerable<NicAttachment.Netns> MissingGuests(ReconcileStatus status) => status.Networks.Values
        .SelectMany(n => n.Nics.Values)
        .Where(n => n.IsGuestGone)
        .Select(n => n.Attachment)
        .OfType<NicAttachment.Netns>()
        .Where(g => g.Identity is not null || !GuestNamespace.IsOfProcess(g.Path));

    /// <summary>
    /// Logs failed steps and reports repairs of drift. Objects on a recreated device are not reported separately, because they are part of that device's
    /// repair.
    /// </summary>
    private void Report(List<(StepResult Step, int Count)> steps, bool drift, long? notified, string? changer)
    {
        _failedSteps.RemoveExcept(steps.Where(s => s.Step.Error is not null).Select(s => Key(s.Step.Step)).ToHashSet(StringComparer.Ordinal).Contains);
        HashSet<string> made = [.. steps.Select(r => r.Step.Step).OfType<DataplaneStep.CreateLink>().Select(s => s.Device)];
        foreach ((StepResult applied, int count) in steps)
        {
            if (!drift && applied.Error is null)
            {
                // These steps apply a new intent and are not repairs. They are not logged, because there can be very many.
                continue;
            }

            string key = Key(applied.Step);
            bool followsHost = applied.Step is DataplaneStep.ReplaceNft nft && ForeignSenders.AreOnlyChange(nft.Observed, nft.Tables);
            bool repair = drift && applied.Step is not DataplaneStep.ForgetFlows && !followsHost && !IsUnsettled(applied.Step.Origin);
            if (applied.Error is { } error)
            {
                if (_failedSteps.IsNews(key, error))
                {
                    Log.StepFailed(logger, key, applied.Step.Origin.Reason, error);
                }
            }
            else if (repair && (applied.Step is DataplaneStep.CreateLink || !made.Contains(applied.Step.Device)))
            {
                observer.DriftRepaired(new DriftRepair(
                    key, applied.Step.Origin.Overlay, notified is { } at ? time.GetElapsedTime(at) : null, count,
                    applied.Step is DataplaneStep.ReplaceNft ? changer : null));
            }
        }
    }

    private bool IsUnsettled(Origin origin) =>
        _unsettled.Contains((origin.Overlay, origin.Nic))
        || _unsettled.Contains((origin.Overlay, null))
        || (origin.Overlay.Length == 0 && _unsettled.Count > 0);

    private static string Key(DataplaneStep step)
    {
        PlanLine line = PlanRenderer.Line(step);
        return line.Object == "nft" ? $"nft {line.Device}" : $"{line.Object} {line.Device} {line.Detail}";
    }

    private static partial class Log
    {
        [LoggerMessage(5005, LogLevel.Warning, "New NICs cannot be announced: {Cause}")]
        public static partial void NoAnnouncements(ILogger logger, string cause);

        [LoggerMessage(5004, LogLevel.Debug, "A NIC could not be announced on {Bridge}: {Cause}")]
        public static partial void NotAnnounced(ILogger logger, string bridge, string cause);

        [LoggerMessage(5002, LogLevel.Error, "The kernel could not be read or changed; trying again: {Cause}")]
        public static partial void PassFailed(ILogger logger, string cause);

        [LoggerMessage(5019, LogLevel.Error, "The handlers have missed {Step}, or the kernel has not reported its change")]
        public static partial void Missed(ILogger logger, string step);

        [LoggerMessage(5003, LogLevel.Warning, "{Step} ({Reason}) failed: {Error}")]
        public static partial void StepFailed(ILogger logger, string step, string reason, string error);
    }
}
