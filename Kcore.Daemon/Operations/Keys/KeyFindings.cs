using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>Finds a key that a removed node still knows, and a token that has brought this node no key.</summary>
internal sealed class KeyFindings(
    OwnKeys keys, PeerKeys peers, HeldToken held, Published<Roster> roster, NodeIdentity identity, ICatalog catalog, TimeProvider time)
    : IFindingSource
{
    /// <summary>A change usually takes ten seconds.</summary>
    private static readonly TimeSpan _changeTime = TimeSpan.FromMinutes(1);

    private readonly long _started = time.GetTimestamp();
    private readonly HoldingSince<NodeId> _exposed = new();
    private readonly Lock _noting = new();

    public IEnumerable<Finding> Findings => Finding.ClusterWide([.. Exposure(), .. Token()]);

    private IEnumerable<Finding> Exposure()
    {
        (Roster known, RingContent own, CatalogSnapshot now) = (roster.Current, keys.Content, catalog.Current.Current);
        NodeId? removed = identity.Departure == Departure.None && own.Keys.Any(known.IsExposed) ? known.LatestRemoval : null;
        if (!IsLasting(removed) || !now.View.Removals.TryGetValue(removed!.Value, out Catalog.Facts.RemovalFact? removal))
        {
            return [];
        }

        string cause = $"the removed node {removal.Name} still knows a valid cluster key";
        if (known.Mark is null)
        {
            return [FindingKinds.KeyExposed.For(cause, Remedy.ListVersions).WithAdvice("the key changes when all nodes are upgraded")];
        }

        string[] late =
        [
            .. now.Gossip.Members.Members.Where(member => member.IsActive && !peers.Holds(member.Id, own.NewestKey.Name.Id))
                .Select(member => member.Name).Order(StringComparer.Ordinal),
        ];
        string advice = known.IsExposed(own.NewestKey) ? "the key changes when the cluster has a quorum"
            : late is [] ? "not all nodes use the new key yet"
            : $"the change waits for {string.Join(", ", late)}; repair or stop the daemon there";
        Finding finding = FindingKinds.KeyExposed.For(cause, Remedy.Run("kctl cluster keys")).WithAdvice(advice).WithNodes(late);
        return [finding with { Severity = Severity.Failure }];
    }

    private bool IsLasting(NodeId? removed)
    {
        using Lock.Scope one = _noting.EnterScope();
        TimeSpan now = time.GetElapsedTime(_started);
        _exposed.Update(removed is null ? [] : [removed.Value], now);
        return removed is not null && _exposed.IsFor(removed.Value, _changeTime, now);
    }

    /// <summary>A node that has kept its own cluster works, so the refusal is a finding only without one.</summary>
    private IEnumerable<Finding> Token() => TokenRefusals.Of(held.State.Current) is { } refusal && identity.TokenCluster is not null
        ? [FindingKinds.TokenRefused.For($"node {refusal.Member} answers: {refusal.Text}", Remedy.Run("kctl cluster join --help"))]
        : [];
}
