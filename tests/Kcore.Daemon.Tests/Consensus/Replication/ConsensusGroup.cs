using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Raft;
using Kcore.TestKit;
using Kcore.TestKit.Disks;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Consensus.Replication;

/// <summary>Three complete members (loop, core, store, allocator) that exchange their messages in memory instead of over sockets.</summary>
internal sealed class ConsensusGroup : IAsyncDisposable
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly SteppedTime _time = new();
    private readonly HashSet<ConsensusMember> _cut = [];
    private readonly Lock _lock = new();
    private readonly Task _clock;
    private bool _isOver;

    /// <param name="newer">The numbers of the members, from 1, that run a newer version than the others.</param>
    public ConsensusGroup(params int[] newer)
        : this(i => new ConsensusState() is var state && newer.Contains(i) ? new Software(state, new NewerState(state)) : new Software(state, state))
    {
    }

    /// <param name="software">Returns the software of a member for its number, from 1.</param>
    public ConsensusGroup(Func<int, Software> software)
    {
        Members = [.. Enumerable.Range(1, 3).Select(i => new ConsensusMember((uint)i, _time, Deliver, software(i)))];
        _clock = RunClockAsync();
    }

    public ImmutableArray<ConsensusMember> Members { get; private set; }

    /// <summary>All messages of all members, including lost ones.</summary>
    public ConcurrentQueue<RaftMessage> Sent { get; } = [];

    public ConsensusMember Leader => Members.First(m => m.IsRunning && m.Loop.Status.Role == RaftRole.Leader);

    public async Task ThreeVotersAsync()
    {
        ConsensusMember founder = Members[0];
        await SeenAsync("the founder leads", () => founder.Loop.Status.Role == RaftRole.Leader);
        await DoAsync(Commands.Pool());
        await ReachAsync(founder, Configuration.Of([founder.Id], learners: [Members[1].Id, Members[2].Id]));
        await SeenAsync("the learners hold the log", () => Members.All(m => m.Loop.Status.AppliedIndex >= founder.Loop.Status.CommitIndex));
        await ReachAsync(founder, Configuration.Of(Members.Select(m => m.Id)));
        await SeenAsync("all know the voters", () => Members.All(m => m.Loop.Status is { Voters.Length: 3, IsJoint: false }));
    }

    /// <summary>Sends a command to the leader and retries until it is answered, like a client.</summary>
    public async Task<ConsensusResult> DoAsync(ConsensusCommand command, ConsensusMember? except = null)
    {
        using var limit = new CancellationTokenSource(Timeout);
        while (true)
        {
            ConsensusMember? leader = Members.FirstOrDefault(m => m != except && m.IsRunning && m.Loop.Status.Role == RaftRole.Leader);
            try
            {
                if (leader is not null)
                {
                    return await leader.Loop.ProposeAsync(CommandCodec.Encode(command), limit.Token);
                }
            }
            catch (ProposeException)
            {
                // There is no leader yet, or it has changed.
            }

            await Task.Delay(5, limit.Token);
        }
    }

    /// <summary>Reads committed state on a member and retries while there is no confirmed leader, like a client.</summary>
    public static async Task<T> ReadAsync<T>(ConsensusMember member, Func<T> read)
    {
        using var limit = new CancellationTokenSource(Timeout);
        while (true)
        {
            try
            {
                return await member.Loop.ReadCommittedAsync(read, limit.Token);
            }
            catch (ProposeException failure) when (failure.Failure != ProposeFailure.Stopped)
            {
                await Task.Delay(5, limit.Token);
            }
        }
    }

    public Task SeenAsync(string what, Func<bool> holds) => Until.SeenAsync(
        Timeout,
        what,
        () => Task.FromResult(holds() ? null : string.Join("; ", Members.Select(m => $"{m.Loop.Status.Role} term {m.Loop.Status.Term} voters {m.Loop.Status.Voters.Length} applied {m.Loop.Status.AppliedIndex}"))));

    public void Cut(ConsensusMember member)
    {
        lock (_lock)
        {
            _cut.Add(member);
        }
    }

    public void Heal()
    {
        lock (_lock)
        {
            _cut.Clear();
        }
    }

    public async Task KillAsync(ConsensusMember member)
    {
        Cut(member);
        await member.DisposeAsync();
    }

    /// <summary>Stops a member and starts it again with its stored data.</summary>
    public async Task RestartAsync(int number, Software software)
    {
        ConsensusMember before = Members[number - 1];
        await before.DisposeAsync();
        Members = Members.SetItem(number - 1, new ConsensusMember((uint)number, _time, Deliver, software, before.Files));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ConsensusMember member in Members)
        {
            await member.DisposeAsync();
        }

        _isOver = true;
        await _clock;
    }

    /// <summary>Changes the voters and learners.</summary>
    public async Task ReachAsync(ConsensusMember leader, Configuration target)
    {
        // The previous change may be in the log but not committed yet.
        ProposeOutcome outcome = ProposeOutcome.ChangeUnderWay;
        using var limit = new CancellationTokenSource(Timeout);
        while (outcome == ProposeOutcome.ChangeUnderWay)
        {
            outcome = await leader.Loop.ReconfigureAsync(target, limit.Token);
            await Task.Delay(5, limit.Token);
        }

        Assert.Equal(ProposeOutcome.Appended, outcome);
        await SeenAsync("the configuration is reached", () => leader.Loop.Status is { IsJoint: false } s && s.Voters.SequenceEqual(target.Voters) && s.Learners.SequenceEqual(target.Learners));
    }

    // Advances the clock by one tick every few milliseconds of real time. This is fast, but leaves time for messages between two ticks. On a busy
    // machine, the clock waits until each member has handled what it received. Otherwise a leader would lose its term although no message was lost.
    private async Task RunClockAsync()
    {
        while (!_isOver)
        {
            _time.Advance(TimeSpan.FromMilliseconds(100));
            await Task.Delay(8);
            await Task.WhenAll(Members.Select(HandledAsync));
        }
    }

    private static async Task HandledAsync(ConsensusMember member)
    {
        try
        {
            await member.Loop.ReadAsync(() => true, CancellationToken.None);
        }
        catch (ProposeException)
        {
            // The member has stopped.
        }
    }

    private void Deliver(ConsensusMember from, RaftMessage message)
    {
        Sent.Enqueue(message);
        ConsensusMember? to = Members.FirstOrDefault(m => m.Id == message.To);
        lock (_lock)
        {
            if (to is null || _cut.Contains(from) || _cut.Contains(to))
            {
                return;
            }
        }

        // Encodes and decodes the message, so that the test fails if a message cannot be encoded.
        Assert.True(RaftMessageCodec.TryDecode(RaftMessageCodec.Encode(message), out RaftMessage? copy));
        to.Loop.TryReceive(copy);
    }
}

