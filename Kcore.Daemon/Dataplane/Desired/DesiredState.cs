using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Runtime.CompilerServices;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Why an object is wanted.</summary>
/// <param name="Overlay">The network that needs the object. Empty if all need it.</param>
/// <param name="Nic">The local NIC that needs the object. Null if the whole network does.</param>
/// <param name="Reason">The reason as text, for display.</param>
internal sealed record Origin(string Overlay, string? Nic, string Reason);

internal readonly record struct Wanted<T>(T Value, Origin Origin)
    where T : class;

/// <summary>The nftables set elements that a network needs.</summary>
internal sealed record NftContribution(string Overlay, ImmutableArray<(string Set, string Element)> Elements)
{
    /// <summary>True for a nat network with a VLAN.</summary>
    public bool HasVlan { get; init; }
}

/// <summary>Something that cannot be done, and the consequences.</summary>
/// <param name="Overlay">The affected network.</param>
/// <param name="Nic">The affected NIC. Null if the refusal concerns the whole network.</param>
/// <param name="Blocks">True if the whole network (or NIC) is left unchanged. False if only this one object is left out.</param>
/// <param name="Object">The kind of object: link, fdb, nic and others.</param>
internal sealed record Refusal(string Overlay, string? Nic, bool Blocks, string Object, string Device, string Reason)
{
    /// <summary>The value of <see cref="Object"/> if guests cannot reach the outside.</summary>
    public const string Route = "route";

    /// <summary>The value of <see cref="Object"/> if guests have no IPv6 addresses.</summary>
    public const string Ipv6 = "ipv6";

    /// <summary>The value of <see cref="Object"/> if the tagged frames of a guest do not pass.</summary>
    public const string Trunk = "trunk";

    /// <summary>True if the network is ready but a published port, the way to the outside, IPv6 or a trunk does not work.</summary>
    public bool IsShortfall => this is { Nic: null, Blocks: false, Object: PublishedPort.Object or Route or Ipv6 or Trunk };

    /// <summary>True if the guest has ended and its namespace no longer exists. This is not a fault of the node.</summary>
    public bool IsGuestGone { get; init; }

    /// <summary>True if the network only waits for the cluster's log, which is part of a normal start.</summary>
    public bool IsPending { get; init; }
}

/// <summary>
/// The objects of an overlay without its NICs on this node. Those for other nodes and their NICs can be thousands. They are computed
/// when a complete pass first needs them, because the handlers of <see cref="Plan.RemoteSteps"/> do without them.
/// </summary>
/// <param name="own">The objects that depend neither on other nodes nor on their NICs.</param>
internal sealed class OverlayParts(WantedNetwork own, Func<WantedNetwork> whole)
{
    public WantedNetwork Own => own;

    /// <summary>Has all forwarding entries, neighbours, routes and refusals, including those of <see cref="Own"/>.</summary>
    public WantedNetwork Whole => field ??= whole();
}

/// <summary>The kernel objects that one network needs, each with its reason.</summary>
internal sealed record WantedNetwork
{
    /// <summary>
    /// The overlay from which this object was built. If the overlay and the node have not changed, the object is used again. Null if the object also depends on
    /// other networks.
    /// </summary>
    public OverlayIntent? Of { get; init; }

    /// <summary>
    /// The NICs of an overlay on this node, each with the objects that it alone needs. While a NIC does not change, its part stays the same object.
    /// </summary>
    public ImmutableArray<WantedNetwork> Nics { get; init; } = [];

    /// <summary>The NIC that needs this part. Null for a whole network.</summary>
    public LocalNicIntent? Nic { get; init; }

    /// <summary>Returns the place of a device in <see cref="Nics"/>, which are in the order of their devices. As for a binary search, a missing one has a negative result.</summary>
    public int PlaceOf(string device) => Nics.AsSpan().BinarySearch(new WithDevice(device));

    /// <summary>Whether this NIC can be compared with the kernel alone. A refused NIC has no device.</summary>
    public bool IsSeparable => !Links.IsEmpty;

    public ImmutableArray<Wanted<Link>> Links { get; init; } = [];

    /// <inheritdoc cref="NetworkState.Entries"/>
    public ImmutableArray<Wanted<KernelEntry>> Entries { get; init; } = [];

    public ImmutableArray<Wanted<PortFlags>> Ports { get; init; } = [];

