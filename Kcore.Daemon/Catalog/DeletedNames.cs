using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>
/// Decides which entries about deleted networks and settings a node withdraws. A deletion is an entry that overrides those of other
/// nodes. So these nodes withdraw theirs first, and the deletion goes last. Each step needs the proof that all nodes have seen the one
/// before it: otherwise a node that was away could lose the deletion while it still has an overridden entry. Pure.
/// </summary>
internal sealed class DeletedNames(NodeId self)
{
    /// <summary>This many of the latest entries stay for <see cref="Life"/>, in case a node is restored from a recent copy.</summary>
    public const int Kept = 256;

    public static readonly TimeSpan Life = TimeSpan.FromDays(1);

    private readonly HoldingSince<(string Key, ClaimStamp Stamp)> _obsolete = new();
    private readonly HashSet<NodeId> _confirmed = [];
    private HashSet<(string Key, ClaimStamp Stamp)> _round = [];

    /// <summary>The nodes that must still show the same catalog as this node, each at any moment of the present round.</summary>
    public IEnumerable<NodeId> Awaited(CatalogSnapshot now) => _round.Count == 0 ? []
        : now.Members.Select(m => m.Id).Union(now.View.Admissions.Select(a => a.Node))
            .Where(node => node != self && !now.View.Removals.ContainsKey(node) && !_confirmed.Contains(node));

    public void Confirm(NodeId node) => _confirmed.Add(node);

    /// <summary>Begins a round if none is open. Ends it, and returns its writes, if no node is awaited.</summary>
    /// <param name="time">Monotonic time.</param>
    public LocalWrite[] Next(CatalogSnapshot now, TimeSpan time)
    {
        (string Key, ClaimStamp Stamp)[] obsolete = [.. Obsolete(now.View).OrderByDescending(entry => entry.Stamp)];
        _obsolete.Update(obsolete, time);
        _round.IntersectWith(obsolete);
        if (_round.Count == 0)
        {
            _round = [.. obsolete.Where((entry, place) => place >= Kept || _obsolete.IsFor(entry, Life, time))];
            _confirmed.Clear();
        }

        if (_round.Count == 0 || Awaited(now).Any())
        {
            return [];
        }

        HashSet<string> keys = [.. _round.Select(entry => entry.Key)];
        _round = [];

        // A user may create the name again before the write arrives.
        IEnumerable<CatalogEntry> entries = now.View.Origins[self].Entries.Values.Where(entry => keys.Contains(entry.Key));
        return [.. entries.Select(entry => LocalWrite.Remove(entry.Key, entry.Kind) with { Expected = entry.Value })];
    }

    /// <summary>The entry with the highest counter stays, because later stamps continue from it.</summary>
    private IEnumerable<(string Key, ClaimStamp Stamp)> Obsolete(CatalogView view) =>
        from claim in SettingsOf(view).Concat(NetworksOf(view))
        group claim by claim.Name into name
        let latest = name.MaxBy(claim => claim.Stamp)
        where latest.IsFinished
        from own in name
        where own.Stamp.Node == self && (own != latest || (name.Count() == 1 && own.Stamp.Counter < view.ClaimCounter))
        select (own.Key, own.Stamp);

    /// <summary>A setting such as <c>account/ci</c> holds an object, and is empty after its deletion.</summary>
    private static IEnumerable<Claim> SettingsOf(CatalogView view) =>
        from setting in view.Origins.Values.SelectMany(origin => origin.Others.OfType<SettingFact>())
        where setting.Name.Contains('/', StringComparison.Ordinal)
        let key = FactKeys.Setting(setting.Name)
        select new Claim(key, key, setting.Stamp, setting.Value.Length == 0);

    /// <summary>The leader deletes a pool only while it sees the deletion of its network.</summary>
    private static IEnumerable<Claim> NetworksOf(CatalogView view)
    {
        HashSet<string> pools = new(view.Pools.Values.Select(pool => pool.Name), StringComparer.OrdinalIgnoreCase);
        return view.Origins.Values.SelectMany(origin => origin.Claims).Select(claim => new Claim(
            FactKeys.Claim(claim.Name.ToUpperInvariant(), claim.Home),
            FactKeys.Claim(claim.Name, claim.Home),
            claim.Stamp,
            claim.Spec is null && !pools.Contains(claim.Name)));
    }

    /// <param name="Name">The same for all entries that override each other.</param>
    /// <param name="IsFinished">It is a deletion, and nothing is left to clean up.</param>
    private readonly record struct Claim(string Name, string Key, ClaimStamp Stamp, bool IsFinished);
}
