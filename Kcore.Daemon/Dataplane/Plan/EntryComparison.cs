using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>Compares the entries of the devices: names, port flags, addresses, routes, rules, forwarding entries and neighbours.</summary>
internal sealed class EntryComparison
{
    private readonly DesiredState _desired;
    private readonly ObservedState _observed;
    private readonly LinkComparison _links;
    private readonly WantedNetwork[] _open;
    private HashSet<IPAddress>? _here;
    private Dictionary<string, string?>? _bridges;
    private HashSet<(string?, PhysicalAddress)>? _onBridges;

    public EntryComparison(DesiredState desired, ObservedState observed, LinkComparison links)
    {
        (_desired, _observed, _links) = (desired, observed, links);
        NetworkState seen = observed.Owned;

        // Compare only networks with a device that is not settled. Usually almost all devices are settled, and there can be very many entries.
        _open = [.. desired.Parts.Where(n => n.Links.Any(l => !observed.Settled.Contains(l.Value.Name)))];
        DeviceForwarding[] forwarding = [.. seen.Forwarding.Where(f => !observed.Settled.Contains(f.Key)).Select(f => f.Value)];

        // On ports that lead to a physical network, learned entries are expected. Local entries are the MACs of the ports themselves.
        HashSet<string> learning = [.. desired.Ports.Where(p => p.Value.Learning).Select(p => p.Value.Device)];
        Routes = CompareRoutes(observed.RoutesSettledFor);
        Neighbours = Compare(seen.Neighbours.Where(n => !observed.Settled.Contains(n.Key)).SelectMany(n => n.Value), Open(n => n.Neighbours));
        TunnelMacs = Compare(
            forwarding.SelectMany(f => f.Tunnel).Select(t => t.OnBridge && links.IsMoved(t.Device) ? t with { OnBridge = false } : t), Open(n => n.TunnelEntries));
        NicMacs = Compare(
            forwarding.SelectMany(f => f.Bridge)
                .Where(b => b.IsStatic || (b.Kind == BridgeEntryKind.Dynamic && !learning.Contains(b.Device))),
            Open(n => n.BridgeEntries));
        IEnumerable<Wanted<KernelEntry>> entries = desired.Entries.Concat(VpnRules.Wanted(desired, observed));
        Settings =
        [
            .. Compare(seen.Entries, entries), .. Compare(seen.Ports, desired.Ports),
            .. Compare(seen.Addresses, desired.Addresses), .. LostRoutes(),
        ];
    }

    /// <summary>Changes of names, port flags, addresses and rules.</summary>
    public List<DataplaneStep> Settings { get; }

    public List<DataplaneStep> TunnelMacs { get; }

    public List<DataplaneStep> NicMacs { get; }

    public List<DataplaneStep> Neighbours { get; }

    /// <summary>Changes of routes to guests of other nodes.</summary>
    public List<DataplaneStep> Routes { get; }

    public List<DataplaneStep> Gone { get; } = [];

    private IEnumerable<Wanted<T>> Open<T>(Func<WantedNetwork, ImmutableArray<Wanted<T>>> of)
        where T : KernelEntry => _open.SelectMany(n => of(n)).Where(w => !_observed.Settled.Contains(w.Value.Device));

    /// <summary>Returns the steps that set entries and those that remove harmful ones. Adds other removals to <see cref="Gone"/>.</summary>
    private List<DataplaneStep> Compare<T>(IEnumerable<T> seen, IEnumerable<Wanted<T>> wanted)
        where T : KernelEntry
    {
        Dictionary<object, T> present = [];
        foreach (T entry in seen)
        {
            if (entry.OutlivesDevice || !(_links.IsMade(entry.Device) || (entry.IsOfPort && _links.IsMoved(entry.Device))))
            {
                present.TryAdd(entry.Key, entry);
            }
        }

        List<DataplaneStep> steps = [];
        foreach (Wanted<T> entry in wanted)
        {
            present.Remove(entry.Value.Key, out T? old);
            if (!entry.Value.Equals(old) && _links.IsWorkedOn(entry.Origin) && IsPossible(entry.Value))
            {
                steps.Add(new DataplaneStep.SetEntry(entry.Value, old, entry.Origin));
            }
        }

        foreach (T entry in present.Values.Where(IsGone).OrderBy(e => e.Device, StringComparer.Ordinal).ThenBy(e => e.Text(null), StringComparer.Ordinal))
        {
            KernelEntry gone = entry is TunnelEntry { OnBridge: true } tunnel && IsOnBridge(tunnel.Device, tunnel.Mac) ? tunnel with { OnBridge = false } : entry;
            string? harm = Harm(entry);
            (harm is null ? Gone : steps).Add(new DataplaneStep.RemoveEntry(gone, new Origin("", null, harm ?? entry.WhyGone!)));
        }

        return steps;
    }