    public ImmutableArray<Wanted<InterfaceAddress>> Addresses { get; init; } = [];

    /// <inheritdoc cref="Catalog.View.Network.Overlap"/>
    public string? Overlap { get; init; }

    /// <summary>Addresses that must be removed while the host itself uses their subnet (<see cref="Plan.HostConflicts"/>).</summary>
    public ImmutableArray<Wanted<InterfaceAddress>> Withheld { get; init; } = [];

    public ImmutableArray<Wanted<UplinkPort>> Uplinks { get; init; } = [];

    /// <summary>Null except for an overlay. It supplies the four lists that depend on other nodes and their NICs.</summary>
    public OverlayParts? Overlay { get; init; }

    public ImmutableArray<Wanted<TunnelEntry>> TunnelEntries { get => field.IsDefault ? Overlay?.Whole.TunnelEntries ?? [] : field; init; }

    public ImmutableArray<Wanted<BridgeEntry>> BridgeEntries { get; init; } = [];

    public ImmutableArray<Wanted<Neighbour>> Neighbours { get => field.IsDefault ? Overlay?.Whole.Neighbours ?? [] : field; init; }

    public ImmutableArray<Wanted<GuestInterface>> Guests { get; init; } = [];

    public ImmutableArray<Wanted<Sysctl>> Sysctls { get; init; } = [];

    /// <summary>Routes to guests of other nodes.</summary>
    public ImmutableArray<Wanted<RemoteRoute>> Routes { get => field.IsDefault ? Overlay?.Whole.Routes ?? [] : field; init; }

    /// <summary>The addresses of guests on this node. No route may divert packets from them.</summary>
    public ImmutableArray<IPAddress> GuestsHere { get; init; } = [];

    public NftContribution? Nft { get; init; }

    /// <summary>Ports of the host that are forwarded to guests. They match the elements in <see cref="Nft"/>.</summary>
    public ImmutableArray<PublishedPort> Published { get; init; } = [];

    /// <summary>Refusals that follow from the intent alone.</summary>
    public ImmutableArray<Refusal> Refusals { get => field.IsDefault ? Overlay?.Whole.Refusals ?? [] : field; init; }

    /// <summary>Devices of refused networks and NICs. They stay unchanged until the intent is valid again.</summary>
    public ImmutableArray<string> SparedDevices { get; init; } = [];

    /// <summary>Compares the objects by value. The equality of records compares immutable arrays by reference.</summary>
    public bool HasSameObjects(WantedNetwork other) =>
        Links.SequenceEqual(other.Links)
        && Entries.SequenceEqual(other.Entries)
        && Ports.SequenceEqual(other.Ports)
        && Addresses.SequenceEqual(other.Addresses)
        && Withheld.SequenceEqual(other.Withheld)
        && Overlap == other.Overlap
        && Uplinks.SequenceEqual(other.Uplinks)
        && TunnelEntries.SequenceEqual(other.TunnelEntries)
        && BridgeEntries.SequenceEqual(other.BridgeEntries)
        && Neighbours.SequenceEqual(other.Neighbours)
        && Guests.SequenceEqual(other.Guests)
        && Sysctls.SequenceEqual(other.Sysctls)
        && Routes.SequenceEqual(other.Routes)
        && GuestsHere.SequenceEqual(other.GuestsHere)
        && Published.SequenceEqual(other.Published)
        && Refusals.SequenceEqual(other.Refusals)
        && SparedDevices.SequenceEqual(other.SparedDevices)
        && (Nft is null || other.Nft is null ? Nft == other.Nft : Nft.Overlay == other.Nft.Overlay && Nft.Elements.SequenceEqual(other.Nft.Elements));

    private readonly record struct WithDevice(string Device) : IComparable<WantedNetwork>
    {
        public int CompareTo(WantedNetwork? other) => string.CompareOrdinal(Device, other?.Nic?.Device);
    }
}

/// <summary>The wanted state of this node's kernel, by network. The order depends only on the names, not on the order in the intent.</summary>
internal sealed class DesiredState
{
    private static readonly FrozenDictionary<string, NftSkeleton.SetDefinition> _sets =
        NftSkeleton.Sets.ToFrozenDictionary(s => s.Key, StringComparer.Ordinal);

    private StrongBox<NftTables?>? _nft;

