using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// The handlers that turn a changed node, or a changed NIC of another node, into the steps for its entries. The kernel lists these
/// entries only together with all others, so they are not read. A handler gives up if an entry depends on more than its key.
/// </summary>
/// <param name="before">The state that the kernel has.</param>
internal sealed class RemoteSteps(DesiredState before, DesiredState now)
{
    private readonly List<Wanted<KernelEntry>> _old = [], _new = [];
    private (ImmutableArray<PeerIntent> Before, ImmutableArray<PeerIntent> Now, Difference<PeerIntent> Change) _peers;

    /// <summary>True if a node or a NIC has changed. That needs no step if only a name has changed.</summary>
    public bool HasChanges => _old.Count + _new.Count > 0;

    /// <summary>The tunnel addresses that belong to another router than before, or to none.</summary>
    private HashSet<IPAddress> Rerouted => field ??= before.Routers == now.Routers ? [] :
    [
        .. before.Routers.Keys.Concat(now.Routers.Keys)
            .Where(vtep => before.Routers.GetValueOrDefault(vtep) != now.Routers.GetValueOrDefault(vtep)),
    ];

    /// <summary>Adds the changes of an overlay. Returns false if they need a complete pass.</summary>
    /// <param name="local">The NICs of this node that have changed too.</param>
    public bool TryAddOverlay(OverlayIntent old, OverlayIntent overlay, IEnumerable<LocalNicIntent> local)
    {
        if (!IntentComparison.SameNetwork(old, overlay) || overlay.Floating.Any(f => f.Vtep is not null && Rerouted.Contains(f.Vtep))
            || local.Any(nic => HasRival(nic, old) || HasRival(nic, overlay)))
        {
            return false;
        }

        Difference<PeerIntent> peers = ChangedPeers(old.Peers, overlay.Peers);
        Difference<RemoteNicIntent> nics = ChangedNics(old.RemoteNics, overlay.RemoteNics);
        if (!peers.Both.Any() && !nics.Both.Any())
        {
            return true;
        }

        // The flows of a forwarded UDP port must end when its guest moves.
        bool hasPort = nics.Both.Any(nic => overlay.Published.Any(port => port.Target.Equals(nic.Address)));
        return !hasPort
            && nics.Gone.All(nic => IsAlone(nic, old)) && nics.New.All(nic => IsAlone(nic, overlay))
            && TryAdd(_old, DesiredStateBuilder.EntriesFor(before, old, peers.Gone, nics.Gone))
            && TryAdd(_new, DesiredStateBuilder.EntriesFor(now, overlay, peers.New, nics.New));
    }

    /// <summary>Adds the changed nodes of the transit network. Returns false if anything else differs.</summary>
    public bool TryAddTransit(WantedNetwork old, WantedNetwork transit)
    {
        Difference<Wanted<TunnelEntry>> macs = Difference.Between(old.TunnelEntries, transit.TunnelEntries);
        Difference<Wanted<Neighbour>> neighbours = Difference.Between(old.Neighbours, transit.Neighbours);
        return old.HasSameObjects(transit with { TunnelEntries = old.TunnelEntries, Neighbours = old.Neighbours })
            && TryAdd(_old, new WantedNetwork { TunnelEntries = macs.Gone, Neighbours = neighbours.Gone })
            && TryAdd(_new, new WantedNetwork { TunnelEntries = macs.New, Neighbours = neighbours.New });
    }

    /// <summary>Returns the steps, with the removals last. Null if an address gets another MAC, which a complete pass announces.</summary>
    public ImmutableArray<DataplaneStep>? ToSteps()
    {
        Dictionary<object, KernelEntry> present = [];
        if (!_old.TrueForAll(entry => present.TryAdd(entry.Value.Key, entry.Value)))
        {
            return null;
        }

        List<DataplaneStep> steps = [];
        foreach (Wanted<KernelEntry> entry in _new)
        {
            present.Remove(entry.Value.Key, out KernelEntry? old);
            if (old is Neighbour && old != entry.Value)
            {
                return null;
            }

            if (old != entry.Value)
            {
                steps.Add(new DataplaneStep.SetEntry(entry.Value, old, entry.Origin));
            }
        }

        IEnumerable<KernelEntry> gone = _old.Select(entry => entry.Value).Reverse().Where(entry => present.ContainsKey(entry.Key));
        return [.. steps, .. gone.Select(entry => new DataplaneStep.RemoveEntry(entry, new Origin("", null, entry.WhyGone!)))];
    }

    /// <summary>Two nodes can have the same tunnel address, and then share one flood entry.</summary>
    private Difference<PeerIntent> ChangedPeers(ImmutableArray<PeerIntent> old, ImmutableArray<PeerIntent> peers)
    {
        if (old == peers)
        {
            return new([], []);
        }

        // Most overlays have the same lists.
        if (_peers.Before != old || _peers.Now != peers)
        {
            _peers = (old, peers, new([.. Without(old, peers)], [.. Without(peers, old)]));
        }

        return _peers.Change;

        static IEnumerable<PeerIntent> Without(IEnumerable<PeerIntent> all, IEnumerable<PeerIntent> others) =>
            all.ExceptBy(others.Select(peer => peer.Vtep), peer => peer.Vtep);
    }

    private Difference<RemoteNicIntent> ChangedNics(RemoteNicTable old, RemoteNicTable nics)
    {
        (RemoteNicIntent? Old, RemoteNicIntent? New)[] changes = [.. nics.ChangesSince(old)];
        return new([.. With(changes.Select(c => c.Old), old)], [.. With(changes.Select(c => c.New), nics)]);

        // The routes to a NIC also depend on its router.
        IEnumerable<RemoteNicIntent> With(IEnumerable<RemoteNicIntent?> changed, RemoteNicTable all) =>
            changed.OfType<RemoteNicIntent>().Union(Rerouted.Count == 0 ? [] : all.Where(nic => Rerouted.Contains(nic.Vtep)));
    }

    private static bool HasRival(LocalNicIntent nic, OverlayIntent overlay) =>
        overlay.RemoteNics.CountWith(nic.Mac) > 0 || (nic.Address is not null && overlay.RemoteNics.CountWith(nic.Address) > 0);

    /// <summary>If two guests have the same MAC or address, as during a move or after a partition, their order decides.</summary>
    private static bool IsAlone(RemoteNicIntent nic, OverlayIntent overlay) =>
        overlay.RemoteNics.CountWith(nic.Mac) == 1
        && overlay.RemoteNics.CountWith(nic.Address) == 1
        && !overlay.LocalNics.Any(local => local.Mac.Equals(nic.Mac) || nic.Address.Equals(local.Address))
        && !overlay.Floating.Any(floating => floating.Address.Equals(nic.Address));

    private static bool TryAdd(List<Wanted<KernelEntry>> entries, WantedNetwork part)
    {
        entries.AddRange([.. Of(part.TunnelEntries), .. Of(part.Neighbours), .. Of(part.Routes)]);
        return part.Refusals.IsEmpty;

        static IEnumerable<Wanted<KernelEntry>> Of<T>(ImmutableArray<Wanted<T>> some)
            where T : KernelEntry => some.Select(entry => new Wanted<KernelEntry>(entry.Value, entry.Origin));
    }
}
