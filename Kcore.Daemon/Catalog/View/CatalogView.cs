using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.View;

/// <summary>A network, as all nodes with the same facts see it.</summary>
/// <param name="Conflict">Why the network exists on no node: another network has its VNI or its name. Null if there is no such conflict.</param>
/// <param name="Losers">Descriptions of other claims on the same name that lost, for display.</param>
internal sealed record Network(
    string Name,
    NetworkUid Uid,
    NetworkSpec Spec,
    ClaimStamp Created,
    NodeId Creator,
    string? Conflict,
    ImmutableArray<string> Losers)
{
    /// <summary>The only node that has the network, for the types nat and bridge; null for a network of the whole cluster.</summary>
    public NodeId? Home { get; init; }

    /// <summary>True if the cluster's log assigns the addresses, and tunnels connect the nodes.</summary>
    public bool IsOverlay => Spec.Type == NetworkType.Vxlan;

    /// <summary>
    /// Why another overlay keeps the subnet of this one; null if there is no overlap. Overlaps arise if both were created while their nodes could not
    /// communicate. The guests of this network keep their bridges and tunnels. However, no host has its gateway address, and it allocates no more addresses.
    /// </summary>
    public string? Overlap { get; init; }

    /// <summary>The IPv6 prefix. Null for a network without IPv6.</summary>
    public IPNetwork? Prefix6 => Spec.Prefix6 is not { } first ? null : first.Equals(IPAddress.IPv6Any) ? Ipv6.UniquePrefix(Uid.Value) : new IPNetwork(first, Ipv6.PrefixLength);

    /// <summary>Why the network is Failed on every node; null when the catalog allows it.</summary>
    public string? Fault => Conflict ?? Overlap;
}

/// <summary>A NIC and the node that publishes it.</summary>
internal sealed record HostedNic(NodeId Node, NicFact Fact);

/// <summary>A VM and the node that hosts it.</summary>
internal sealed record HostedVm(NodeId Node, VmFact Fact);

/// <summary>
/// The combined meaning of the facts of all origins. It is a pure function of these facts. Nodes with equal facts therefore have equal views, in whatever order
/// the facts arrived.
/// </summary>
internal sealed record CatalogView
{
    public static CatalogView Empty { get; } = new();

    /// <summary>All facts by kind. <see cref="FactTables.ChangesSince"/> lists the changes since an earlier view.</summary>
    public FactTables Facts { get; init; } = FactTables.None;

    /// <summary>The facts of each origin: of every node, and of the log.</summary>
    public KeyedTable<NodeId, OriginFacts> Origins { get; init; } = KeyedTable<NodeId, OriginFacts>.Empty;

    /// <summary>The networks of the whole cluster by name, in ordinal order, including those with a conflict.</summary>
    public ImmutableSortedDictionary<string, Network> Networks { get; init; } =
        ImmutableSortedDictionary.Create<string, Network>(StringComparer.Ordinal);

    /// <summary>Networks that exist on a single node (nat and bridge), ordered by name and node, including those with a conflict.</summary>
    public ImmutableArray<Network> LocalNetworks { get; init; } = [];

    /// <summary>Returns the address that is reserved for a NIC, or null.</summary>
    public LeaseFact? ReservationOf(NetworkUid network, string nic) =>
        Origins.GetValueOrDefault(NodeId.Raft)?.Reserved.FirstOrDefault(l => l.Network == network && string.Equals(l.NicName, nic, StringComparison.Ordinal));

    /// <summary>Returns the leases of a network with the present names of their NICs. The log knows only the first name of a NIC.</summary>
    public IEnumerable<LeaseFact> LeasesOf(NetworkUid network)
    {
        var names = NicsOf(network).DistinctBy(n => n.Fact.AttachmentId).ToDictionary(n => n.Fact.AttachmentId, n => n.Fact.Name);
        return Leases.Values
            .Where(l => l.Network == network)
            .Select(l => names.TryGetValue(l.AttachmentId, out string? name) && name != l.NicName ? l with { NicName = name } : l);
    }

    /// <summary>The latest claim on every name that was ever used, including deletions.</summary>
    public ImmutableArray<ClaimFact> Verdicts { get; init; } = [];

