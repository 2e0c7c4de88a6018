using Kcore.Gossip;

namespace Kcore.Daemon.Peers.Forwarding;

/// <summary>Keeps connections to other nodes between two requests, because a TLS handshake costs more than most requests.</summary>
internal sealed class IdleConnections(TimeProvider time)
{
    /// <summary>Longer than the poll interval of the web UI.</summary>
    public static readonly TimeSpan IdleMax = TimeSpan.FromSeconds(5);

    /// <summary>A new connection may take a better path, and shows that both nodes still have the cluster key.</summary>
    private static readonly TimeSpan AgeMax = TimeSpan.FromMinutes(1);

    /// <summary>Each idle connection takes the place of a request on both nodes.</summary>
    private const int PerNodeMax = 4;

    private const int TotalMax = 64;

    private readonly Lock _turn = new();
    private readonly Dictionary<NodeConnection, ITimer> _idle = [];

    /// <summary>Returns a connection that was opened for the same user and the same address. Null if there is none.</summary>
    public NodeConnection? Take(RemoteNode? node, ForwardRequest user) =>
        Remove(idle => idle.Stream.Node == node && idle.User == user);

    /// <summary>Keeps or closes a connection whose last answer was read completely.</summary>
    public void Return(NodeConnection connection)
    {
        NodeId node = connection.Stream.Node.Id;
        lock (_turn)
        {
            bool hasRoom = _idle.Count < TotalMax && _idle.Keys.Count(idle => idle.Stream.Node.Id == node) < PerNodeMax;
            if (hasRoom && time.GetElapsedTime(connection.OpenedAt) < AgeMax)
            {
                _idle[connection] = time.CreateTimer(_ => Close(idle => idle == connection), null, IdleMax, Timeout.InfiniteTimeSpan);
                return;
            }
        }

        connection.Dispose();
    }

    /// <summary>Closes a connection, preferably one to this node, so that a request gets its place.</summary>
    public bool TryMakeRoom(NodeId node) => Close(idle => idle.Stream.Node.Id == node) || Close(_ => true);

    private bool Close(Func<NodeConnection, bool> condition)
    {
        using NodeConnection? found = Remove(condition);
        return found is not null;
    }

    private NodeConnection? Remove(Func<NodeConnection, bool> condition)
    {
        lock (_turn)
        {
            NodeConnection? found = _idle.Keys.FirstOrDefault(condition);
            if (found is not null && _idle.Remove(found, out ITimer? timer))
            {
                timer.Dispose();
            }

            return found;
        }
    }
}
