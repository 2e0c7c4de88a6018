using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Bench.Bystander;

/// <summary>The product's state machine of the Raft log, without consensus: each command is committed at once. Thread-safe.</summary>
internal sealed class SimulatedLog
{
    private readonly Lock _lock = new();
    private readonly ConsensusState _state = new();
    private Action<GossipInput.PutCluster>? _publish;
    private ulong _index;
    private ulong _published;

    public SimulatedLog(ClusterRef cluster)
    {
        Cluster = cluster;
        Execute(new ConsensusCommand.Found(cluster.Id, cluster.Epoch));
    }

    public ClusterRef Cluster { get; }

    /// <summary>The log index that the catalog reaches.</summary>
    public ulong PublishedIndex => Volatile.Read(ref _published);

    /// <exception cref="InvalidOperationException">The state machine has refused the command.</exception>
    public ConsensusResult Execute(ConsensusCommand command)
    {
        ConsensusResult result = Apply(CommandCodec.Encode(command));
        return result is ConsensusResult.Refused refused ? throw new InvalidOperationException($"{command}: {refused.Text}") : result;
    }

    public LeaseFact LeaseOf(AttachmentId attachment)
    {
        lock (_lock)
        {
            return _state.TryGetLease(attachment, out LeaseFact? lease) ? lease : throw new KeyNotFoundException($"no lease {attachment}");
        }
    }

    public ConsensusResult Apply(ReadOnlyMemory<byte> command)
    {
        lock (_lock)
        {
            ApplyOutcome<ConsensusResult, ConsensusChange> outcome = _state.Apply(++_index, command);
            if (_publish is not null && !outcome.Changes.IsEmpty)
            {
                _publish(Advance(outcome.Changes));
            }

            return outcome.Result;
        }
    }

    /// <summary>Returns all committed facts, and passes every later change to <paramref name="publish"/>.</summary>
    public GossipInput.PutCluster Subscribe(Action<GossipInput.PutCluster> publish)
    {
        lock (_lock)
        {
            _publish = publish;
            return Advance(_state.EnumerateAll());
        }
    }

    private GossipInput.PutCluster Advance(ImmutableArray<ConsensusChange> changes)
    {
        IEnumerable<NetworkUid> networks = changes.Select(CommittedFacts.PoolOf).OfType<NetworkUid>().Distinct();
        var facts = new CommittedFacts();
        facts.Add(new Commit(_published, _index, _index, changes, [.. networks.Select(_state.Statistics).OfType<PoolFact>()]));
        var put = new GossipInput.PutCluster(_published, _index, Cluster.Epoch, facts.ToWrites());
        Volatile.Write(ref _published, _index);
        return put;
    }
}
