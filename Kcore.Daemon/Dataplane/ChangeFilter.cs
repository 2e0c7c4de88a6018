using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink.Monitor;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane;

/// <summary>The bridge or the tunnel of an overlay.</summary>
internal sealed record OverlayDevice(
    Link Link, ImmutableArray<Wanted<InterfaceAddress>> Gateways, ImmutableArray<Wanted<TunnelEntry>> Entries)
{
    /// <summary>True if an entry of the bridge belongs to this device, so that it cannot have been taken from another one.</summary>
    public bool Needs(NeighbourInfo entry) =>
        Equals(entry.Mac, Link.Mac) || (Link is Link.Vxlan && Entries.Any(e => e.Value.Mac.Equals(entry.Mac)));

    public IEnumerable<IPNetwork> Destinations => AddressRoutes.Destinations(Gateways.Select(a => a.Value));
}

/// <summary>Decides which kernel notifications can concern the objects of Kcore.</summary>
/// <param name="OwnIndexes">The interface indexes of the devices of Kcore, as of the last read.</param>
/// <param name="Names">The names that devices of Kcore have or should have.</param>
/// <param name="HasRefusals">True if a foreign object blocks a step. Then a change of any device may have removed the obstacle.</param>
internal sealed record ChangeFilter(HashSet<int> OwnIndexes, HashSet<string> Names, bool HasRefusals)
{
    /// <summary>The bridges on which Kcore has ports, including those of the host.</summary>
    public HashSet<int> Bridges { get; init; } = [];

    /// <summary>Ports that lead to a physical network. Entries that their bridge learns there do not belong to Kcore.</summary>
    public HashSet<int> Learning { get; init; } = [];

    /// <summary>Ports of other programs from which no frame has arrived yet. The first one shows the MAC of the guest.</summary>
    public HashSet<int> Silent { get; init; } = [];

    /// <summary>The destinations of the routes that the kernel creates for the addresses of Kcore.</summary>
    public HashSet<IPNetwork> Networks { get; init; } = [];

    /// <summary>The subnets of the networks of Kcore. The host may start to use one of them itself.</summary>
    public ImmutableArray<IPNetwork> Subnets { get; init; } = [];

    /// <summary>The devices of NICs that can be compared alone (<see cref="WantedNetwork.IsSeparable"/>), by interface index. Those of removed NICs stay until the next complete read.</summary>
    public ImmutableDictionary<int, string> Nics { get; init; } = ImmutableDictionary<int, string>.Empty;

    /// <summary>The bridges and tunnels of overlays that can be compared alone, by interface index.</summary>
    public ImmutableDictionary<int, OverlayDevice> Overlays { get; init; } = [];

    /// <summary>The MACs of the entries for ports that Kcore is creating, and whose indexes are therefore not known.</summary>
    private HashSet<PhysicalAddress> Expected { get; init; } = [];

    /// <summary>The devices that Kcore changed last. New ones have no index before the change.</summary>
    private HashSet<string> Changed { get; init; } = [];

    /// <summary>The addresses of the NICs that Kcore changed last, each with its MAC. Null if it is no longer in use.</summary>
    private Dictionary<IPAddress, PhysicalAddress?> ChangedNeighbours { get; init; } = [];

    /// <summary>The MACs of the NICs of other nodes that Kcore changed last, each with the address of its node. Null if it is no longer in use.</summary>
    private Dictionary<PhysicalAddress, IPAddress?> ChangedMacs { get; init; } = [];

    /// <summary>The flood entries that Kcore changed last, by interface index and node. False if it has removed the entry.</summary>
    private Dictionary<(int Link, IPAddress? Node), bool> ChangedFloods { get; init; } = [];

    public static ChangeFilter Everything { get; } = new([], [], HasRefusals: true);

