using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>
/// Computes the catalog view from all live entries. Only changed entries are decoded, and each part of the view stays the same object
/// until a fact of its kinds changes. Not thread-safe.
/// </summary>
internal sealed class CatalogViewBuilder
{
    private readonly FactIndex<NodeId, NodeFact> _nodes = new((origin, _) => origin);
    private readonly FactIndex<AttachmentId, LeaseFact> _leases = new((_, lease) => lease.AttachmentId);
    private readonly FactIndex<NetworkUid, PoolFact> _pools = new((_, pool) => pool.Network);
    private readonly FactIndex<VmKey, HostedVm> _vms = new((node, vm) => new VmKey(vm.Fact.Name, node, vm.Fact.Id));
    private readonly NicResolver _nics = new();
    private LiveEntries _entries = LiveEntries.None;
    private CatalogView _view = CatalogView.Empty;
    private NetworkNames _names = NetworkNames.Of([], FrozenDictionary<NodeId, RemovalFact>.Empty);

    public static CatalogView Build(IEnumerable<CatalogEntry> entries) => new CatalogViewBuilder().Next(LiveEntries.Of(entries));

    public CatalogView Next(LiveEntries entries)
    {
        CatalogView last = _view;
        CatalogView view = WithEntries(last, entries);
        HashSet<FactKind> changed = [.. view.Facts.KindsChangedSince(last.Facts)];
        foreach (FactKind kind in changed)
        {
            view = WithKind(view, kind);
        }

        bool hasOtherRemovals = changed.Contains(FactKind.Removal);
        if (hasOtherRemovals || changed.Contains(FactKind.Node))
        {
            view = WithNodes(view);
        }

        bool hasOtherClaims = hasOtherRemovals || changed.Contains(FactKind.Claim);
        if (hasOtherClaims)
        {
            _names = NetworkNames.Of(view.Facts[FactKind.Claim].Values.Cast<ClaimFact>(), view.Removals);
        }

        // Each lease changes the fact of its pool, but only the existence of a pool decides an overlap.
        if (hasOtherClaims || view.Pools.ChangesSince(last.Pools).Any(pool => pool.Old is null || pool.New is null))
        {
            view = WithNetworks(view);
        }

        if (hasOtherClaims || changed.Contains(FactKind.Setting))
        {
            view = view with { ClaimCounter = view.Settings.Values.Select(s => s.Stamp.Counter).Append(_names.Counter).Max() };
        }

        if (hasOtherRemovals || changed.Contains(FactKind.Vm) || changed.Contains(FactKind.Protection))
        {
            view = view with { VmList = new VmList(_vms.Of(OfPresentNodes(FactKind.Vm, view)), view.Protections) };
        }

        view = view with { NicTables = _nics.Resolve(PublishedNics(view), view.Leases, view.Moves) };
        ImmutableArray<FloatingAddress> floating = FloatingAddress.Resolve(OfPresentNodes(FactKind.Floating, view), view);
        _view = floating.SequenceEqual(last.Floating) ? view : view with { Floating = floating };
        _entries = entries;
        return _view;
    }

    private CatalogView WithEntries(CatalogView view, LiveEntries entries)
    {
        FactTables facts = view.Facts;
        KeyedTable<NodeId, OriginFacts> origins = view.Origins;
        foreach ((NodeId origin, _, KeyedTable<string, CatalogEntry>? now) in entries.Origins.ChangesSince(_entries.Origins))
        {
            FactTables before = facts;
            foreach (RowChange<string, CatalogEntry> entry in entries.From(origin).ChangesSince(_entries.From(origin)))
            {
                facts = facts.With(entry.Old, entry.New);
            }

            OriginFacts? next = now is null ? null : new OriginFacts(origin, now, facts, origins.Find(origin), facts.ChangesSince(before));
            origins = origins.With(origin, next);
        }

        return view with { Facts = facts, Origins = origins };
    }