    private bool IsPossible(KernelEntry entry) => entry switch
    {
        AltName name => !_observed.Indexes.ContainsKey(name.Name),
        BridgeVlan vlan => _observed.Foreign.Any(f => f.Name == vlan.Device && f.FiltersVlans),
        RemoteRoute => !_links.OverlaysLeftAlone.Contains(TransitIntent.Name),
        _ => true,
    };

    private bool IsGone(KernelEntry entry) =>
        entry.WhyGone is not null && (entry.OutlivesDevice || !_links.IsGoing(entry.Device)) && !(entry is BridgeEntry mac && IsOnBridge(mac.Device, mac.Mac));

    /// <summary>Returns why an entry must be removed even while other deletions are held back. Null if it does no harm.</summary>
    private string? Harm(KernelEntry entry) => entry switch
    {
        InterfaceAddress when _desired.Withheld.Any(w => w.Value.Equals(entry)) => "the host itself uses this subnet",
        RemoteRoute { Destination: { PrefixLength: 32 or 128 } guest } when (_here ??= [.. _desired.Parts.SelectMany(n => n.GuestsHere)]).Contains(guest.BaseAddress) =>
            "the guest is on this node",
        _ => null,
    };

    /// <summary>True if the bridge of this port needs an entry for the MAC at any port. The message that sets it there also removes it here.</summary>
    private bool IsOnBridge(string port, PhysicalAddress mac)
    {
        if (_bridges is null || _onBridges is null)
        {
            _bridges = _observed.Owned.Links.ToDictionary(l => l.Name, l => l.Master, StringComparer.Ordinal);
            foreach (Wanted<Link> link in _open.SelectMany(n => n.Links))
            {
                _bridges[link.Value.Name] = link.Value.Master;
            }

            _onBridges =
            [
                .. Open(n => n.TunnelEntries).Where(t => t.Value.OnBridge).Select(t => (_bridges.GetValueOrDefault(t.Value.Device), t.Value.Mac)),
                .. Open(n => n.BridgeEntries).Select(b => (_bridges.GetValueOrDefault(b.Value.Device), b.Value.Mac)),
            ];
        }

        return _onBridges.Contains((_bridges.GetValueOrDefault(port), mac));
    }

    /// <param name="before">If not null, the kernel has exactly the routes of this state. Then only networks that have changed since are compared.</param>
    private List<DataplaneStep> CompareRoutes(DesiredState? before)
    {
        if (before is null)
        {
            return Compare(_observed.Owned.Routes, _desired.Routes);
        }

        HashSet<WantedNetwork> old = new(before.Networks, ReferenceEqualityComparer.Instance), now = new(_desired.Networks, ReferenceEqualityComparer.Instance);
        return Compare(
            before.Networks.Where(n => !now.Contains(n)).SelectMany(n => n.Routes).Select(r => r.Value), _desired.Networks.Where(n => !old.Contains(n)).SelectMany(n => n.Routes));
    }

    /// <summary>Restores the routes that the kernel had created together with the addresses.</summary>
    private IEnumerable<DataplaneStep> LostRoutes() =>
        from route in _observed.LostRoutes
        from address in _desired.Addresses
        where address.Value == route.Address && _links.IsWorkedOn(address.Origin) && !_links.IsMade(route.Device)
        select new DataplaneStep.SetEntry(route, null, address.Origin);
}
