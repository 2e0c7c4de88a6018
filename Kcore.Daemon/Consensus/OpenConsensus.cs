using System.Net;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Replication.Transport;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus;

/// <summary>An open copy of the log, with its loops and its streams to the other members.</summary>
internal sealed class OpenConsensus : IAsyncDisposable
{
    private readonly RaftStore _store;
    private readonly RaftTransport _transport;
    private readonly RaftReceiver _receiver;
    private readonly CancellationTokenSource _end = new();
    private readonly Task _running;

    public OpenConsensus(
        RaftStore store,
        ClusterRef cluster,
        Func<NodeId, NodeSoftware?> softwareOf,
        Func<GossipInput.PutCluster, CancellationToken, Task> mirrorTo,
        PeerConnector connector,
        Func<NodeId, IPEndPoint?> addressOf,
        EventLog events,
        TimeProvider time,
        Random random,
        ILogger logger)
    {
        _store = store;
        Cluster = cluster;
        State = new ConsensusState(CommandLevels.Present, softwareOf);
        Mirror = new ConsensusMirror(State, cluster.Epoch, events, time, mirrorTo);
        _transport = new RaftTransport(cluster, store.Member, connector, addressOf, time, random, logger);
        Loop = new ConsensusLoop<ConsensusResult, ConsensusChange>(
            store, State, Mirror, _transport, new ConsensusOptions(), time, random, logger);
        _receiver = new RaftReceiver(cluster, store.Member, Loop.TryReceive, time);
        _running = Task.WhenAll(Loop.RunAsync(_end.Token), Mirror.RunAsync(_end.Token));
    }

    public ClusterRef Cluster { get; }

    public ConsensusState State { get; }

    public ConsensusMirror Mirror { get; }

    public ConsensusLoop<ConsensusResult, ConsensusChange> Loop { get; }

    /// <summary>Receives the messages of another member until the stream or this log is closed.</summary>
    public async Task ReceiveAsync(NodeId peer, ReadOnlyMemory<byte> first, PeerStream stream, CancellationToken token)
    {
        using CancellationTokenSource open = CancellationTokenSource.CreateLinkedTokenSource(token, _end.Token);
        await _receiver.RunAsync(peer, first, stream, open.Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        try
        {
            await _running;
        }
        catch (OperationCanceledException)
        {
            // Expected after the cancellation above.
        }

        await _transport.DisposeAsync();
        if (!Loop.IsStorageHanging)
        {
            _store.Dispose();
        }

        // Do not dispose _end, because a stream that is just being accepted may still link a token source to it.
    }
}
