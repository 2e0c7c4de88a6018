using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Gossip;
using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Replication.Transport;

/// <summary>
/// Sends Raft messages over TLS streams to the peers' Raft ports. There is one stream for each peer and direction, opened by the sender. Only the
/// consensus loop calls <see cref="Send"/>.
/// </summary>
internal sealed class RaftTransport(
    ClusterRef cluster,
    MemberId self,
    PeerConnector connector,
    Func<NodeId, IPEndPoint?> addressOf,
    TimeProvider time,
    Random random,
    ILogger logger) : IRaftTransport, IAsyncDisposable
{
    /// <summary>Enough for all members of two successive configurations, including learners. Streams that are no longer used are closed.</summary>
    private const int LanesMax = 32;

    private static readonly TimeSpan IdleLimit = TimeSpan.FromMinutes(1);

    private readonly Dictionary<MemberId, (PeerSender Lane, long Used)> _lanes = [];
    private readonly HashSet<PeerSender> _touched = [];
    private readonly List<Task> _ending = [];
    private long _swept = time.GetTimestamp();

    public void Send(ImmutableArray<RaftMessage> messages)
    {
        Sweep();
        foreach (RaftMessage message in messages)
        {
            if (LaneTo(message.To) is { } lane)
            {
                lane.Add(message);
                _touched.Add(lane);
            }
        }

        // Flush each peer once, so that all its messages are sent with one write.
        foreach (PeerSender lane in _touched)
        {
            lane.Flush();
        }

        _touched.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        foreach ((PeerSender lane, _) in _lanes.Values)
        {
            _ending.Add(lane.DisposeAsync().AsTask());
        }

        await Task.WhenAll(_ending);
    }

    private PeerSender? LaneTo(MemberId member)
    {
        if (!_lanes.TryGetValue(member, out (PeerSender Lane, long Used) known))
        {
            if (_lanes.Count >= LanesMax)
            {
                return null;
            }

            known.Lane = new PeerSender(cluster, self, member, connector, addressOf, time, new Random(random.Next()), logger);
        }

        _lanes[member] = (known.Lane, time.GetTimestamp());
        return known.Lane;
    }

    private void Sweep()
    {
        if (time.GetElapsedTime(_swept) < IdleLimit)
        {
            return;
        }

        _swept = time.GetTimestamp();
        _ending.RemoveAll(t => t.IsCompletedSuccessfully);
        foreach ((MemberId peer, (PeerSender lane, long used)) in _lanes.ToList())
        {
            if (time.GetElapsedTime(used) >= IdleLimit)
            {
                _lanes.Remove(peer);
                _ending.Add(lane.DisposeAsync().AsTask());
            }
        }
    }
}
