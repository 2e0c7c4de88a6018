using System.Threading.Channels;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Owns the gossip core and runs it on a dedicated thread with raised priority. Sockets, timers, streams and callers provide inputs, and the loop
/// executes the resulting effects in order. It never waits for a disk. The <see cref="GossipWriter"/> stores the changes, and only messages that must
/// not be sent earlier wait for it (GossipLoop.Storage.cs). Other loops see the changes in views (GossipLoop.View.cs).
/// </summary>
internal sealed partial class GossipLoop : IDisposable
{
    /// <summary>Maximum number of waiting inputs. If the inbox is full, callers wait.</summary>
    private const int InboxCapacity = 4096;

    /// <summary>
    /// Maximum number of datagrams, and of inputs, between two checks of the timers. A flood of messages must not delay the probes.
    /// </summary>
    private const int MostPerTurn = 256;

    private readonly GossipCore _core;
    private readonly SealedSocket _socket;
    private readonly PeerConnector _connector;
    private readonly ClusterRef _scope;
    private readonly NodeIdentity _identity;
    private readonly IGossipObserver _observer;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly long _started;
    private readonly LagWatch _lag;
    private readonly Published<GossipView> _view;
    private readonly Wake _wake = new();
    private readonly GossipWriter _writer;
    private readonly Channel<Work> _inbox;
    private readonly Dictionary<long, OpenAnswer> _answers = [];
    private readonly List<GossipEffect> _effects = [];
    private readonly ShownEntries _shown;
    private long _nextServerStream;
    private long _lastTurn;
    private long _lastDatagram;

    // Number of inputs that are in the inbox or being added. It is usually zero, and the loop then skips reading the inbox.
    private int _waiting;

    public GossipLoop(GossipLoopParts parts)
    {
        _core = parts.Core;
        _socket = parts.Socket;
        _connector = parts.Connector;
        _scope = parts.Scope;
        _identity = parts.Identity;
        _observer = parts.Observer;
        _time = parts.Time;
        _started = parts.Started;
        _logger = parts.Logger;
        _lag = new LagWatch(parts.Logger);
        _inbox = Channel.CreateBounded<Work>(new BoundedChannelOptions(InboxCapacity) { SingleReader = true, FullMode = BoundedChannelFullMode.Wait });
        _lastTurn = _lastDatagram = parts.Time.GetTimestamp();
        _view = parts.View;
        _shown = new ShownEntries(parts.Core.Catalog, parts.Identity.Id);
        _pace = new ViewPace(parts.Identity.Id, parts.UrgencyOf);
        _pace.Urge(Now);
        _random = parts.Random;
        _writer = new GossipWriter(parts.Store, parts.Identity, _wake.Set, parts.Logger);
        Publish();
    }

    /// <summary>When the loop last started an iteration, as a timestamp of its clock. The value stops changing if the loop hangs.</summary>
    public long LastTurn => Volatile.Read(ref _lastTurn);

    /// <summary>
    /// When the last datagram of a member was received, as a timestamp of the loop's clock. Initially the time when the loop was created.
    /// </summary>
    public long LastDatagram => Volatile.Read(ref _lastDatagram);