/// <param name="Machine">The state machine that the loop drives: the state itself, or a wrapper around it.</param>
internal sealed record Software(ConsensusState State, IStateMachine<ConsensusResult, ConsensusChange> Machine);

/// <summary>One member of the group.</summary>
internal sealed class ConsensusMember : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly RaftStore _store;
    private readonly Task _running;

    public ConsensusMember(uint number, TimeProvider time, Action<ConsensusMember, RaftMessage> send, Software software, MemoryFileLayer? files = null)
    {
        Files = files ?? new MemoryFileLayer();
        State = software.State;
        var identity = new StoreIdentity(Commands.Id(number), Commands.Id(100 + number), Commands.Cluster, 1, "machine");
        if (files is not null)
        {
            // The existing files are opened below.
        }
        else if (number == 1)
        {
            RaftStore.Found(Files, identity, CommandCodec.Encode(new ConsensusCommand.Found(Commands.Cluster, 1)), 64 * 1024);
        }
        else
        {
            RaftStore.Join(Files, identity, 64 * 1024);
        }

        _store = RaftStore.Open(Files, 64 * 1024);
        Loop = new ConsensusLoop<ConsensusResult, ConsensusChange>(
            _store, software.Machine, new Deaf(), new Wire(m => send(this, m)), new ConsensusOptions { SnapshotEveryEntries = 20, EntriesKeptBehindSnapshot = 5 }, time, new Random((int)number), NullLogger.Instance);
        _running = Loop.RunAsync(_stop.Token);
    }

    public MemberId Id => _store.Member;

    public MemoryFileLayer Files { get; }

    public ConsensusState State { get; }

    public ConsensusLoop<ConsensusResult, ConsensusChange> Loop { get; }

    public bool IsRunning => !_running.IsCompleted && !_stop.IsCancellationRequested;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _store.Dispose();
    }
}

file sealed class Wire(Action<RaftMessage> send) : IRaftTransport
{
    public void Send(ImmutableArray<RaftMessage> messages)
    {
        foreach (RaftMessage message in messages)
        {
            send(message);
        }
    }
}

internal sealed class Deaf : IConsensusObserver<ConsensusResult, ConsensusChange>
{
    public void Opened(ulong index)
    {
    }

    public void Restored(ulong index, ImmutableArray<ConsensusChange> all)
    {
    }

    public void Applied(ulong index, ConsensusResult result, ImmutableArray<ConsensusChange> changes)
    {
    }

    public void StatusChanged(LogStatus status)
    {
    }
}
