using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Bench.Bystander;

/// <summary>Takes what simulated nodes send to the real one. The thread of the swarm calls it, so it must not block.</summary>
internal interface IRealNode
{
    void Send(SimulatedHost from, GossipEffect.Send datagram);

    void OpenStream(SimulatedHost from, GossipEffect.OpenStream stream);
}

/// <summary>
/// Runs one <see cref="GossipCore"/> for each simulated node on one thread, and passes their messages to each other in memory.
/// <para>
/// Hundreds of catalogs would need gigabytes, and several CPUs for their rumors. The cores therefore share one catalog, so they know
/// each change already and do not forward it. Only the relays have their own catalogs. They get every rumor, and one copy of each
/// of their pushes goes to the real node. That node thus receives as many pushes as a node sends, as in a real cluster.
/// </para>
/// </summary>
internal sealed class GossipSwarm
{
    /// <summary>The number of members to which a node of a large cluster pushes a rumor.</summary>
    public const int Relays = 3;

    /// <summary>Each relay gets a rumor this much later than the previous one, so that their pushes do not coincide.</summary>
    private static readonly TimeSpan RelayStagger = TimeSpan.FromMilliseconds(33);

    /// <summary>The virtual time in which the cores get to know each other, before the real time begins.</summary>
    private static readonly TimeSpan Introduction = TimeSpan.FromSeconds(5);

    private readonly BlockingCollection<Action> _inbox = [];
    private readonly PriorityQueue<Action, (TimeSpan At, long Order)> _agenda = new();
    private readonly Dictionary<NodeId, Node> _byId = [];
    private readonly Dictionary<long, Action<GossipEffect.Respond>> _answers = [];
    private readonly List<GossipEffect> _effects = [];
    private readonly RepairBalance _repairs = new();
    private Node[] _nodes = [];
    private IRealNode? _real;
    private TimeSpan _now;
    private long _order;
    private long _streams;
    private long _suspicions;

    /// <summary>How often the first simulated node has seen a member become suspected.</summary>
    public long Suspicions => Volatile.Read(ref _suspicions);

    /// <summary>Creates the cores, and introduces them to each other. Must be called once, before <see cref="RunAsync"/>.</summary>
    public void Create(ImmutableArray<SimulatedHost> hosts, List<OriginHead> heads, List<CatalogEntry> entries, Random random)
    {
        var shared = new CatalogState(heads, entries);
        GossipOptions options = GossipOptions.Lan with { IsReport = FactUrgency.IsReport };
        foreach (SimulatedHost host in hosts)
        {
            bool isRelay = host.Number >= hosts.Length - Relays;
            var self = new LocalMember(host.Id, 1, (ulong)random.NextInt64(), host.Endpoint, SimulatedHost.RaftPort, host.Name);
            CatalogState catalog = isRelay ? new CatalogState(heads, entries) : shared;
            _byId[host.Id] = new Node(host, new GossipCore(options, self, catalog, new Random(random.Next()), _now), isRelay);
        }

        _nodes = [.. hosts.Select(host => _byId[host.Id])];
        byte[] members = [.. _nodes.SelectMany(node => MemberRecordOf(node).ToArray())];
        foreach (Node node in _nodes)
        {
            NodeId other = hosts[(node.Host.Number + 1) % hosts.Length].Id;
            Step(node, new GossipInput.StreamRequest(++_streams, other, members));
        }

        while (_now < Introduction)
        {
            _now = NextDue();
            _agenda.Dequeue()();
        }
    }