    /// <summary>The intent from which the state was built.</summary>
    public DataplaneIntent? Of { get; init; }

    public ImmutableArray<WantedNetwork> Networks { get; init; } = [];

    /// <summary>The networks, each after its NICs.</summary>
    public ImmutableArray<WantedNetwork> Parts => field.IsDefault ? field = [.. Networks.SelectMany(n => n.Nics.Append(n))] : field;

    /// <summary>The number of <see cref="KeysOf"/>.</summary>
    public const int KeysPerNic = 3;

    /// <summary>
    /// What no other NIC of this node may have, for the NICs of all overlays. If there are fewer than <see cref="KeysPerNic"/> for each, two NICs contradict each other.
    /// </summary>
    public ImmutableHashSet<(string? Network, object? Value)> Taken
    {
        get => field ??= [.. Networks.SelectMany(n => n.Nics.SelectMany(nic => KeysOf(n.Of?.Name, nic.Nic!)))];
        init;
    }

    /// <summary>Returns the device, which is unique on the node, and the MAC and the address, which are unique in the network.</summary>
    public static IEnumerable<(string? Network, object? Value)> KeysOf(string? network, LocalNicIntent nic) => [(null, nic.Device), (network, nic.Mac), (network, nic.Address)];

    /// <summary>The properties of the node for which the networks were built.</summary>
    public (NodeIntent Self, IPAddress? Mesh, TransitIntent? Transit) Node { get; init; }

    /// <summary>The nodes that route, by each of their tunnel addresses.</summary>
    public IReadOnlyDictionary<IPAddress, TransitPeer> Routers { get; init; } = FrozenDictionary<IPAddress, TransitPeer>.Empty;

    /// <summary>Compares with <see cref="Node"/>, apart from the other nodes that route.</summary>
    public bool IsForSameNode((NodeIntent Self, IPAddress? Mesh, TransitIntent? Transit) other) =>
        (Node.Self, Node.Mesh, WithoutPeers(Node.Transit)).Equals((other.Self, other.Mesh, WithoutPeers(other.Transit)));

    /// <summary>True if <see cref="NftShared"/> is used.</summary>
    public bool HasTunnels => Networks.Any(n => n.Nft?.Elements.Any(e => e.Set == NftSkeleton.Tunnels) == true);

    public ImmutableArray<Wanted<Link>> Links => All(n => n.Links, ref field);

    public ImmutableArray<Wanted<KernelEntry>> Entries => All(n => n.Entries, ref field);

    public ImmutableArray<Wanted<PortFlags>> Ports => All(n => n.Ports, ref field);

    public ImmutableArray<Wanted<InterfaceAddress>> Addresses => All(n => n.Addresses, ref field);

    /// <inheritdoc cref="WantedNetwork.Withheld"/>
    public ImmutableArray<Wanted<InterfaceAddress>> Withheld => All(n => n.Withheld, ref field);

    public ImmutableArray<Wanted<UplinkPort>> Uplinks => All(n => n.Uplinks, ref field);

    public ImmutableArray<Wanted<GuestInterface>> Guests => All(n => n.Guests, ref field);

    public ImmutableArray<Wanted<Sysctl>> Sysctls => All(n => n.Sysctls, ref field);

    /// <summary>The <see cref="Sysctls"/> without their reasons, each of them once.</summary>
    public ImmutableArray<Sysctl> Settings =>
        field.IsDefault ? field = [.. Sysctls.Select(s => s.Value).DistinctBy(s => s.Path, StringComparer.Ordinal)] : field;

    public ImmutableArray<Refusal> Refusals => All(n => n.Refusals, ref field);

    /// <summary>
    /// Not cached, because there can be very many. After a partition, two nodes may have a guest with the same address. The first route is used then.
    /// </summary>
    public IEnumerable<Wanted<RemoteRoute>> Routes => Networks.SelectMany(n => n.Routes).DistinctBy(r => (r.Value.Destination, r.Value.Table));

    /// <inheritdoc cref="WantedNetwork.SparedDevices"/>
    public IReadOnlySet<string> SparedDevices => field ??= Parts.SelectMany(n => n.SparedDevices).ToFrozenSet(StringComparer.Ordinal);

    /// <summary>Elements that all overlays need. They are used only if at least one network has a tunnel.</summary>
    public ImmutableArray<(string Set, string Element)> NftShared { get; init; } = [];

