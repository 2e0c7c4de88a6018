using System.Collections.Immutable;
using System.Net;
using System.Runtime.CompilerServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Nodes;

/// <summary>The cluster as one daemon sees it: late facts, late news of failures, and a log that answers only with a quorum.</summary>
internal sealed class ClusterView(SimulatedNode node, SimulatedProcess daemon) : ICatalog, IConfirmedCatalog, IProposals, IQuorum, IOwnFacts
{
    private readonly CatalogViewBuilder _builder = new();
    private readonly Dictionary<SimulatedNode, (TimeSpan At, uint Epoch)> _heard = [];
    private readonly TimeSpan _deadAfter = daemon.Scheduler.Between(4, 12);
    private object? _shown;
    private ulong _version;

    public Published<CatalogSnapshot> Current { get; } =
        new(new(new GossipView(new MembershipView(0, node.Id, []), LiveEntries.None, 0, 0), CatalogView.Empty));

    public Published<ClusterState> State { get; } = new(new ClusterState(ClusterPhase.Member, new ClusterRef(9, 1), [], null));

    /// <summary>As <see cref="ClusterConsensus.Votes"/>.</summary>
    public Published<StrongBox<bool>> Votes { get; } = new(new StrongBox<bool>(node.Cluster.Log.Voters.Contains(node)));

    public Detours Detours { get; } = new();

    public ulong KnownIndex => Current.Current.Gossip.Log.Index;

    QuorumView IQuorum.Current =>
        new(Log.HasQuorum(node), null, [.. Log.Voters.Select(v => new VoterView(v.Id, v.Name, StatusOf(v) == MemberStatus.Alive ? "alive" : "dead"))], null);

    private SimulatedLog Log => node.Cluster.Log;

    public TimeSpan SilenceOf(SimulatedNode other) => _heard.TryGetValue(other, out var heard) ? daemon.Scheduler.Now - heard.At : _deadAfter;

    public MemberStatus StatusOf(SimulatedNode other) =>
        SilenceOf(other) >= _deadAfter ? MemberStatus.Dead : SilenceOf(other).TotalSeconds >= 2 ? MemberStatus.Suspect : MemberStatus.Alive;

    /// <summary>Takes over what the reachable nodes know.</summary>
    public void Receive()
    {
        if (!daemon.IsWorking)
        {
            return;
        }

        foreach (SimulatedNode other in node.Cluster.Nodes.Where(node.Hears))
        {
            _heard[other] = (daemon.Scheduler.Now, other.Epoch);
            foreach ((NodeId origin, Publication facts) in other.Known)
            {
                Learn(origin, facts);
            }
        }

        if (Log.HasQuorum(node))
        {
            Learn(NodeId.Raft, Log.Facts);
        }

        // The daemon closes its connections with a dead node.
        foreach (SimulatedNode dead in node.Cluster.Nodes.Where(other => StatusOf(other) == MemberStatus.Dead))
        {
            Array.ForEach([.. daemon.Resources.Where(r => r is PipeEnd { Peer: SimulatedProcess peer } && peer.Machine == dead.Machine)], r => r.Dispose());
        }

        bool votes = Log.Voters.Contains(node) && !node.HasLogStopped;
        if (votes != Votes.Current.Value)
        {
            Votes.Replace(new StrongBox<bool>(votes));
        }

        FollowCuts();
        Show();
    }

    /// <summary>Publishes the stored catalog to the loops, if it or the members have changed.</summary>
    public void Show()
    {
        CatalogSnapshot before = Current.Current;
        ImmutableArray<Member> members =
        [
            .. node.Cluster.Members.Select(other => new Member
            {
                Id = other.Id,
                Name = other.Name,
                Epoch = _heard.GetValueOrDefault(other).Epoch,
                Status = other == node ? MemberStatus.Alive : StatusOf(other),
                BootNonce = 0,
                Endpoint = new IPEndPoint(IPAddress.Loopback, 0),
                RaftPort = 0,
            }),
        ];
        if (_shown != node.Known || !members.SequenceEqual(before.Gossip.Members.Members))
        {
            _shown = node.Known;
            var origins = LiveEntries.Of(node.Known.Values.SelectMany(known => known.Entries));
            LogMark mark = node.Known.GetValueOrDefault(NodeId.Raft)?.Mark ?? default;
            Current.Replace(
                new CatalogSnapshot(new GossipView(new MembershipView(0, node.Id, members), origins, 0, 0) { Log = mark }, _builder.Next(origins)));
        }
    }

