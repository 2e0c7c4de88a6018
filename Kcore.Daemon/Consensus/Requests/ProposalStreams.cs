using System.Net;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>
/// Keeps one stream for proposals open to each node that was asked, because a handshake costs more than an allocation. The other side closes unused streams.
/// </summary>
internal sealed class ProposalStreams(PeerConnector connector) : IAsyncDisposable
{
    // Enough for all voters and for some nodes that were voters recently.
    private const int LanesMax = 16;

    // The same limit as for the log's own streams. A host that lost its power does not close its connections.
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(2);

    private readonly Lock _turn = new();
    private readonly Dictionary<NodeId, (IPEndPoint Endpoint, Task<ProposalStream> Lane)> _lanes = [];

    /// <exception cref="IOException">The node was not reachable, or the stream broke before the answer.</exception>
    public async Task<ConsensusReply> AskAsync(NodeId node, IPEndPoint endpoint, StreamKind kind, ConsensusRequest request, CancellationToken token)
    {
        (Task<ProposalStream> opening, bool isNew) = Open(node, endpoint);
        try
        {
            ProposalStream lane = await opening.WaitAsync(token);
            return await lane.AskAsync(request, token, kind);
        }
        catch (IOException) when (!isNew)
        {
            // The other side may have closed the unused stream. Try again on a new one, because every command can be repeated.
            Close(node, opening);
            (opening, _) = Open(node, endpoint);
            ProposalStream lane = await opening.WaitAsync(token);
            return await lane.AskAsync(request, token, kind);
        }
    }

    /// <summary>Closes the stream to a node. The next request opens a new one.</summary>
    public void Close(NodeId node) => Close(node, null);

    public async ValueTask DisposeAsync()
    {
        List<Task<ProposalStream>> open;
        lock (_turn)
        {
            open = [.. _lanes.Values.Select(l => l.Lane)];
            _lanes.Clear();
        }

        foreach (Task<ProposalStream> lane in open)
        {
            await EndAsync(lane);
        }
    }

    private (Task<ProposalStream> Lane, bool IsNew) Open(NodeId node, IPEndPoint endpoint)
    {
        lock (_turn)
        {
            if (_lanes.TryGetValue(node, out (IPEndPoint Endpoint, Task<ProposalStream> Lane) known))
            {
                bool isUsable = !known.Lane.IsCompleted || (known.Lane.IsCompletedSuccessfully && !known.Lane.Result.IsBroken
                    && !connector.Detours.IsOutdated(node, known.Lane.Result.Relay));
                if (isUsable && known.Endpoint.Equals(endpoint))
                {
                    return (known.Lane, false);
                }

                _lanes.Remove(node);
                _ = EndAsync(known.Lane);
            }

            if (_lanes.Count >= LanesMax)
            {
                (NodeId other, (_, Task<ProposalStream> lane)) = _lanes.First();
                _lanes.Remove(other);
                _ = EndAsync(lane);
            }

            Task<ProposalStream> opened = OpenAsync(node, endpoint);
            _lanes[node] = (endpoint, opened);
            return (opened, true);
        }
    }

    private void Close(NodeId node, Task<ProposalStream>? only)
    {
        lock (_turn)
        {
            if (_lanes.TryGetValue(node, out (IPEndPoint Endpoint, Task<ProposalStream> Lane) known) && (only is null || known.Lane == only))
            {
                _lanes.Remove(node);
                _ = EndAsync(known.Lane);
            }
        }
    }

    // All callers share this connection attempt, so the token of a single caller must not cancel it. The connector has its own time limit.
    private async Task<ProposalStream> OpenAsync(NodeId node, IPEndPoint endpoint)
    {
        await Task.Yield();
        return new ProposalStream(await connector.OpenAsync(endpoint, node, SilenceLimit, CancellationToken.None));
    }

    private static async Task EndAsync(Task<ProposalStream> opening)
    {
        try
        {
            await (await opening).DisposeAsync();
        }
        catch (IOException)
        {
            // The connection was never established.
        }
    }
}
