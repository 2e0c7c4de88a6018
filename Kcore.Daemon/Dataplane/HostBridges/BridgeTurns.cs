using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Another node that waits to move the address of its host, or is moving it.</summary>
internal sealed record BridgeClaim(NodeId Node, bool IsMoving, bool IsAlive);

/// <summary>
/// Decides when this node may move the address of its host, so that a mistake cuts off one host at a time. Nodes announce that they wait, and the lowest id
/// goes first. Nodes that have finished, have failed or are too old announce nothing. Pure, and not thread-safe.
/// </summary>
internal sealed class BridgeTurns(NodeId self)
{
    /// <summary>Time for the announcement to reach a node that is just starting, and for its answer to return.</summary>
    public static readonly TimeSpan Announcing = TimeSpan.FromSeconds(2);

    /// <summary>A node is skipped after this time. It is longer than a trial, so a host whose daemon has died is back on its card by then.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(75);

    private readonly HashSet<(NodeId, bool)> _skipped = [];
    private TimeSpan? _announced;
    private (NodeId Node, bool IsMoving, TimeSpan Since)? _ahead;

    /// <summary>Call this repeatedly, from the moment at which this node has announced that it waits.</summary>
    public bool IsOwnTurn(IReadOnlyCollection<BridgeClaim> others, TimeSpan now)
    {
        _announced ??= now;
        _skipped.IntersectWith(others.Select(c => (c.Node, c.IsMoving)));

        // A moving node counts also if it seems dead, because its move may have cut it off.
        BridgeClaim? first = others
            .Where(c => (c.IsMoving || (c.IsAlive && c.Node.CompareTo(self) < 0)) && !_skipped.Contains((c.Node, c.IsMoving)))
            .OrderByDescending(c => c.IsMoving)
            .ThenBy(c => c.Node)
            .FirstOrDefault();
        if (first is null)
        {
            _ahead = null;
            return now - _announced >= Announcing;
        }

        if (_ahead is not { } ahead || (ahead.Node, ahead.IsMoving) != (first.Node, first.IsMoving))
        {
            _ahead = (first.Node, first.IsMoving, now);
        }
        else if (now - ahead.Since >= Timeout)
        {
            _skipped.Add((first.Node, first.IsMoving));
        }

        return false;
    }

    /// <summary>Call this when the node no longer waits.</summary>
    public void Withdraw() => (_announced, _ahead) = (null, null);
}