    /// <summary>Updates the part of the view that depends only on one kind.</summary>
    private CatalogView WithKind(CatalogView view, FactKind kind)
    {
        KeyedTable<FactKey, object> facts = view.Facts[kind];
        return kind switch
        {
            FactKind.Lease => view with { Leases = _leases.Of(facts) },
            FactKind.Pool => view with { Pools = _pools.Of(facts) },
            FactKind.Removal => view with { Removals = All<RemovalFact>().ToFrozenDictionary(r => r.Node) },
            FactKind.Move => view with { Moves = [.. All<MoveFact>().OrderBy(m => m.Begun).ThenBy(m => m.Move)] },
            FactKind.Protection => view with { Protections = All<ProtectionFact>().ToFrozenDictionary(p => p.Vm) },
            FactKind.Parked => view with { Parked = [.. All<ParkedFact>()] },
            FactKind.Mesh => view with { Mesh = All<MeshFact>().ToFrozenDictionary(m => m.Node, m => m.Address) },
            FactKind.Admission => view with { Admissions = [.. All<AdmissionFact>().OrderBy(a => a.Node)] },
            FactKind.Backup => view with { Backups = [.. All<BackupFact>()] },
            FactKind.LogLevel => view with { LogLevel = All<LogLevelFact>().LastOrDefault()?.Level ?? 0 },
            FactKind.Dissolved => view with { Dissolved = All<DissolvedFact>().LastOrDefault() },
            FactKind.Setting => WithSettings(view, All<SettingFact>()),
            _ => view,
        };

        IEnumerable<T> All<T>() => facts.Values.Cast<T>();
    }

    /// <summary>
    /// The latest value counts, even if a removed node set it. Another node republishes it before the entries of the removed node
    /// are deleted (RemovalLoop).
    /// </summary>
    private static CatalogView WithSettings(CatalogView view, IEnumerable<SettingFact> facts)
    {
        ImmutableSortedDictionary<string, SettingFact> settings = facts
            .GroupBy(s => s.Name, StringComparer.Ordinal)
            .ToImmutableSortedDictionary(g => g.Key, g => g.MaxBy(s => s.Stamp)!, StringComparer.Ordinal);
        return view with { Settings = settings, Groups = Group.In(settings.Values) };
    }

    private CatalogView WithNodes(CatalogView view)
    {
        KeyedTable<NodeId, NodeFact> nodes = _nodes.Of(OfPresentNodes(FactKind.Node, view));
        ImmutableArray<NodeId> voters = [.. nodes.Where(n => n.Value.Votes).Select(n => n.Key)];
        return view with { Nodes = nodes, Voters = voters.SequenceEqual(view.Voters) ? view.Voters : voters };
    }

    private CatalogView WithNetworks(CatalogView view)
    {
        NetworkNames names = _names.Apart(network => view.Pools.ContainsKey(network.Uid));
        return view with
        {
            Networks = names.Overlays,
            LocalNetworks = names.Locals,
            Verdicts = names.Verdicts,
            NetworksByUid = names.ByUid,
        };
    }

    /// <summary>Leaves out the NICs of VMs that another node has taken over and deleted. Their names and addresses are free.</summary>
    private static KeyedTable<FactKey, object> PublishedNics(CatalogView view)
    {
        IEnumerable<FactKey> freed =
            from vm in view.VmList.Deleted
            from attachment in vm.Fact.Attachments
            select new FactKey(vm.Node, FactKeys.Nic(attachment));
        return freed.Aggregate(OfPresentNodes(FactKind.Nic, view), (nics, key) => nics.Without(key));
    }

    /// <summary>Returns the facts of a kind without those of removed nodes.</summary>
    private static KeyedTable<FactKey, object> OfPresentNodes(FactKind kind, CatalogView view)
    {
        IEnumerable<FactKey> ignored =
            from node in view.Removals.Keys
            from key in view.Origins.Find(node)?.Entries.Keys ?? []
            select new FactKey(node, key);
        return ignored.Aggregate(view.Facts[kind], (facts, key) => facts.Without(key));
    }
}