    public Task RunAsync(IRealNode real, CancellationToken token)
    {
        _real = real;
        return Task.Factory.StartNew(() => Run(token), token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>Passes an input to a core. Thread-safe.</summary>
    public void Post(SimulatedHost host, GossipInput input) => _inbox.Add(() => Step(_byId[host.Id], input));

    /// <summary>Passes a datagram of the real node to a core. Thread-safe.</summary>
    public void PostDatagram(SimulatedHost host, GossipInput.Datagram datagram) => _inbox.Add(() =>
    {
        Node node = _byId[host.Id];
        Step(node, datagram with { Payload = _repairs.Filter(datagram.Payload, host.Id, node.Core) });
    });

    /// <summary>Passes a request of the real node to a core, and returns the number of the stream. Thread-safe.</summary>
    public long PostRequest(SimulatedHost host, NodeId from, ReadOnlyMemory<byte> body, Action<GossipEffect.Respond> answer)
    {
        long stream = Interlocked.Increment(ref _streams);
        _inbox.Add(() =>
        {
            _answers[stream] = answer;
            _repairs.NoteRealStream();
            Step(_byId[host.Id], new GossipInput.StreamRequest(stream, from, body));
        });
        return stream;
    }

    private void Run(CancellationToken token)
    {
        TimeSpan start = _now;
        var clock = Stopwatch.StartNew();
        while (true)
        {
            _now = start + clock.Elapsed;
            TimeSpan due = NextDue();
            int milliseconds = (int)Math.Ceiling(Math.Max(0, (due - _now).TotalMilliseconds));
            if (_inbox.TryTake(out Action? posted, milliseconds, token))
            {
                _now = start + clock.Elapsed;
                posted();
            }
            else if (due <= _now)
            {
                _agenda.Dequeue()();
            }
        }
    }

    /// <summary>The agenda is never empty, because each core has a deadline.</summary>
    private TimeSpan NextDue()
    {
        _agenda.TryPeek(out _, out (TimeSpan At, long Order) next);
        return next.At;
    }

    /// <summary>Returns the frame with which a core introduces itself. It is the first part of a greeting.</summary>
    private ReadOnlyMemory<byte> MemberRecordOf(Node node)
    {
        var self = new LocalMember(
            node.Host.Id, 1, node.Core.Members.Find(node.Host.Id)!.BootNonce, node.Host.Endpoint, SimulatedHost.RaftPort, node.Host.Name);
        var twin = new GossipCore(GossipOptions.Lan, self, new CatalogState(), new Random(0), _now);
        List<GossipEffect> effects = [];
        twin.Handle(new GossipInput.Contact(new IPEndPoint(IPAddress.Loopback, SimulatedHost.GossipPort)), _now, effects);
        ProbeTraffic.Split(effects.OfType<GossipEffect.Send>().First().Payload, statements: false, out _, out ReadOnlyMemory<byte> record);
        return record;
    }

    private void Schedule(TimeSpan at, Action action) => _agenda.Enqueue(action, (at, _order++));

    private void Deliver(Node node, GossipInput input, TimeSpan delay = default) => Schedule(_now + delay, () => Step(node, input));

    private void Step(Node node, GossipInput input)
    {
        if (input is GossipInput.StreamAborted aborted)
        {
            _answers.Remove(aborted.Stream);
        }

        node.Core.Handle(input, _now, _effects);
        NodeId? firstTarget = null;
        foreach (GossipEffect effect in _effects)
        {
            if (effect is GossipEffect.Send rumor && IsRumor(rumor, input))
            {
                firstTarget ??= rumor.To;
                Spread(node, rumor, isFirstTarget: rumor.To == firstTarget);
            }
            else
            {
                Execute(node, effect);
            }
        }

        _effects.Clear();
        TimeSpan deadline = node.Core.NextDeadline;
        if (deadline < node.Alarm)
        {
            node.Alarm = deadline;
            Schedule(deadline, () => Ring(node, deadline));
        }
    }

    private void Ring(Node node, TimeSpan alarm)
    {
        if (node.Alarm == alarm)
        {
            node.Alarm = TimeSpan.MaxValue;
            Step(node, new GossipInput.Tick());
        }
    }

    /// <summary>
    /// A rumor is a datagram that answers nothing and has no probe. Statements about members take their usual way, except during the
    /// introduction, when every core has them already.
    /// </summary>
    private bool IsRumor(GossipEffect.Send send, GossipInput input)
    {
        bool isAnswer = input switch
        {
            GossipInput.Datagram datagram => datagram.From == send.To,
            GossipInput.StreamRequest or GossipInput.StreamReply => true,
            _ => false,
        };
        ProbeTraffic.Split(send.Payload, statements: _real is not null, out ReadOnlyMemory<byte> probes, out _);
        return !isAnswer && probes.IsEmpty;
    }

    /// <summary>The datagrams to further targets are equal to those to the first one, so they are dropped.</summary>
    private void Spread(Node from, GossipEffect.Send rumor, bool isFirstTarget)
    {
        if (_real is null || !isFirstTarget)
        {
            return;
        }

        if (from.IsRelay)
        {
            _real.Send(from.Host, rumor);
            return;
        }

        var datagram = new GossipInput.Datagram(from.Host.Id, from.Host.Endpoint, rumor.Payload);
        for (int i = 0; i < Relays; i++)
        {
            Deliver(_nodes[^(i + 1)], datagram, i * RelayStagger);
        }
    }

    private void Execute(Node node, GossipEffect effect)
    {
        switch (effect)
        {
            case GossipEffect.Send send:
                Send(node, send);
                break;
            case GossipEffect.OpenStream open:
                OpenStream(node, open);
                break;
            case GossipEffect.Respond part:
                _answers.GetValueOrDefault(part.Stream)?.Invoke(part);
                if (part.Last)
                {
                    _answers.Remove(part.Stream);
                }

                break;
            case GossipEffect.MemberChanged { After.Status: MemberStatus.Suspect } when node.Host.Number == 0:
                Interlocked.Increment(ref _suspicions);
                break;
            default:
                // Simulated nodes store nothing, and have no views.
                break;
        }
    }

    private void Send(Node from, GossipEffect.Send send)
    {
        Node? target = _byId.GetValueOrDefault(send.To ?? default);
        if (target is null)
        {
            _repairs.NoteSent(send.Payload);
            _real?.Send(from.Host, send);
        }
        else
        {
            Deliver(target, new GossipInput.Datagram(from.Host.Id, from.Host.Endpoint, send.Payload));
        }
    }

    private void OpenStream(Node from, GossipEffect.OpenStream open)
    {
        Node? target = _byId.GetValueOrDefault(open.To);
        if (target is null)
        {
            OpenRealStream(from, open);
            return;
        }

        long stream = Interlocked.Increment(ref _streams);
        _answers[stream] = part =>
        {
            Deliver(from, new GossipInput.StreamReply(open.Stream, part.Body, part.Last));
            if (!part.Last)
            {
                Deliver(target, new GossipInput.StreamWritable(stream));
            }
        };
        Deliver(target, new GossipInput.StreamRequest(stream, from.Host.Id, open.Body));
    }

    private void OpenRealStream(Node from, GossipEffect.OpenStream open)
    {
        if (_repairs.TryOpenStream(open.Body))
        {
            _real?.OpenStream(from.Host, open);
        }
        else
        {
            Deliver(from, new GossipInput.StreamFailed(open.Stream));
        }
    }

    private sealed record Node(SimulatedHost Host, GossipCore Core, bool IsRelay)
    {
        /// <summary>The time of the earliest tick on the agenda.</summary>
        public TimeSpan Alarm { get; set; } = TimeSpan.MaxValue;
    }
}
