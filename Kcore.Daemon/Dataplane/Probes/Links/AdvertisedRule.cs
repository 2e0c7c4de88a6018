using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Probes.Links;

/// <summary>
/// Decides whether this node has lost the advertised network: it reaches no other node there, while the others reach each other.
/// Pure: the caller passes the time.
/// </summary>
internal sealed class AdvertisedRule(NodeId self)
{
    /// <summary>The verdict ends when the network has worked for this long.</summary>
    public static readonly TimeSpan Recovery = TimeSpan.FromSeconds(30);

    private const int ProbesMax = 3;

    private readonly RecentOutages _downtime = new();
    private TimeSpan? _worksSince;
    private bool _isLost;

    /// <summary>Whether some peers answer only on a link, and none on the advertised network.</summary>
    public static bool MissesAllPeers(ValueList<LinkSight> sights)
    {
        LinkState[] states = [.. sights.Where(s => s.Path.IsAdvertised && s.State != LinkState.Unknown).Select(s => s.State)];
        return states.Length > 0 && Array.TrueForAll(states, state => state == LinkState.Dead);
    }

    /// <summary>
    /// Returns some nodes that share no link with this one, such as a witness. Two linked nodes miss each other alike, so only a third one
    /// shows which of them has the fault.
    /// </summary>
    public IEnumerable<Member> ThirdNodes(ValueList<LinkSight> sights, CatalogSnapshot now) => now.Gossip.Members.Members
        .Where(member => member.Id != self && member.IsActive && sights.All(sight => sight.Peer != member.Id))
        .OrderBy(member => (member.Status, member.Id.Value ^ self.Value))
        .Take(ProbesMax);

    /// <param name="isIsolated">Whether the node <see cref="MissesAllPeers"/>, and also the <see cref="ThirdNodes"/>.</param>
    /// <param name="time">Monotonic time.</param>
    /// <returns>The fact to publish. Null if all is well.</returns>
    public AdvertisedFact? Next(bool isIsolated, CatalogSnapshot now, TimeSpan time)
    {
        bool isOwnFault = isIsolated && AdvertisedNetwork.WorksWithout(self, now);
        bool hasLasted = _downtime.Note(isOwnFault, time);
        _worksSince = isIsolated ? null : _worksSince ?? time;
        bool hasRecovered = time - _worksSince >= Recovery;

        // The catalog has the verdict of the last daemon.
        bool wasLost = _isLost || AdvertisedNetwork.FactOf(self, now) is { IsLost: true };
        _isLost = hasLasted || (wasLost && !hasRecovered);
        return isIsolated || _isLost ? new AdvertisedFact(isIsolated, _isLost) : null;
    }
}
