using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// Compares the devices of the host that connect networks to a physical network. They belong to the host and do not carry the mark of Kcore. Only
/// devices that Kcore itself made a bridge port or set up, according to its journal, are released again.
/// </summary>
internal sealed class UplinkComparison
{
    private readonly DesiredState _desired;
    private readonly ObservedState _observed;
    private readonly Dictionary<string, UplinkPort> _seen;

    public UplinkComparison(DesiredState desired, ObservedState observed)
    {
        _desired = desired;
        _observed = observed;
        _seen = observed.Owned.Uplinks.ToDictionary(u => u.Device, StringComparer.Ordinal);
    }

    /// <summary>Returns why a device cannot be used for a network. Null if it can.</summary>
    public string? Obstacle(UplinkPort wanted)
    {
        if (_observed.Foreign.FirstOrDefault(f => f.Name == wanted.Device) is not { } device)
        {
            return _observed.Indexes.ContainsKey(wanted.Device) ? $"device {wanted.Device} is Kcore's own" : $"device {wanted.Device} is not there";
        }

        if (_seen.ContainsKey(wanted.Device))
        {
            return null;
        }

        // Refuse the device of the default route. Using it could disconnect the host, and then nobody could undo the change remotely.
        return _observed.DefaultRouteDevices.Contains(wanted.Device) ? $"{wanted.Device} is the management interface: the default route leaves by it"
            : device.Master is { } master ? $"{wanted.Device} is a port of {master} already"
            : device.Kind is "bridge" ? $"{wanted.Device} is a bridge itself"
            : null;
    }

    public IEnumerable<DataplaneStep> Wanted(LinkComparison links) =>
        from wanted in _desired.Uplinks
        where links.IsWorkedOn(wanted.Origin)
        let seen = _seen.GetValueOrDefault(wanted.Value.Device)
        where !wanted.Value.Equals(seen) || links.IsMade(wanted.Value.Bridge)
        select new DataplaneStep.Enslave(wanted.Value, _observed.Indexes[wanted.Value.Device], WasUp(wanted.Value.Device), wanted.Origin);

    /// <summary>The kernel refuses to set a VLAN device up while its card is down (net/8021q/vlan_dev.c). Nothing else sets a spare card up.</summary>
    public IEnumerable<DataplaneStep> Raised(LinkComparison links) => (
        from wanted in _desired.Links
        where wanted.Value is Link.Vlan && links.IsWorkedOn(wanted.Origin)
        from card in _observed.Foreign
        where !card.Up && card.Name == ((Link.Vlan)wanted.Value).Parent
        select new DataplaneStep.RaiseCard(card.Name, _observed.Indexes[card.Name], wanted.Origin)).DistinctBy(s => s.Name, StringComparer.Ordinal);

    public IEnumerable<DataplaneStep> Gone(IReadOnlySet<string> spared)
    {
        HashSet<string> wanted = [.. _desired.Uplinks.Select(w => w.Value.Device)];
        HashSet<string?> cards =
            [.. _desired.Links.Select(w => w.Value).Concat(_observed.Owned.Links.Where(l => spared.Contains(l.Name)))
                .OfType<Link.Vlan>().Select(v => v.Parent)];
        return _observed.RememberedUplinks
            .Where(r => !cards.Contains(r.Key) || _seen.ContainsKey(r.Key))
            .Where(r => !wanted.Contains(r.Key) && !(_seen.TryGetValue(r.Key, out UplinkPort? port) && spared.Contains(port.Bridge)))
            .OrderBy(r => r.Key, StringComparer.Ordinal)
            .Select(r =>
            {
                int? index = _observed.Indexes.TryGetValue(r.Key, out int found) ? found : null;
                bool isPort = _seen.ContainsKey(r.Key);

                // If the device is now a port of a foreign bridge, its state is left to the owner of that bridge. The host may also have started to use
                // the card of a VLAN, for example if kcored saw it first during the boot.
                bool ours = isPort || _observed.Foreign.FirstOrDefault(f => f.Name == r.Key) is { Master: null, IsUsedByHost: false };
                bool carriesVlan = cards.Contains(r.Key);
                return new DataplaneStep.ReleaseUplink(
                    r.Key, ours ? index : null, isPort, Lower: ours && !r.Value && !carriesVlan, new Origin("", null, "no network leads to it any more"))
                {
                    CarriesVlan = carriesVlan,
                };
            });
    }

    private bool WasUp(string device) => _observed.RememberedUplinks.TryGetValue(device, out bool before)
        ? before
        : _observed.Foreign.FirstOrDefault(f => f.Name == device) is { Up: true };
}