    /// <summary>Returns the filter during and after a partial change.</summary>
    /// <param name="seen">What was read of its devices last.</param>
    public ChangeFilter With(PartialChange change, ObservedState seen)
    {
        Dictionary<IPAddress, PhysicalAddress?> neighbours = [];
        Dictionary<PhysicalAddress, IPAddress?> macs = [];
        Dictionary<(int, IPAddress?), bool> floods = [];
        IEnumerable<KernelEntry> gone = change.Remote.OfType<DataplaneStep.RemoveEntry>().Select(step => step.Entry);
        IEnumerable<KernelEntry> set = change.Remote.OfType<DataplaneStep.SetEntry>().Select(step => step.Entry);
        Note(gone.Concat(PartialChange.Neighbours(change.OldParts)), isUsed: false);
        Note(set.Concat(PartialChange.Neighbours(change.Parts)), isUsed: true);
        ImmutableArray<InterfaceAddress> gateways = change.NewOverlays.IsEmpty ? [] : seen.Owned.Addresses;
        return this with
        {
            Nics = Nics.SetItems(IndexesOf(change.OldParts.Concat(change.Parts).Select(p => p.Nic?.Device).OfType<string>(), seen)),
            Overlays = Overlays.SetItems(DevicesOf(change.Parts.Where(p => p.Nic is null), seen)),
            Networks = gateways.IsEmpty ? Networks : [.. Networks, .. AddressRoutes.Destinations(gateways)],
            Subnets = Subnets.AddRange(SubnetsOf(gateways)),
            Expected =
            [
                .. change.Parts.Where(p => !seen.Indexes.ContainsKey(p.Links[0].Value.Name))
                    .SelectMany(p => p.BridgeEntries.Select(e => e.Value.Mac).Concat(p.TunnelEntries.Select(e => e.Value.Mac))),
            ],
            Changed = [.. change.Devices],
            ChangedNeighbours = neighbours,
            ChangedMacs = macs,
            ChangedFloods = floods,
        };

        void Note(IEnumerable<KernelEntry> entries, bool isUsed)
        {
            foreach (KernelEntry entry in entries)
            {
                if (entry is Neighbour neighbour)
                {
                    neighbours[neighbour.Address] = isUsed ? neighbour.Mac : null;
                }
                else if (entry is TunnelEntry { IsFlood: true } flood)
                {
                    floods[(seen.Indexes.GetValueOrDefault(flood.Device), flood.Destination)] = isUsed;
                }
                else if (entry is TunnelEntry tunnel)
                {
                    macs[tunnel.Mac] = isUsed ? tunnel.Destination : null;
                }
            }
        }
    }

    /// <summary>Returns those of the devices that exist, as entries of <see cref="Nics"/>.</summary>
    public static IEnumerable<KeyValuePair<int, string>> IndexesOf(IEnumerable<string> devices, ObservedState seen) =>
        devices.Where(seen.Indexes.ContainsKey).Select(d => KeyValuePair.Create(seen.Indexes[d], d));

    /// <summary>Returns the devices of the overlays that exist, as entries of <see cref="Overlays"/>.</summary>
    public static IEnumerable<KeyValuePair<int, OverlayDevice>> DevicesOf(IEnumerable<WantedNetwork> overlays, ObservedState seen) =>
        from overlay in overlays
        from link in overlay.Links
        where seen.Indexes.ContainsKey(link.Value.Name)
        select KeyValuePair.Create(seen.Indexes[link.Value.Name], new OverlayDevice(link.Value, overlay.Addresses, overlay.TunnelEntries));

    public static IEnumerable<IPNetwork> SubnetsOf(IEnumerable<InterfaceAddress> gateways) =>
        gateways.Where(a => !a.Local.IsIPv6LinkLocal).Select(a => Desired.Subnets.Of(a.Local, a.PrefixLength));

    /// <summary>Returns a device of an overlay or of its NICs, if the change concerns this device and nothing else.</summary>
    public string? DeviceOf(KernelChange change) =>
        NicOf(change) ?? (OverlayDeviceOf(change) is { } device && Concerns(change) ? device.Link.Name : null);

    private OverlayDevice? OverlayDeviceOf(KernelChange change)
    {
        return change switch
        {
            KernelChange.Link { Info: var link } => At(link.Index, d => d.Link.Name == link.Name),
            KernelChange.BridgePort port => At(port.LinkIndex, d => d.Link.Name == port.Name),
            KernelChange.Address { Info: var address } => At(address.LinkIndex, IsBridge),
            KernelChange.Setting setting => Overlays.GetValueOrDefault(setting.LinkIndex),

            // A route to another destination, or an entry for another MAC, can have replaced that of another device.
            KernelChange.Route { Info: { LinkIndex: { } index, Table: RouteSpec.MainTable or RouteSpec.LocalTable } info } route =>
                At(index, d => IsBridge(d) && (route.Removed || d.Destinations.Contains(info.Destination))),
            KernelChange.Neighbour { Info: { Table: NeighbourTable.Fdb } entry } fdb =>
                At(entry.LinkIndex, d => fdb.Removed || entry.Master is null || d.Needs(entry)),
            KernelChange.Neighbour { Info: var entry } => At(entry.LinkIndex, IsBridge),
            _ => null,
        };

        OverlayDevice? At(int index, Func<OverlayDevice, bool> isAlone) =>
            Overlays.GetValueOrDefault(index) is { } device && isAlone(device) ? device : null;

        static bool IsBridge(OverlayDevice device) => device.Link is Link.Bridge;
    }

    private bool IsOwn(int index) => OwnIndexes.Contains(index) || Overlays.ContainsKey(index);

