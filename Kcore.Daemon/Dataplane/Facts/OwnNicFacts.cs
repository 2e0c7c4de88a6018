using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// The facts about the NICs of this node, and those that the catalog has. A fact is computed and compared again only after one of its sources has changed, because
/// a node can have thousands of NICs. Not thread-safe.
/// </summary>
/// <param name="time">Null to publish NICs without an address at once.</param>
internal sealed class OwnNicFacts(TimeProvider? time = null)
{
    /// <summary>A new NIC usually has its address after some milliseconds. Publishing it without the address would make all nodes process it once more.</summary>
    private static readonly TimeSpan AddressPause = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, LocalWrite> _wanted = new(StringComparer.Ordinal);
    private readonly Dictionary<string, CatalogEntry> _stated = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, CatalogEntry> _others = new(StringComparer.Ordinal);

    // The keys whose wanted and stated facts may differ.
    private readonly HashSet<string> _open = new(StringComparer.Ordinal);

    // When the NICs that have no address yet were seen first.
    private readonly Dictionary<string, long> _waiting = new(StringComparer.Ordinal);
    private KeyedTable<string, CatalogEntry> _entries = KeyedTable<string, CatalogEntry>.Empty;

    // What the wanted facts were computed from.
    private ImmutableArray<AttachmentRecord> _nics = [];
    private KeyedTable<AttachmentId, LeaseFact> _leases = KeyedTable<AttachmentId, LeaseFact>.Empty;
    private ImmutableSortedDictionary<string, NetworkHealth> _kernel = ReconcileStatus.None.Networks;
    private readonly Dictionary<string, ImmutableArray<NicHealth>> _states = new(StringComparer.Ordinal);
    private FrozenDictionary<NetworkUid, Network> _networks = FrozenDictionary<NetworkUid, Network>.Empty;
    private (ImmutableArray<MoveFact>, ImmutableDictionary<AttachmentId, LeaseRefusal>)? _shared;

    /// <summary>Whether NICs are left out because their address may arrive soon. Then <see cref="Difference"/> must be called again.</summary>
    public bool IsWaiting => _waiting.Count > 0;

    /// <summary>Returns the writes that are needed after the last call of <see cref="Note"/>.</summary>
    public IEnumerable<LocalWrite> Difference(
        AttachmentSet attachments, CatalogSnapshot catalog, ReconcileStatus kernel, ImmutableDictionary<AttachmentId, LeaseRefusal> refusals)
    {
        foreach (AttachmentId id in Affected(attachments.Wanted, catalog.View, kernel.Networks, refusals))
        {
            string key = FactKeys.Nic(id);
            _open.Add(key);
            if (attachments.Records.GetValueOrDefault(id) is { Releasing: false } nic)
            {
                LeaseRefusal? refusal = refusals.GetValueOrDefault(id);
                _wanted[key] = FactCodec.Publish(OwnFacts.Of(nic, catalog, kernel, refusal, catalog.View.Leases.GetValueOrDefault(id)));
                if (nic.State != NicState.Waiting || refusal is not null)
                {
                    _waiting.Remove(key);
                }
                else if (time is not null && !_stated.ContainsKey(key))
                {
                    _waiting.TryAdd(key, time.GetTimestamp());
                }
            }
            else
            {
                _wanted.Remove(key);
                _waiting.Remove(key);
            }
        }

        foreach (string late in _waiting.Where(w => time!.GetElapsedTime(w.Value) >= AddressPause).Select(w => w.Key).ToArray())
        {
            _waiting.Remove(late);
        }

        _open.RemoveWhere(IsStated);
        return _open.Where(key => !_waiting.ContainsKey(key)).Select(key => _wanted.GetValueOrDefault(key) ?? LocalWrite.Remove(key, (ushort)FactKind.Nic));
    }

    /// <summary>Returns the NICs whose facts may have changed since the last call.</summary>
    private HashSet<AttachmentId> Affected(
        ImmutableArray<AttachmentRecord> nics, CatalogView view, ImmutableSortedDictionary<string, NetworkHealth> kernel, ImmutableDictionary<AttachmentId, LeaseRefusal> refusals)
    {
        HashSet<AttachmentId> affected = [];
        if (_shared != (view.Moves, refusals))
        {
            // These seldom change, and all NICs may depend on them.
            _shared = (view.Moves, refusals);
            affected.UnionWith(_nics.Concat(nics).Select(n => n.Id));
        }

        if (_networks != view.NetworksByUid)
        {
            HashSet<NetworkUid> changed = [.. _networks.Keys.Union(view.NetworksByUid.Keys).Where(n => _networks.GetValueOrDefault(n) != view.NetworksByUid.GetValueOrDefault(n))];
            affected.UnionWith(nics.Where(n => changed.Contains(n.Network)).Select(n => n.Id));
            _networks = view.NetworksByUid;
        }

        Add(new ListChange<AttachmentRecord>(_nics, nics), n => n.Id);
        _nics = nics;
        affected.UnionWith(view.Leases.ChangesSince(_leases).Select(lease => lease.Key));
        _leases = view.Leases;
        foreach (string network in _kernel.Keys.Union(kernel.Keys, StringComparer.Ordinal))
        {
            NetworkHealth? before = _kernel.GetValueOrDefault(network), now = kernel.GetValueOrDefault(network);
            if (!ReferenceEquals(before, now))
            {
                ImmutableArray<NicHealth> states = [.. now?.Nics.Values ?? []];
                Add(new ListChange<NicHealth>(_states.GetValueOrDefault(network, []), states), n => AttachmentId.Parse(n.AttachmentId));
                _states[network] = states;
            }
        }

        _kernel = kernel;
        return affected;

        void Add<T>(ListChange<T> change, Func<T, AttachmentId> idOf)
            where T : class
        {
            foreach (T item in (ReadOnlySpan<T>)[.. change.Old, .. change.New])
            {
                affected.Add(idOf(item));
            }
        }
    }

    private bool IsStated(string key) => (_wanted.GetValueOrDefault(key), _stated.GetValueOrDefault(key)) switch
    {
        (null, null) => true,
        ({ } wanted, { } stated) => wanted.Value.Span.SequenceEqual(stated.Value.Span),
        _ => false,
    };

    /// <summary>Takes over the changed entries.</summary>
    /// <param name="entries">All facts that the catalog has from this node.</param>
    /// <returns>The facts about the node and its part in networks.</returns>
    public IReadOnlyCollection<CatalogEntry> Note(KeyedTable<string, CatalogEntry> entries)
    {
        foreach ((string key, _, CatalogEntry? entry) in entries.ChangesSince(_entries))
        {
            _others.Remove(key);
            if (_stated.Remove(key))
            {
                _open.Add(key);
            }

            if (entry is { Kind: (ushort)FactKind.Nic })
            {
                _stated[key] = entry;
                _open.Add(key);
            }
            else if (entry is not null && (FactKind)entry.Kind is FactKind.Node or FactKind.Participation or FactKind.Report)
            {
                _others[key] = entry;
            }
        }

        _entries = entries;
        return _others.Values;
    }
}