    /// <summary>Elements that describe this host and the other nodes. They are used if any network has rules.</summary>
    public ImmutableArray<(string Set, string Element)> NftHost { get; init; } = [];

    /// <inheritdoc cref="GroupIntent.Shared"/>
    public ImmutableArray<(string Set, string Element)> NftGroups { get; init; } = [];

    /// <summary>See <see cref="NodeIntent.DeletionsHeldBack"/>.</summary>
    public string? DeletionsHeldBack { get; init; }

    private Dictionary<string, WantedNetwork> ByDevice => field ??= Parts.SelectMany(p => p.Links, (part, link) => (link.Value.Name, Part: part))
        .DistinctBy(p => p.Name, StringComparer.Ordinal).ToDictionary(p => p.Name, p => p.Part, StringComparer.Ordinal);

    /// <summary>Returns the network or the NIC that needs the device. Null if none does.</summary>
    public WantedNetwork? NetworkOf(string device) => ByDevice.GetValueOrDefault(device);

    /// <summary>Returns the NIC of an overlay that has this device, or null. Unlike <see cref="NetworkOf"/>, this does not go through all NICs.</summary>
    public WantedNetwork? NicOf(string device) => Networks.Select(n => n.PlaceOf(device) is >= 0 and var at ? n.Nics[at] : null).FirstOrDefault(nic => nic is not null);

    /// <summary>
    /// Returns the nftables tables without the networks that are left alone. Null if no network remains. The ports of such a network stay, so the rules of their
    /// groups stay as well.
    /// </summary>
    public NftTables? NftWithout(IReadOnlySet<string> leftAlone) =>
        leftAlone.Count == 0 ? (_nft ??= new StrongBox<NftTables?>(MakeNft(leftAlone))).Value : MakeNft(leftAlone);

    /// <summary>Returns the content of some sets of networks, nodes or groups. No NIC of an overlay may have elements in them.</summary>
    public Dictionary<string, ImmutableSortedSet<string>> NftSets(IReadOnlyCollection<string> sets) =>
        sets.Count == 0 ? [] : SetsOf(Networks.Select(n => n.Nft), HasTunnels, sets);

    public static NftSkeleton.SetDefinition SetNamed(string key) => _sets[key];

    private static TransitIntent? WithoutPeers(TransitIntent? transit) => transit is null ? null : transit with { Peers = [] };

    private NftTables? MakeNft(IReadOnlySet<string> leftAlone)
    {
        NftContribution[] active = [.. Parts.Select(n => n.Nft).OfType<NftContribution>().Select(c => leftAlone.Contains(c.Overlay) ? GroupFilter.RulesOf(c) : c).OfType<NftContribution>()];
        if (active.Length == 0)
        {
            return null;
        }

        return NftSkeleton.With(SetsOf(active, active.Any(c => c.Elements.Any(e => e.Set == NftSkeleton.Tunnels)), _sets.Keys));
    }

    private Dictionary<string, ImmutableSortedSet<string>> SetsOf(
        IEnumerable<NftContribution?> active, bool hasTunnels, IEnumerable<string> sets)
    {
        Dictionary<string, List<string>> found = sets.ToDictionary(set => set, _ => new List<string>(), StringComparer.Ordinal);
        ImmutableArray<(string, string)>[] ofNode = [hasTunnels ? NftShared : [], NftHost, NftGroups, [.. CardFilter.Elements(Node.Self)]];
        foreach (ImmutableArray<(string, string)> elements in active.Select(c => c?.Elements ?? []).Concat(ofNode))
        {
            foreach ((string set, string element) in elements)
            {
                found.GetValueOrDefault(set)?.Add(element);
            }
        }

        return found.ToDictionary(set => set.Key, set => Subnets.Collapse(set.Value, _sets[set.Key]), StringComparer.Ordinal);
    }

    private ImmutableArray<T> All<T>(Func<WantedNetwork, ImmutableArray<T>> of, ref ImmutableArray<T> known)
    {
        if (known.IsDefault)
        {
            ImmutableArray<T>.Builder all = ImmutableArray.CreateBuilder<T>(Parts.Sum(p => of(p).Length));
            foreach (WantedNetwork part in Parts)
            {
                all.AddRange(of(part));
            }

            known = all.MoveToImmutable();
        }

        return known;
    }
}