    /// <summary>Adds an input. Returns after it was processed and everything it wrote is on disk.</summary>
    /// <exception cref="StorageException">The input was processed, but its changes could not be stored.</exception>
    public async Task SubmitAsync(GossipInput input, CancellationToken token)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await EnqueueAsync(new Work(input, done), token);
        await done.Task.WaitAsync(token);
    }

    /// <summary>Adds an input without waiting. Returns false if the inbox is full.</summary>
    public bool TryPost(GossipInput input)
    {
        Interlocked.Increment(ref _waiting);
        bool taken = _inbox.Writer.TryWrite(new Work(input, null));
        if (!taken)
        {
            Interlocked.Decrement(ref _waiting);
        }

        _wake.Set();
        return taken;
    }

    /// <summary>Answers a gossip stream that a peer opened.</summary>
    /// <exception cref="InvalidDataException">The peer belongs to another cluster or epoch.</exception>
    public async Task ServeStreamAsync(NodeId peer, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token)
    {
        ReadOnlyMemory<byte> request = ScopedRequest.Decode(_scope, body);
        long stream = Interlocked.Increment(ref _nextServerStream);
        var answer = new OpenAnswer(Channel.CreateUnbounded<(ReadOnlyMemory<byte>, bool)>(new UnboundedChannelOptions { SingleReader = true }));
        await EnqueueAsync(new Work(new GossipInput.StreamRequest(stream, peer, request), null, answer), token);
        bool whole = false;
        try
        {
            await foreach ((ReadOnlyMemory<byte> piece, bool last) in answer.Pieces.Reader.ReadAllAsync(token))
            {
                await reply(piece, last);
                whole = last;
                if (last)
                {
                    return;
                }

                // Request the next part only now, so that a slow peer uses no memory.
                await EnqueueAsync(new Work(new GossipInput.StreamWritable(stream), null), token);
            }
        }
        finally
        {
            if (!whole)
            {
                await AbandonAsync(stream);
            }
        }
    }

    /// <summary>
    /// Tells the core that the peer no longer reads the answer. Waits for space in the inbox, because the core would otherwise keep the answer
    /// forever.
    /// </summary>
    private async Task AbandonAsync(long stream)
    {
        try
        {
            await EnqueueAsync(new Work(new GossipInput.StreamAborted(stream), null), CancellationToken.None);
        }
        catch (ChannelClosedException)
        {
            // The loop has ended and has released the answer.
        }
    }

    /// <summary>Runs until cancelled. Stores all changes before it returns.</summary>
    public Task RunAsync(CancellationToken stoppingToken) => UrgentThread.RunAsync("gossip", () => Run(stoppingToken), _logger);

    private void Run(CancellationToken stoppingToken)
    {
        try
        {
            using CancellationTokenRegistration woken = stoppingToken.UnsafeRegister(wake => ((Wake)wake!).Set(), _wake);
            while (!stoppingToken.IsCancellationRequested)
            {
                if (!Turn(stoppingToken))
                {
                    _wake.Sleep(Sooner(Sooner(_core.NextDeadline, NextWrite), NextPublication) - Now, _socket.Readable);
                }
            }
        }
        finally
        {
            _inbox.Writer.TryComplete();
            FinishWriting(stoppingToken);
            _observer.Ended();

            // Fail the remaining inputs, because their callers would otherwise wait forever.
            while (_inbox.Reader.TryRead(out Work? left))
            {
                left.Done?.TrySetException(new NoClusterException());
            }
        }
    }

    public void Dispose()
    {
        _socket.Dispose();
        _wake.Dispose();
    }

    private TimeSpan Now => _time.GetElapsedTime(_started);

    /// <summary>Runs one iteration. Returns true if more inputs are waiting.</summary>
    private bool Turn(CancellationToken token)
    {
        Volatile.Write(ref _lastTurn, _time.GetTimestamp());
        _lag.Look(Now - _core.NextDeadline, Now);
        _observer.Turned();
        TakeOutcome(token);
        bool more = TakeDatagrams(token) | TakeInputs(token);
        if (_core.NextDeadline <= Now)
        {
            Step(new GossipInput.Tick(), token);
        }

        BeginWriting();
        Publish();
        CompleteCallers();
        return more;
    }

    /// <summary>
    /// Processes the waiting datagrams before any timer that is due. If the loop is late, answers that arrived in time are still in the socket. They
    /// are handled as if they had been received just before the deadline.
    /// </summary>
    private bool TakeDatagrams(CancellationToken token)
    {
        for (int i = 0; i < MostPerTurn; i++)
        {
            if (!_socket.TryTake(out GossipInput.Datagram? datagram))
            {
                return false;
            }

            if (datagram is not null)
            {
                Volatile.Write(ref _lastDatagram, _time.GetTimestamp());
                Step(datagram, token, BeforeDeadline());
            }
        }

        return true;
    }

    private bool TakeInputs(CancellationToken token)
    {
        for (int i = 0; i < MostPerTurn; i++)
        {
            // A thread that is just adding an input wakes the loop afterwards.
            if (Volatile.Read(ref _waiting) == 0 || !_inbox.Reader.TryRead(out Work? work))
            {
                return false;
            }

            Interlocked.Decrement(ref _waiting);

            if (work.Answer is { } answer && work.Input is GossipInput.StreamRequest request)
            {
                _answers[request.Stream] = answer;
            }
            else if (work.Input is GossipInput.StreamAborted aborted)
            {
                _answers.Remove(aborted.Stream);
            }

            string? refusal = work.Input is GossipInput.Put put ? _core.RefusalOf(put.Writes) : null;
            if (refusal is not null)
            {
                work.Done?.TrySetException(new CatalogLimitException(refusal));
                continue;
            }

            long before = _given;
            Step(work.Input, token, BeforeDeadline());
            if (work.Done is { } waiting)
            {
                // An input that wrote nothing may depend on an own fact that was written before, so wait for that.
                _callers.Add((waiting, _given > before ? _given : _durable));
            }
        }

        return true;
    }

    private TimeSpan BeforeDeadline()
    {
        TimeSpan now = Now;
        TimeSpan due = _core.NextDeadline;
        return due <= now ? due - TimeSpan.FromTicks(1) : now;
    }

    private void Step(GossipInput input, CancellationToken token, TimeSpan? at = null)
    {
        _core.Handle(input, at ?? Now, _effects);
        foreach (GossipEffect effect in _effects)
        {
            Execute(effect, token);
        }

        _effects.Clear();
    }

    private void Execute(GossipEffect effect, CancellationToken token)
    {
        switch (effect)
        {
            case GossipEffect.Send or GossipEffect.OpenStream or GossipEffect.Respond when MustWait(effect) is { } rest:
                Hold(rest);
                break;
            case GossipEffect.Send or GossipEffect.OpenStream or GossipEffect.Respond:
                Deliver(effect, token);
                break;
            case GossipEffect.Persist persist:
                Keep(persist);
                break;
            case GossipEffect.PersistEpoch epoch:
                Keep(epoch);
                break;
            case GossipEffect.RememberMembers remember:
                Keep(remember);
                break;
            default:
                NoteForView(effect);
                _observer.Observe(effect);
                break;
        }
    }

    private void Deliver(GossipEffect message, CancellationToken token)
    {
        switch (message)
        {
            case GossipEffect.Send send:
                _socket.Send(send.To, send.Endpoint, send.Payload);
                break;
            case GossipEffect.OpenStream open:
                // The handshake takes milliseconds, which must neither delay datagrams nor have the priority of this thread.
                _ = Task.Run(() => FetchAsync(open, token), CancellationToken.None);
                break;
            case GossipEffect.Respond respond:
                Respond(respond);
                break;
            default:
                break;
        }
    }

    private void Respond(GossipEffect.Respond respond)
    {
        if (_answers.TryGetValue(respond.Stream, out OpenAnswer? answer))
        {
            answer.Pieces.Writer.TryWrite((respond.Body, respond.Last));
            if (respond.Last)
            {
                answer.Pieces.Writer.TryComplete();
                _answers.Remove(respond.Stream);
            }
        }
    }

    private async Task FetchAsync(GossipEffect.OpenStream open, CancellationToken token)
    {
        try
        {
            await foreach ((NodeId peer, StreamFrame frame) in _connector.RequestAsync(open.Endpoint, StreamKind.Gossip, ScopedRequest.Encode(_scope, open.Body), token))
            {
                if (peer != open.To)
                {
                    throw new IOException($"{open.Endpoint} is node {peer.Short}, not {open.To.Short}");
                }

                await EnqueueAsync(new Work(new GossipInput.StreamReply(open.Stream, frame.Body, frame.Last), null), token);
            }
        }
        catch (Exception e) when (e is IOException or ChannelClosedException or OperationCanceledException)
        {
            Log.StreamFailed(_logger, open.Endpoint, e.Message);
            TryPost(new GossipInput.StreamFailed(open.Stream));
        }
    }

    private async ValueTask EnqueueAsync(Work work, CancellationToken token)
    {
        Interlocked.Increment(ref _waiting);
        try
        {
            await _inbox.Writer.WriteAsync(work, token);
        }
        catch
        {
            Interlocked.Decrement(ref _waiting);
            throw;
        }

        _wake.Set();
    }

    private static TimeSpan Sooner(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private sealed record OpenAnswer(Channel<(ReadOnlyMemory<byte> Body, bool Last)> Pieces);

    private sealed record Work(GossipInput Input, TaskCompletionSource? Done, OpenAnswer? Answer = null);

    private static partial class Log
    {
        [LoggerMessage(1122, LogLevel.Debug, "Stream to {Endpoint} failed: {Cause}")]
        public static partial void StreamFailed(ILogger logger, System.Net.IPEndPoint endpoint, string cause);
    }
}
