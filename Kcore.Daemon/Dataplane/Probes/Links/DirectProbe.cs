using System.Net.Sockets;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>Finds out whether this node reaches another one without a relay.</summary>
internal interface IDirectProbe
{
    /// <summary>The caller limits the time.</summary>
    Task<bool> ReachesAsync(Member node, CancellationToken token);
}

/// <summary>Connects to the Raft port. The kernel of the other host answers, also for a busy daemon.</summary>
internal sealed class DirectProbe : IDirectProbe
{
    public async Task<bool> ReachesAsync(Member node, CancellationToken token)
    {
        try
        {
            await using Stream connection = await PeerConnector.DialAsync(node.RaftEndpoint, silenceLimit: null, token);
            return true;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode == SocketError.ConnectionRefused;
        }
    }
}
