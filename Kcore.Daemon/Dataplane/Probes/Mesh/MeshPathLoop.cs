using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Netlink;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <param name="Situation">Null if this node has no reason to probe or to listen.</param>
internal sealed record MeshTask(MeshSituation? Situation)
{
    /// <summary>Until the stored catalog is loaded.</summary>
    public static MeshTask Unknown { get; } = new(Situation: null);
}

/// <summary>What the probes have shown apart from the paths. <see cref="PathFinder"/> describes the members.</summary>
internal sealed record MeshNews(
    ValueList<IPEndPoint> Candidates, ValueList<Greeting> Greetings, bool IsRemoved, (MeshCard From, TimeSpan At)? Request)
{
    public static MeshNews None { get; } = new([], [], IsRemoved: false, Request: null);

    /// <summary>Why this node cannot probe. Null if it can.</summary>
    public string? Failure { get; init; }
}

/// <summary>
/// Runs the <see cref="PathFinder"/>. While it has a task, this loop has a thread, so that a busy daemon still answers in time.
/// <see cref="MeshLoop"/> gives the routes to the device.
/// </summary>
internal sealed class MeshPathLoop(
    LocalNode self, Published<MeshTask> task, Published<WantedRoutes> routes, Published<MeshStatus> device, Published<Underlay> underlay,
    KeyRing ring, KeyMail mail, HomeNamespace home, TimeProvider time)
{
    private const int OtherKeysMax = 1024, CallersMax = 8, OutgoingMax = 256;

    private static readonly TimeSpan _retryPause = TimeSpan.FromSeconds(5), _otherKeyMemory = TimeSpan.FromMinutes(3);

    private readonly long _started = time.GetTimestamp();
    private readonly Lock _finding = new();
    private readonly Dictionary<IPAddress, TimeSpan> _otherKeys = [];
    private readonly Channel<(IPEndPoint To, IPAddress? From, byte[] Datagram)> _outgoing =
        Channel.CreateBounded<(IPEndPoint, IPAddress?, byte[])>(OutgoingMax);

    private ImmutableArray<IPEndPoint> _callers = [];
    private PathFinder? _finder;
    private Wake? _wake;

    public Published<WantedRoutes> Routes => routes;

    public Published<MeshNews> News { get; } = new(MeshNews.None);

    /// <summary>The clock of the times in <see cref="News"/>.</summary>
    public TimeSpan Now => time.GetElapsedTime(_started);

    /// <summary>Returns the present path to each peer. Thread-safe.</summary>
    public IReadOnlyList<MeshSight> Sights()
    {
        using Lock.Scope one = _finding.EnterScope();
        return [.. _finder?.Sights(Now) ?? []];
    }

    /// <summary>
    /// Returns whether probes with a key that this node lacks have lately come from an address. This is only a hint. Thread-safe.
    /// </summary>
    public bool HasOtherKey(IPAddress address)
    {
        using Lock.Scope one = _finding.EnterScope();
        return _otherKeys.TryGetValue(address, out TimeSpan at) && Now - at < _otherKeyMemory;
    }

    /// <summary>
    /// Returns the senders of the probes with an unknown key since the last call. A NAT router passes packets to a member only on this way.
    /// Thread-safe.
    /// </summary>
    public ImmutableArray<IPEndPoint> TakeCallers() => ImmutableInterlocked.InterlockedExchange(ref _callers, []);

    /// <summary>Sends a datagram of <see cref="KeyMail"/> from the WireGuard port. Thread-safe.</summary>
    /// <returns>False if this node does not listen there.</returns>
    public bool Post(IPEndPoint to, byte[] datagram, IPAddress? from = null)
    {
        using Lock.Scope one = _finding.EnterScope();
        if (_wake is not null && _outgoing.Writer.TryWrite((to, from, datagram)))
        {
            _wake.Set();
        }

        return _wake is not null;
    }

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        await task.WhenAsync(now => !ReferenceEquals(now, MeshTask.Unknown), stoppingToken);
        while (true)
        {
            if (task.Current.Situation is null)
            {
                Publish(wanted: null, MeshNews.None);
                await task.WhenAsync(now => now.Situation is not null, stoppingToken);
            }

            try
            {
                await ProbeAsync(stoppingToken);
            }
            catch (Exception e) when (e is NetlinkException or SocketException)
            {
                News.Replace(MeshNews.None with { Failure = e.Message });
                await Task.Delay(_retryPause, time, stoppingToken);
            }
        }
    }

    private async Task ProbeAsync(CancellationToken stoppingToken)
    {
        using var wake = new Wake();
        using var port = new ProbePort(self.WireguardPort, ring, () => underlay.Current, home)
        {
            OtherKey = NoteOtherKey,
            Mail = arrived => mail.Deliver(arrived.Payload.Span, answer => Post(arrived.Source, answer, arrived.Destination)),
        };
        using CancellationTokenRegistration stop = stoppingToken.Register(wake.Set);
        Task probing = UrgentThread.RunAsync("mesh", () => Probe(port, wake, stoppingToken));
        while (!probing.IsCompleted)
        {
            var read = new Watch(time);
            read.Read(task);
            read.Read(device, status => status.Peers);
            read.Until(probing);
            wake.Set();
            await read.ChangedAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        using (_finding.EnterScope())
        {
            (_finder, _wake) = (null, null);
        }

        await probing;
    }

    private void Probe(ProbePort port, Wake wake, CancellationToken token)
    {
        var finder = new PathFinder((ulong)Uid.NewRandom(), port.Ask, port.AskFromOtherPort);
        (MeshSituation? Situation, ValueList<MeshRoute>? Peers) known = (null, null);
        TimeSpan tickedAt = Now;
        for (MeshSituation? situation = task.Current.Situation; situation is not null; situation = task.Current.Situation)
        {
            token.ThrowIfCancellationRequested();
            ValueList<MeshRoute> peers = device.Current.Peers;
            using (_finding.EnterScope())
            {
                if (!ReferenceEquals(situation, known.Situation))
                {
                    finder.Observe(situation, Now);
                }

                if (!ReferenceEquals(peers, known.Peers))
                {
                    finder.ObserveDevice(peers, Now);
                }

                // The answers come first, so that those which have arrived while this thread was stalled still count.
                port.Serve((probe, source) => finder.Receive(probe, source, Now));
                if (Now >= tickedAt + finder.PauseAfter(tickedAt))
                {
                    tickedAt = Now;
                    finder.Tick(tickedAt);
                }

                while (_outgoing.Reader.TryRead(out (IPEndPoint To, IPAddress? From, byte[] Datagram) posted))
                {
                    if (!finder.IsPaused(posted.To, Now))
                    {
                        port.Post(posted.To, posted.From, posted.Datagram);
                    }
                }

                (_finder, _wake, known) = (finder, wake, (situation, peers));
            }

            Publish(finder.Routes, new MeshNews(finder.Candidates, [.. finder.Greetings], finder.IsRemoved, finder.Request));
            TimeSpan pause = finder.IsIdle ? TimeSpan.MaxValue : tickedAt + finder.PauseAfter(tickedAt) - Now;
            wake.Sleep(pause, port.Handles.First, port.Handles.Second);
        }
    }

    /// <summary>The caller has the lock.</summary>
    private void NoteOtherKey(IPEndPoint source)
    {
        if (_otherKeys.Count >= OtherKeysMax)
        {
            _otherKeys.Clear();
        }

        _otherKeys[source.Address] = Now;
        ImmutableInterlocked.Update(ref _callers, known => [source, .. known.Remove(source).Take(CallersMax - 1)]);
    }

    private void Publish(MeshRoutes? wanted, MeshNews news)
    {
        if (!Routes.Current.IsKnown || !ReferenceEquals(wanted, Routes.Current.Routes))
        {
            Routes.Replace(new WantedRoutes(IsKnown: true, wanted));
        }

        if (news != News.Current)
        {
            News.Replace(news);
        }
    }
}