    public Task PutAsync(ImmutableArray<LocalWrite> writes, CancellationToken token)
    {
        Publish(entry => writes.Any(write => write.Key == entry.Key), writes.Where(write => !write.Tombstone));

        // Gossip sends the facts even if it cannot store them.
        return node.CanStore ? Task.CompletedTask : Task.FromException(new StorageException("the state database refused a write"));
    }

    /// <summary>Replaces some of this node's facts.</summary>
    public void Publish(Func<CatalogEntry, bool> isReplaced, IEnumerable<LocalWrite> writes)
    {
        ImmutableArray<CatalogEntry> before = node.Known.GetValueOrDefault(node.Id)?.Entries ?? [];
        IEnumerable<CatalogEntry> entries = before.Where(e => !isReplaced(e)).Concat(writes.Select(write => Publication.Entry(node.Id, write)));
        ImmutableArray<CatalogEntry> after = [.. entries.OrderBy(e => e.Key, StringComparer.Ordinal)];
        if (daemon.IsAlive && (_version == 0 || !after.SequenceEqual(before)))
        {
            Learn(node.Id, new Publication(new LogMark(node.Epoch, ++_version), after));
            node.Cluster.Spread();
        }
    }

    public async Task<ConfirmedView> ReadAsync(TimeSpan timeout, CancellationToken token)
    {
        Publication? confirmed = await AskAsync(() => Log.Facts, timeout, token);
        if (confirmed is not null)
        {
            Learn(NodeId.Raft, confirmed);
            Show();
        }

        return new ConfirmedView(Current.Current, confirmed is null ? "no quorum of the voters confirmed it" : null);
    }

    public async Task<ConsensusResult> ProposeAsync(ConsensusCommand command, TimeSpan timeout, CancellationToken token)
    {
        daemon.Deliver(() => node.Cluster.Coverage.Proposed(node, command));
        return await AskAsync(() => Log.Apply(command), timeout, token) ?? throw NoQuorum("the log does not answer", "");
    }

    public RefusedException NoQuorum(string what, string last, string? give = null) =>
        new(ErrorCode.Unavailable, $"no quorum: {what}", next: Remedy.ShowVoters) { LacksQuorum = true };

    private void FollowCuts()
    {
        Wiring wiring = node.Cluster.Wiring;
        Array.ForEach([.. daemon.Resources.Where(r => r is PipeEnd { IsBroken: true })], r => r.Dispose());
        foreach (SimulatedNode other in node.Cluster.Nodes)
        {
            Detours.Note(other.Id, node.Hears(other) ? wiring.RelayOf(node, other)?.Id : null, isCut: !wiring.HasNewCut(node));
        }
    }

    private void Learn(NodeId origin, Publication facts)
    {
        if (node.Known.GetValueOrDefault(origin)?.Mark.Reaches(facts.Mark) != true)
        {
            node.Known = node.Known.SetItem(origin, facts);
        }
    }

    /// <summary>A request may take effect after its sender has given up or crashed, and its answer may be lost.</summary>
    /// <returns>Null if there is no answer in time.</returns>
    private async Task<T?> AskAsync<T>(Func<T> request, TimeSpan limit, CancellationToken token)
        where T : class
    {
        Scheduler scheduler = daemon.Scheduler;
        TimeSpan end = scheduler.Now + limit;
        var answer = new TaskCompletionSource<T?>();
        daemon.After(limit, () => answer.TrySetResult(null));
        daemon.Deliver(() => scheduler.After(scheduler.Latency(), Arrive));
        return await answer.Task.WaitAsync(token);

        void Arrive()
        {
            if (Log.HasQuorum(node))
            {
                T result = request();
                daemon.After(scheduler.Latency(), () => _ = Log.HasQuorum(node) && answer.TrySetResult(result));
            }
            else if (scheduler.Now < end)
            {
                daemon.After(scheduler.Between(0.3, 2), Arrive);
            }
        }
    }
}