    public FrozenDictionary<NetworkUid, Network> NetworksByUid { get; init; } = FrozenDictionary<NetworkUid, Network>.Empty;

    public KeyedTable<NodeId, NodeFact> Nodes { get; init; } = KeyedTable<NodeId, NodeFact>.Empty;

    public NicTables NicTables { get; init; } = NicTables.None;

    /// <summary>The floating addresses of all networks. The array stays the same object while none of them changes.</summary>
    public ImmutableArray<FloatingAddress> Floating { get; init; } = [];

    /// <summary>Returns the floating addresses of a network, without those that a NIC has got in the meantime.</summary>
    public IEnumerable<FloatingAddress> FloatingOf(NetworkUid network) =>
        Floating.IsEmpty ? [] : Floating.Where(f => f.Claim.Network == network && f.AssignedTo is null);

    /// <summary>The address that Kcore has assigned to a NIC, or null. A lease can arrive before the fact of the NIC has it.</summary>
    public IPAddress? AddressOf(NicFact nic) => Leases.GetValueOrDefault(nic.AttachmentId)?.Address ?? nic.Address;

    /// <summary>The NICs of all networks, ordered by network.</summary>
    public IEnumerable<HostedNic> Nics => NicTables.ByName.Values;

    /// <summary>
    /// The VMs of all nodes, ordered by name and node. Two nodes can have VMs of the same name if they were created while the nodes could not communicate.
    /// </summary>
    public ImmutableArray<HostedVm> Vms => VmList.Current;

    public VmList VmList { get; init; } = VmList.None;

    public KeyedTable<NetworkUid, PoolFact> Pools { get; init; } = KeyedTable<NetworkUid, PoolFact>.Empty;

    /// <summary>By attachment id. There may be very many, so views share the unchanged ones.</summary>
    public KeyedTable<AttachmentId, LeaseFact> Leases { get; init; } = KeyedTable<AttachmentId, LeaseFact>.Empty;

    /// <summary>Moves of NICs between nodes, ordered by their beginning.</summary>
    public ImmutableArray<MoveFact> Moves { get; init; } = [];

    /// <summary>The protected VMs, by VM id.</summary>
    public FrozenDictionary<UInt128, ProtectionFact> Protections { get; init; } = FrozenDictionary<UInt128, ProtectionFact>.Empty;

    /// <summary>
    /// Whether a node takes a NIC of a VM even while it is drained. If a VM cannot leave a drained node, its NICs must return
    /// there. If its own node fails, the copy of its disk may be on a drained one.
    /// </summary>
    public bool NeedsNic(string nic, NodeId node) =>
        Vms.Any(v => v.Node == node && GuestPattern.IsNicOf(nic, v.Fact.Name))
        || Protections.Values.Any(p => p.Copy == node && GuestPattern.IsNicOf(nic, p.Name) && p.Ending == ReplicationEnd.None);

    /// <summary>Returns the node to which the owner of a VM is moving its replica. Null if the replica stays.</summary>
    public NodeId? NextReplicaOf(ProtectionFact row) => FactOfOwner(row)?.NextReplica;

    /// <summary>Returns a protected VM as its owner publishes it. Null without a row, or if the owner does not list the VM.</summary>
    public VmFact? FactOfOwner(ProtectionFact? row) =>
        row is null ? null : Origins.Find(row.Owner)?.Vms.FirstOrDefault(v => v.Fact.Id == row.Vm)?.Fact;

    /// <summary>NICs that the target node of a move publishes already, although the source node still owns them. Each attachment occurs once.</summary>
    public FrozenDictionary<AttachmentId, HostedNic> Arriving => NicTables.Arriving;

    /// <summary>Returns null also if the target node still publishes the NIC for an earlier move, which was aborted.</summary>
    public HostedNic? ArrivingBy(MoveId move, AttachmentId attachment) =>
        Arriving.GetValueOrDefault(attachment) is { } nic && (nic.Fact.PreparedFor ?? move) == move ? nic : null;

    /// <summary>Addresses in the emergency reserves of the nodes, ordered by network.</summary>
    public ImmutableArray<ParkedFact> Parked { get; init; } = [];

