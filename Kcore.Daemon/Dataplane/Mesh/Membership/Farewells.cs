using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>Keeps the tunnel of a removed node for a moment, because the answer to <c>kctl node leave</c> still needs it. Pure.</summary>
internal sealed class Farewells
{
    public static readonly TimeSpan Grace = TimeSpan.FromSeconds(5);

    private Dictionary<NodeId, TimeSpan>? _endsAt;

    /// <summary>True if the last result of <see cref="Ended"/> has left a node out.</summary>
    public bool IsWaiting { get; private set; }

    /// <summary>
    /// Returns the removed nodes that get no path any more, sorted. Those of the first call were removed before this start.
    /// </summary>
    public ValueList<NodeId> Ended(IEnumerable<NodeId> removed, TimeSpan now)
    {
        Dictionary<NodeId, TimeSpan>? known = _endsAt;
        _endsAt = removed.ToDictionary(node => node, node => known?.GetValueOrDefault(node, now + Grace) ?? now);
        IsWaiting = _endsAt.Values.Any(end => end > now);
        return [.. _endsAt.Where(node => node.Value <= now).Select(node => node.Key).Order()];
    }
}
