using System.Collections.Immutable;

namespace Kcore.Daemon.Cluster.Discovery;

/// <summary>A node of any cluster that was seen on the LAN. What it announces about itself is not verified.</summary>
/// <param name="Sighting">The announcement.</param>
/// <param name="Heard">When it was last received.</param>
internal sealed record Neighbour(DiscoveredPeer Sighting, DateTimeOffset Heard);

/// <summary>
/// The nodes that were recently seen on the LAN. Any host can send announcements there, so their number is limited and nothing depends on them.
/// </summary>
internal sealed class Neighbourhood(TimeProvider time)
{
    private const int Capacity = 256;

    /// <summary>How long a node is kept. Nodes are queried every minute, and their records are valid for two minutes.</summary>
    private static readonly TimeSpan Kept = TimeSpan.FromMinutes(3);

    private readonly Lock _use = new();
    private readonly Dictionary<UInt128, Neighbour> _neighbours = [];

    public ImmutableArray<Neighbour> Current => Where(_ => true);

    /// <summary>Returns the nodes with certain announcements, ordered by id.</summary>
    public ImmutableArray<Neighbour> Where(Func<Announcement, bool> isWanted)
    {
        DateTimeOffset oldest = time.GetUtcNow() - Kept;
        lock (_use)
        {
            return [.. _neighbours.Values.Where(n => n.Heard >= oldest && isWanted(n.Sighting.Node)).OrderBy(n => n.Sighting.Node.NodeUid)];
        }
    }

    public void Saw(DiscoveredPeer peer)
    {
        DateTimeOffset now = time.GetUtcNow();
        lock (_use)
        {
            UInt128 uid = peer.Node.NodeUid;
            if (peer.IsGoodbye)
            {
                _neighbours.Remove(uid);
                return;
            }

            if (_neighbours.Count == Capacity && !_neighbours.ContainsKey(uid))
            {
                _neighbours.Remove(_neighbours.MinBy(n => n.Value.Heard).Key);
            }

            _neighbours[uid] = new Neighbour(peer, now);
        }
    }
}