    /// <summary>
    /// Returns the device of a NIC if the change concerns nothing else. Such changes are frequent: the kernel reports a new device again up to a second later, and whenever its
    /// guest starts or stops.
    /// </summary>
    private string? NicOf(KernelChange change) => change switch
    {
        KernelChange.Link { Info: var link } => NicWith(link.Index, link.Name),
        KernelChange.BridgePort port => NicWith(port.LinkIndex, port.Name),
        KernelChange.Address { Info: var address } when !IsInSubnet(address) => Nics.GetValueOrDefault(address.LinkIndex),
        KernelChange.Neighbour { Info: { Table: NeighbourTable.Fdb } entry } => Nics.GetValueOrDefault(entry.LinkIndex),
        KernelChange.Setting setting => Nics.GetValueOrDefault(setting.LinkIndex),
        _ => null,
    };

    private string? NicWith(int index, string name) => Changed.Contains(name) || Nics.GetValueOrDefault(index) == name ? name : null;

    private bool IsInSubnet(AddressInfo address) => Subnets.Any(s => HostSubnets.Overlap(s, Desired.Subnets.Of(address.Address, address.PrefixLength)));

    /// <summary>Returns whether a change needs a complete pass. Ask <see cref="DeviceOf"/> first.</summary>
    public bool Concerns(KernelChange change) => !IsEcho(change) && change switch
    {
        KernelChange.Link link =>
            HasRefusals || link.Info.Group == KcoreMark.LinkGroup || IsOwn(link.Info.Index) || Names.Contains(link.Info.Name)
            || (link.Info.Master is { } bridge && IsOwn(bridge)),
        KernelChange.BridgePort port => IsOwn(port.LinkIndex) || Names.Contains(port.Name),
        KernelChange.Address { Info: var address } => IsOwn(address.LinkIndex) || IsInSubnet(address),
        KernelChange.Rule { Info: var rule } => SkipRule.Skips(rule) || SkipRule.IsOne(rule),
        KernelChange.Route { Removed: true } route when UnreachableRoute.IsOne(route.Info) => true,
        KernelChange.Route route when VlanRoute.IsTable(route.Info.Table) => true,
        // Hosts that use BGP receive thousands of route changes. If a route replaces one of Kcore's, the kernel reports it as a new route.
        KernelChange.Route route =>
            (route.Removed && route.Info.LinkIndex is { } index && IsOwn(index)) || Networks.Contains(route.Info.Destination),
        // If the entry of a NIC moves, the kernel reports only the new port, which can belong to the host.
        KernelChange.Neighbour { Info: { Table: NeighbourTable.Fdb, Master: { } master } entry }
            when (Bridges.Contains(master) || IsOwn(master)) && entry.State.HasFlag(NeighbourState.NoArp) => true,
        // Guest traffic constantly creates and removes ARP entries. Only entries that Kcore sets are permanent.
        KernelChange.Neighbour { Info: { Table: NeighbourTable.Fdb } learnt } when Learning.Contains(learnt.LinkIndex) => learnt.State.HasFlag(NeighbourState.NoArp),
        KernelChange.Neighbour { Removed: false, Info: { Table: NeighbourTable.Fdb } first } when Silent.Contains(first.LinkIndex) => true,
        KernelChange.Neighbour neighbour => IsOwn(neighbour.Info.LinkIndex)
            && (neighbour.Info.Table == NeighbourTable.Fdb
                || neighbour.Info.Protocol == KcoreMark.Protocol
                || neighbour.Info.State.HasFlag(NeighbourState.Permanent)),
        KernelChange.Setting setting => setting.LinkIndex == -1 || IsOwn(setting.LinkIndex),
        _ => false,
    };

    /// <summary>True if the notification reports what the last change of NICs has done. The kernel reports a deleted neighbour first as failed.</summary>
    private bool IsEcho(KernelChange change) => change switch
    {
        KernelChange.Neighbour { Removed: false, Info: { Master: not null, Mac: { } mac } } when Expected.Contains(mac) => true,
        KernelChange.Neighbour { Info: { Table: NeighbourTable.Fdb } entry } echo when TunnelEntry.FloodMac.Equals(entry.Mac) =>
            ChangedFloods.TryGetValue((entry.LinkIndex, entry.Destination), out bool isUsed) && isUsed != echo.Removed,
        KernelChange.Neighbour { Info: { Table: NeighbourTable.Fdb, Mac: { } mac } entry } echo => ChangedMacs.TryGetValue(mac, out IPAddress? node)
            && (echo.Removed ? node is null : node?.Equals(entry.Destination ?? node) == true && entry.State.HasFlag(NeighbourState.NoArp)),
        KernelChange.Neighbour { Info: { Table: not NeighbourTable.Fdb, Destination: { } address } entry } echo => ChangedNeighbours.TryGetValue(address, out PhysicalAddress? used)
            && Equals(used, !echo.Removed && entry.State.HasFlag(NeighbourState.Permanent) ? entry.Mac : null),
        KernelChange.Route { Removed: true, Info.Destination: { PrefixLength: 32 or 128 } guest } => ChangedNeighbours.TryGetValue(guest.BaseAddress, out PhysicalAddress? used) && used is null,
        _ => false,
    };
}
