using System.Collections.Frozen;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>Sends the echo requests that <see cref="HostWatch"/> asks for, and publishes the state of the hosts.</summary>
internal sealed partial class HostProber(LocalNode self, CatalogHub catalog, EventLog events, TimeProvider time, ILogger logger)
{
    /// <summary>The shortest pause between two iterations, which limits the load.</summary>
    private static readonly TimeSpan Breath = TimeSpan.FromMilliseconds(20);

    /// <summary>The pause between two attempts to open a socket.</summary>
    private static readonly TimeSpan SocketPause = TimeSpan.FromSeconds(30);

    private readonly HostWatch _watch = new(new HostWatchRules());
    private readonly StormLog _storm = new("changes of hosts (kctl events lists them)", shown: 5, logger);
    private readonly long _started = time.GetTimestamp();

    public Published<HostObservations> Sights { get; } = new(HostObservations.None);

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        string? told = null;
        while (true)
        {
            using var socket = EchoSocket.Open(out string? refusal);
            if (socket is not null)
            {
                Sights.Replace(Sights.Current with { Obstacle = null });
                await ProbeAsync(socket, stoppingToken);
            }
            else if (told != refusal)
            {
                told = refusal;
                Log.NoSocket(logger, refusal);
                Sights.Replace(HostObservations.None with { Obstacle = $"this node cannot send ICMP echo requests ({refusal}): entries of dead hosts stay" });
            }

            await Task.Delay(SocketPause, time, stoppingToken);
        }
    }

    private async Task ProbeAsync(EchoSocket socket, CancellationToken stoppingToken)
    {
        Task<IPAddress?> answer = socket.ReceiveAsync(stoppingToken);
        CatalogSnapshot? observed = null;
        while (true)
        {
            // Process replies first, so that those received while this node was stalled still count as in time.
            while (answer.IsCompleted)
            {
                if (await answer is { } host)
                {
                    _watch.Answered(host);
                }

                answer = socket.ReceiveAsync(stoppingToken);
            }

            (CatalogSnapshot facts, long revision) = catalog.Current.Read();
            if (observed is null || Subscription.Nodes.Concerns(observed, facts))
            {
                _watch.Observe(Others(facts), Now);
            }

            observed = facts;
            foreach (IPAddress address in _watch.Ask(Now).Where(a => !socket.TrySend(a)))
            {
                _watch.NotSent(address);
            }

            Publish(facts);
            TimeSpan pause = _watch.NextDeadline is { } due ? due - Now : Timeout.InfiniteTimeSpan;
            pause = pause < Breath && pause != Timeout.InfiniteTimeSpan ? Breath : pause;

            await FirstOf.WaitAsync(
                over => [answer, catalog.Current.ChangedSince((facts, revision), Subscription.Nodes, over)], pause, time, stoppingToken);
        }
    }

    private TimeSpan Now => time.GetElapsedTime(_started);

    private IEnumerable<(NodeId, IPAddress, MemberStatus)> Others(CatalogSnapshot facts)
    {
        foreach (Member member in facts.Gossip.Members.Members)
        {
            if (member.Id != self.Id && member.Status != MemberStatus.Left && facts.View.Nodes.TryGetValue(member.Id, out NodeFact? fact))
            {
                yield return (member.Id, fact.Vtep, member.Status);
            }
        }
    }

    private void Publish(CatalogSnapshot facts)
    {
        FrozenDictionary<NodeId, HostState> before = Sights.Current.States, now = _watch.States;
        _storm.Check(Now);
        if (ReferenceEquals(before, now))
        {
            return;
        }

        Sights.Replace(Sights.Current with { States = now });
        foreach ((NodeId node, HostState state) in now)
        {
            HostState last = before.GetValueOrDefault(node);
            if ((state == HostState.Silent) != (last == HostState.Silent))
            {
                Report(node, facts.NameOf(node), isSilent: state == HostState.Silent);
            }
        }
    }

    private void Report(NodeId node, string name, bool isSilent)
    {
        if (isSilent)
        {
            events.Add(
                EventTypes.HostSilent, $"node {name} does not answer at all; other nodes send no more packets to its guests",
                node.ToString());
            if (_storm.Admits("silent", Now))
            {
                Log.Silent(logger, name);
            }
        }
        else
        {
            events.Add(EventTypes.HostBack, $"the host of node {name} answers again; its guests can be reached again", node.ToString());
            if (_storm.Admits("back", Now))
            {
                Log.Back(logger, name);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1460, LogLevel.Warning, "Neither the daemon nor the host of {Node} answers: its entries are withdrawn")]
        public static partial void Silent(ILogger logger, string node);

        [LoggerMessage(1461, LogLevel.Information, "{Node} is back: its entries are restored")]
        public static partial void Back(ILogger logger, string node);

        [LoggerMessage(1462, LogLevel.Warning, "ICMP echo requests cannot be sent, so the entries of dead hosts stay: {Cause}")]
        public static partial void NoSocket(ILogger logger, string? cause);
    }
}