    /// <summary>Tunnel addresses of the nodes inside the encrypted mesh.</summary>
    public FrozenDictionary<NodeId, IPAddress> Mesh { get; init; } = FrozenDictionary<NodeId, IPAddress>.Empty;

    public ImmutableArray<AdmissionFact> Admissions { get; init; } = [];

    /// <summary>Nodes that the cluster has removed. Their facts are ignored, except their decisions about overlays and settings.</summary>
    public FrozenDictionary<NodeId, RemovalFact> Removals { get; init; } = FrozenDictionary<NodeId, RemovalFact>.Empty;

    /// <summary>What each node has done for the backups of each VM.</summary>
    public ImmutableArray<BackupFact> Backups { get; init; } = [];

    /// <summary>Nodes that hold the log, according to their own facts.</summary>
    public ImmutableArray<NodeId> Voters { get; init; } = [];

    /// <summary>The <see cref="Cluster.FeatureLevel"/> that a node needs to receive the log, as far as this node knows.</summary>
    public int LogLevel { get; init; }

    public DissolvedFact? Dissolved { get; init; }

    /// <summary>The latest value of every cluster setting, by name. Includes settings that only newer versions know.</summary>
    public ImmutableSortedDictionary<string, SettingFact> Settings { get; init; } =
        ImmutableSortedDictionary.Create<string, SettingFact>(StringComparer.Ordinal);

    /// <summary>The groups of guests, ordered by name.</summary>
    public ImmutableArray<Group> Groups { get; init; } = [];

    /// <summary>Name of the encryption for new overlays whose request does not specify one. This version may not know it.</summary>
    public string DefaultEncryption =>
        ChosenEncryption ?? NetworkSpec.NameOf(Nodes.Values.Any(n => n.HasPublicTunnels) ? Encryption.Wireguard : Encryption.None);

    /// <summary>Null unless an operator has set <see cref="DefaultEncryption"/>.</summary>
    public string? ChosenEncryption => Settings.GetValueOrDefault(SettingFact.Encryption)?.Value;

    /// <summary>
    /// The range of the nodes' addresses for routing between hosts (<see cref="Catalog.Facts.TransitRange"/>). Null if a newer version
    /// has set a value that this one cannot read.
    /// </summary>
    public IPNetwork? TransitRange =>
        !Settings.TryGetValue(SettingFact.TransitRange, out SettingFact? set) ? Catalog.Facts.TransitRange.Default
        : Catalog.Facts.TransitRange.TryParse(set.Value, out IPNetwork? range) ? range
        : null;

    /// <summary>
    /// The highest counter of all claims and settings. A new claim uses the next number, so that it overrides everything that its writer has seen.
    /// </summary>
    public ulong ClaimCounter { get; init; }

    /// <summary>The bridge networks on all nodes, ordered by name. They have no <see cref="Network.Home"/>.</summary>
    public IEnumerable<Network> LanNetworks => Networks.Values.Where(n => n.Spec.AllNodes);

    public IEnumerable<Network> AllNetworks => Networks.Values.Concat(LocalNetworks);

    /// <summary>The network that a name refers to on a node: the node's own network of that name, otherwise the overlay.</summary>
    /// <exception cref="RefusedException">NotFound, or FailedPrecondition if only other nodes have the network.</exception>
    public Network Find(string name, NodeId seenFrom)
    {
        ImmutableArray<Network> copies = Copies(name);
        return copies.FirstOrDefault(n => n.Home is null || n.Home == seenFrom)
            ?? throw Errors.Precondition(
                $"network '{name}' is not on node {NameOf(seenFrom)}",
                LanAdvice.Concerns(copies[0]) ? KctlCommand.Of(name, copies[0].Spec, NameOf(seenFrom)) : OverlayInstead(name),
                [
                    .. copies.Select(n => $"it is of type {n.Spec.TypeName}, so it exists only on node {NameOf(n.Home!.Value)}"),
                    $"--target-node {NameOf(copies[0].Home!.Value)} uses it there",
                    LanAdvice.Concerns(copies[0]) ? LanAdvice.Hint : "a vxlan network exists on all nodes",
                ]);
    }

