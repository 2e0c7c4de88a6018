using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>
/// Finds the leader of the log and sends requests to it. Members of the log's group know the leader. All other nodes ask the voters and cache the answer. A
/// member that knows no leader also asks the voters. It may have been removed from the group while its daemon was down, and then it no longer receives the log.
/// </summary>
internal sealed class LeaderRoute(ClusterConsensus consensus, ClusterLoop cluster, CatalogHub catalog, PeerConnector connector, TimeProvider time) : IAsyncDisposable
{
    // A host without power does not answer at all. All requests can be repeated, so the next voter is tried long before the connection times out.
    private static readonly TimeSpan TryLimit = TimeSpan.FromSeconds(2);

    // A read has no side effects, and a user waits for its result.
    private static readonly TimeSpan ReadTryLimit = TimeSpan.FromMilliseconds(700);

    private readonly ProposalStreams _lanes = new(connector);
    private readonly Lock _memory = new();
    private NodeId? _told;
    private DateTimeOffset _toldAt;

    /// <summary>The leader, as far as this node knows, or null.</summary>
    public NodeId? Leader
    {
        get
        {
            DateTimeOffset? leaderlessSince = null;
            if (consensus.Status is { Fault: ConsensusFault.None, IsMember: true } status)
            {
                if (!status.Leader.IsNone)
                {
                    return new NodeId(status.Leader.NodeUid);
                }

                leaderlessSince = status.LeaderlessSince;
            }

            lock (_memory)
            {
                return leaderlessSince > _toldAt ? null : _told;
            }
        }
    }

    /// <summary>The voters. They come from the log if this node receives it, otherwise from what the nodes publish in the catalog.</summary>
    public ImmutableArray<NodeId> Voters => consensus.Status is { IsMember: true } status
        ? [.. status.Voters.Select(v => new NodeId(v.NodeUid)).Distinct().Order()]
        : catalog.Current.Current.View.Voters;

    /// <summary>Sends one request to the leader and follows redirects. If no node answers as leader, returns null and the last error.</summary>
    /// <param name="kind">
    /// Commands (<see cref="StreamKind.Propose"/>) and reads share one stream per node, which stays open. The other kinds are rare and use a new stream each
    /// time.
    /// </param>
    /// <param name="body">The encoded command, or the arguments of another kind of request.</param>
    /// <param name="token">Cancels the request.</param>
    public async Task<(ConsensusReply? Reply, string Failure)> AskAsync(StreamKind kind, ReadOnlyMemory<byte> body, CancellationToken token)
    {
        if (cluster.State.Current.Cluster is not { } here)
        {
            return (null, "this node is in no cluster yet");
        }

        var request = new ConsensusRequest(here, body);
        List<NodeId> order = Order();
        var asked = new HashSet<NodeId> { catalog.Current.Current.Gossip.Members.Self };
        string failure = "no voter is known yet";
        for (int i = 0; i < order.Count; i++)
        {
            NodeId node = order[i];
            if (!asked.Add(node) || catalog.Current.Current.Gossip.Members.Find(node) is not { } member)
            {
                continue;
            }

            (ConsensusReply? reply, string? trouble) = await AskOneAsync(member, kind, request, token);
            if (reply is { Failure: null })
            {
                Remember(node);
                return (reply, "");
            }

            failure = $"node {member.Name}: {trouble ?? reply?.Text}";
            Forget(node);
            if (reply?.Leader is { } hint)
            {
                order.Insert(i + 1, hint);
            }
        }

        return (null, failure);
    }

    public ValueTask DisposeAsync() => _lanes.DisposeAsync();

    private List<NodeId> Order()
    {
        MembershipView members = catalog.Current.Current.Gossip.Members;
        IEnumerable<NodeId> voters = Voters.OrderByDescending(v => members.Find(v) is { Status: MemberStatus.Alive });
        return [.. Leader is { } leader ? [leader] : ImmutableArray<NodeId>.Empty, .. voters];
    }

    private async Task<(ConsensusReply? Reply, string? Trouble)> AskOneAsync(Member member, StreamKind kind, ConsensusRequest request, CancellationToken token)
    {
        IPEndPoint endpoint = member.RaftEndpoint;
        TimeSpan timeout = kind == StreamKind.Read ? ReadTryLimit : TryLimit;
        using var limit = new TimeLimit(timeout, time, token);
        try
        {
            if (kind is StreamKind.Propose or StreamKind.Read)
            {
                return (await _lanes.AskAsync(member.Id, endpoint, kind, request, limit.Token), null);
            }

            (_, ReadOnlyMemory<byte> body) = await connector.CallAsync(endpoint, kind, request.Encode(), limit.Token, member.Id);
            return (ConsensusReply.Decode(body), null);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // If nothing is answered on a stream, its host may be down, so close the stream. A timed-out read is no sufficient reason.
            // The leader may have lost its quorum, and commands on the same stream wait longer for it than reads.
            if (kind != StreamKind.Read)
            {
                _lanes.Close(member.Id);
            }

            return (null, $"no answer within {timeout.TotalSeconds:0.#} s");
        }
        catch (Exception e) when (e is IOException or WireFormatException)
        {
            return (null, e.Message);
        }
    }

    private void Remember(NodeId leader)
    {
        lock (_memory)
        {
            _told = leader;
            _toldAt = time.GetUtcNow();
        }
    }

    private void Forget(NodeId node)
    {
        lock (_memory)
        {
            _told = _told == node ? null : _told;
        }
    }
}