    /// <summary>Returns a command that creates an overlay for guests on several nodes, because a network that exists on one node cannot connect them.</summary>
    public Remedy OverlayInstead(string name)
    {
        string gateway = OtherSubnets.Gateways(24).FirstOrDefault(IsFree) ?? "10.250.0.1/24";
        return Remedy.Declare($"kctl create network {name}-all --type vxlan --gateway-ip {gateway}");
    }

    /// <summary>Returns the next command that takes a VM from a network of one node to an overlay, which may have to be created first.</summary>
    /// <param name="networks">The networks of the VM.</param>
    public Remedy OverlayFor(string name, string vm, IEnumerable<string> networks)
    {
        string[] overlays = [.. Networks.Values.Where(n => n.Spec.Type == NetworkType.Vxlan).Select(n => n.Name).Order(StringComparer.Ordinal)];
        return overlays.Any(networks.Contains) ? Remedy.Run($"kctl detach nic --vm {vm} {name}")
            : overlays is [var first, ..] ? Remedy.AttachNic(vm, first)
            : OverlayInstead(name);
    }

    /// <exception cref="RefusedException">NotFound.</exception>
    public Group FindGroup(string name) =>
        Groups.FirstOrDefault(g => g.Name == name)
            ?? throw Errors.NotFound($"firewall group '{name}' does not exist", Remedy.ListGroups);

    private bool IsFree(string gateway)
    {
        IPNetwork subnet = new NetworkSpec { Type = NetworkType.Vxlan, Gateway = IPAddress.Parse(gateway.Split('/')[0]), PrefixLength = 24, OutboundNat = true }.Subnet;
        return !AllNetworks.Any(n => HostSubnets.Overlap(n.Spec.Subnet, subnet)) && !Nodes.Values.Any(n => subnet.Contains(n.HostAddress))
            && !(TransitRange is { } transit && HostSubnets.Overlap(transit, subnet));
    }

    /// <summary>All networks with a name: the overlay, or those of single nodes. The network of the node <paramref name="first"/> comes first.</summary>
    /// <exception cref="RefusedException">NotFound, naming the network.</exception>
    public ImmutableArray<Network> Copies(string name, NodeId? first = null)
    {
        ImmutableArray<Network> copies =
        [
            .. AllNetworks.Where(n => string.Equals(n.Name, name, StringComparison.Ordinal)).OrderBy(n => n.Home is null || n.Home == first ? 0 : 1),
        ];
        return copies.IsEmpty
            ? throw Errors.NotFound($"network '{name}' does not exist", Remedy.ListNetworks)
            : copies;
    }

    private string NameOf(NodeId node) => Nodes.TryGetValue(node, out NodeFact? fact) ? fact.Name : node.Short;

    /// <summary>Returns the NICs of a network, ordered by name without regard to case, and by attachment.</summary>
    public IEnumerable<HostedNic> NicsOf(NetworkUid network) => NicTables.Of(network);

    /// <summary>Returns the NICs of a network whose names are the same in the DNS, which ignores case.</summary>
    public IEnumerable<HostedNic> Named(NetworkUid network, string name) => NicTables.ByName.Range(key => key.CompareTo(network, name));

    /// <summary>Returns what a node reports about a network. Null until it does.</summary>
    public ParticipationFact? PartOf(NetworkUid network, NodeId node) =>
        Removals.ContainsKey(node) ? null : Origins.Find(node)?.PartIn(network);

    /// <summary>True if an earlier view has the same NICs and leases on the same networks. This does not go through the NICs.</summary>
    public bool HasSameGuests(CatalogView? other) =>
        NicTables.ByName == other?.NicTables.ByName && Leases == other.Leases && NetworksByUid == other.NetworksByUid;

    /// <summary>Returns the nodes that take part in a network, ordered by id.</summary>
    public IEnumerable<(NodeId Node, ParticipationFact Fact)> ParticipantsOf(NetworkUid network) =>
        from origin in Origins.Values
        let part = origin.PartIn(network)
        where part is not null && !Removals.ContainsKey(origin.Origin)
        select (origin.Origin, part);
}
