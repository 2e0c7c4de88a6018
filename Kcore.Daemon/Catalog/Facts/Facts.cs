using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The kinds of catalog entries. The numbers are part of the wire format: never reuse one.</summary>
internal enum FactKind : ushort
{
    Node = 1,
    Participation = 2,
    Nic = 3,
    Claim = 4,
    Setting = 5,
    Vm = 6,
    Backup = 7,
    Finding = 8,
    Processor = 9,
    Step = 12,
    Drive = 14,
    Pool = 16,
    Lease = 17,
    Admission = 18,
    Dissolved = 20,
    Removal = 21,
    Mesh = 24,
    Parked = 25,
    Move = 28,
    LogLevel = 29,
    Protection = 30,
    Floating = 40,
    HostBridge = 43,
    ClusterAddress = 44,
    Links = 50,
    Image = 51,
    Advertised = 54,
    MeshEnds = 55,
    MeshTest = 56,
    Reboot = 57,
    Report = 58,

    /// <summary>The cluster keys that a node holds: <see cref="Cluster.Trust.KeyHolding"/>. The catalog ignores this kind.</summary>
    Keys = Cluster.Trust.KeyHolding.Kind,
}

/// <summary>What a node publishes about itself.</summary>
/// <param name="Vtep">Address of the node's tunnel endpoint, as currently observed. It may change at any time.</param>
/// <param name="Votes">The node holds the log and may lead. This is only a hint where to send proposals, and never determines a quorum.</param>
/// <param name="Store">
/// Id of the Raft store that the node has open and can write to, or 0 if there is none. A node without a store cannot receive the log.
/// </param>
/// <param name="Drained">The node accepts no new NICs, because it is about to leave or needs maintenance.</param>
internal sealed record NodeFact(
    string Name, IPAddress Vtep, bool VxlanDisabled, string Version, int UnderlayMtu, string UnderlayInterface, bool Votes, UInt128 Store = default, bool Drained = false,
    ulong DivergedAt = 0)
{
    /// <summary>Null until the node needs a key for the first time, and for versions without encryption.</summary>
    public WireguardEndpoint? Wireguard { get; init; }

    /// <summary>
    /// The node answers path probes that arrive through the encrypted mesh. False until it has a key, and from versions that drop such probes.
    /// </summary>
    public bool AnswersInMesh { get; init; }

    /// <summary>The <see cref="FeatureLevel"/> of the node's software; 0 for versions that publish none.</summary>
    public int Level { get; init; }

    /// <summary>
    /// The node is drained but stays in the cluster, so it votes unless another node can take its place. A drained node without this flag loses its
    /// vote in any case: it is leaving, or its version does not publish the difference.
    /// </summary>
    public bool InMaintenance { get; init; }

    /// <summary>As <see cref="LocalNode.IsWitness"/>.</summary>
    public bool IsWitness { get; init; }

    /// <summary>The IPv4 addresses of the node's other cards, at which it publishes ports as well. Empty for versions that do not.</summary>
    public AddressList CardAddresses { get; init; } = AddressList.Empty;

    /// <summary>The connections of the node to further networks between hosts.</summary>
    public ValueList<LinkEnd> Links { get; init; } = [];

    /// <summary>The address of the host while <see cref="Vtep"/> is one in the mesh. Otherwise null.</summary>
    public IPAddress? AddressBesideMesh { get; init; }

    public bool IsInMesh => AddressBesideMesh is not null;

    /// <summary>The address at which the LAN reaches the host. It is the loopback address if the host has no IPv4 address.</summary>
    public IPAddress HostAddress => AddressBesideMesh ?? Vtep;

    /// <summary>Has no public NICs for versions that do not know them.</summary>
    public Exposure Exposure { get; init; } = Exposure.None;

    /// <summary>Null for versions that do not know sites.</summary>
    public NodeSite? Site { get; init; }

    /// <summary>True if strangers may read and forge the tunnel packets of this node.</summary>
    public bool HasPublicTunnels => !VxlanDisabled && AddressScope.IsPublic(Vtep) && !Exposure.TrustsAdvertised;
}

/// <summary>How other nodes reach this node through WireGuard, at its tunnel address.</summary>
/// <param name="Port">UDP port.</param>
internal sealed record WireguardEndpoint(WireguardKey Key, ushort Port);

internal enum ObjectState
{
    Pending = 0,
    Ready = 1,
    Failed = 2,
    PendingAddress = 3,

    /// <summary>The device exists and waits until the NIC is handed over to this node.</summary>
    Prepared = 4,
}

/// <summary>The participation of a node in a network.</summary>
internal sealed record ParticipationFact(NetworkUid Network, ObjectState State, string? Reason)
{
    /// <summary>Null for a network without an uplink.</summary>
    public LanConnection? Connection { get; init; }
}

/// <summary>A NIC, published by the node that hosts it.</summary>
/// <param name="Address">Null until the lease is committed.</param>
/// <param name="LeaseIndex">Log index of the lease; without one, of the last move. If two nodes publish the same MAC, the later one wins.</param>
/// <param name="Netns">The network namespace that the NIC leads into; null for a TAP.</param>
internal sealed record NicFact(
    AttachmentId AttachmentId,
    NetworkUid Network,
    string Name,
    PhysicalAddress Mac,
    IPAddress? Address,
    ulong LeaseIndex,
    string Device,
    string? Netns,
    string? Ifname,
    ObjectState State,
    string? Reason)
{
    /// <summary>The guest may send packets with other source addresses than its own.</summary>
    public bool AllowSpoofing { get; init; }

    /// <summary>The VLANs of a trunk (<see cref="Contracts.VlanList.Text"/>).</summary>
    public string? Vlans { get; init; }

    /// <summary>
    /// The firewall groups whose rules limit the guest although it is no member, because it is a copy of one. Rules that name these
    /// groups do not admit it, and their DNS names do not lead to it. A group may no longer exist.
    /// </summary>
    public ValueList<string> InheritedGroups { get; init; } = [];

    /// <summary>The guest was configured with its IPv6 address. False for guests that have not started again since their network has IPv6.</summary>
    public bool HasIpv6 { get; init; }

    /// <summary>The node has never seen the guest use its IPv6 address.</summary>
    public bool NeverUsedIpv6 { get; init; }

    /// <summary>True if names can lead to the IPv6 address of the guest.</summary>
    public bool UsesIpv6 => HasIpv6 && !NeverUsedIpv6;

    public LearntAddresses Learnt { get; init; }

    /// <summary>The address that the guest gets at its next start. No other NIC may get it.</summary>
    public IPAddress? NextAddress { get; init; }

    /// <summary>Further names of the guest in the DNS, separated by spaces.</summary>
    public string? Aliases { get; init; }

    /// <summary>The move for which the node prepares the NIC. Null if it owns the NIC.</summary>
    public MoveId? PreparedFor { get; init; }
}

/// <summary>
/// Orders claims on the same name, like a Lamport timestamp. The counter is higher than all counters that the writer had seen. A new decision therefore
/// overrides every decision that its writer knew. Concurrent claims are ordered by node and content, identically on all nodes.
/// </summary>
internal readonly record struct ClaimStamp(ulong Counter, NodeId Node, ulong ContentHash) : IComparable<ClaimStamp>
{
    public int CompareTo(ClaimStamp other)
    {
        int order = Counter.CompareTo(other.Counter);
        order = order != 0 ? order : Node.CompareTo(other.Node);
        return order != 0 ? order : ContentHash.CompareTo(other.ContentHash);
    }
}

/// <summary>A node's claim about a network name: either its specification, or its deletion.</summary>
/// <param name="Uid">Identifies this creation. A network that is created again gets another uid.</param>
/// <param name="Created">Stamp of the creation. It decides which of two networks keeps a VNI.</param>
/// <param name="Stamp">Stamp of this claim.</param>
/// <param name="Spec">Null if the claim is a deletion.</param>
internal sealed record ClaimFact(string Name, NetworkUid Uid, ClaimStamp Created, ClaimStamp Stamp, NetworkSpec? Spec)
{
    /// <summary>
    /// The only node that has the network, for the types nat and bridge. Several nodes can each have such a network with the same name. Null for an overlay,
    /// whose name is unique in the cluster.
    /// </summary>
    public NodeId? Home { get; init; }
}

/// <summary>
/// A node's claim about a setting of the whole cluster. The value is text, so that a version that does not know the setting can still republish the claim of a
/// removed node. It also cannot mistake an unknown value for a known one.
/// </summary>
internal sealed record SettingFact(string Name, string Value, ClaimStamp Stamp)
{
    /// <summary>The longest value in bytes. Versions with a <see cref="Cluster.FeatureLevel"/> below 5 ignore a setting with more than 512.</summary>
    public const int ValueBytesMax = 3072;

    /// <summary>The encryption of a new overlay whose request does not specify one: a name of <see cref="Facts.Encryption"/>.</summary>
    public const string Encryption = "encryption";

    /// <summary>A range in the format that <see cref="Facts.TransitRange"/> reads.</summary>
    public const string TransitRange = "transit-range";

    /// <summary>The TCP port on which all nodes serve HTTPS. Empty if they do not.</summary>
    public const string Https = "https";

    /// <summary>Begins the names of <see cref="Vms.Images.ClusterImages.Deletions"/>.</summary>
    public const string ImageDeletion = "deleted-image/";

    /// <summary>Begins the names of the settings about join tokens.</summary>
    public const string Invitation = "invitation/";

    public bool IsInvitation => Name.StartsWith(Invitation, StringComparison.Ordinal);

    public bool IsImageDeletion => Name.StartsWith(ImageDeletion, StringComparison.Ordinal);
}

/// <summary>A fact that follows from the log. All nodes that apply the log publish identical copies of it.</summary>
public abstract record CommittedFact
{
    /// <summary>
    /// The log index of the latest change. It is the version of the catalog entry and not part of its value, so it is 0 in facts that were read from the
    /// catalog. Only a <see cref="ProtectionFact"/> contains it.
    /// </summary>
    public ulong ChangedIndex { get; init; }
}

/// <summary>The usage of an overlay's address pool.</summary>
/// <param name="Next">The address that the next allocation gets; null if none is left.</param>
/// <param name="Size">Number of addresses that the pool can allocate.</param>
/// <param name="Used">Number of leases.</param>
/// <param name="Free">Number of addresses that can be allocated now; at most Size − Used.</param>
/// <param name="Resting">Number of released addresses in quarantine.</param>
/// <param name="Parked">Number of addresses in the emergency reserves of nodes.</param>
public sealed record PoolFact(NetworkUid Network, string Name, uint Vni, IPAddress? Next, long Size, long Used, long Free, long Resting = 0, long Parked = 0) : CommittedFact;

/// <summary>An address in the emergency reserve of a node.</summary>
/// <param name="GrantIndex">Log index of the grant.</param>
public sealed record ParkedFact(NetworkUid Network, IPAddress Address, NodeId Node, ulong GrantIndex) : CommittedFact;

/// <summary>The lease of an address by a NIC.</summary>
/// <param name="Node">The node that hosts the NIC. None if the address is reserved for a NIC that no node has.</param>
/// <param name="NicName">For display, and for the NIC that may take a reserved address.</param>
/// <param name="Index">The log index at which the node got the lease: by the allocation, or by the latest move.</param>
/// <param name="Orphaned">No node has the NIC any more. The address stays allocated.</param>
public sealed record LeaseFact(
    AttachmentId AttachmentId, NetworkUid Network, IPAddress Address, PhysicalAddress Mac, NodeId Node, string NicName, ulong Index, bool Orphaned = false) : CommittedFact
{
    public bool IsReserved => Node.Value == 0;

    /// <summary>The id under which the next address of this NIC is reserved. For that reservation, it is the id of the NIC.</summary>
    public AttachmentId NextAddressId => new(~AttachmentId.Value);

    /// <summary>Whether this is the next address of an attached NIC, as opposed to a reservation of a user.</summary>
    public bool IsNextAddress => IsReserved && Mac.Equals(PlaceholderMac(AttachmentId));

    /// <summary>Returns the reservation of the next address of this NIC.</summary>
    public LeaseFact ReservationOf(IPAddress next, ulong index) =>
        new(NextAddressId, Network, next, PlaceholderMac(NextAddressId), Node: default, NicName, index) { ChangedIndex = index };

    /// <summary>Each lease needs a MAC of its own. This one is locally administered, and no device has it.</summary>
    private static PhysicalAddress PlaceholderMac(AttachmentId id) =>
        new([0x06, .. Enumerable.Range(0, 5).Select(i => (byte)((id.Value >> (8 * i)) & 0xFF))]);
}

/// <summary>A NIC that moves to another node, with all data that the target node needs to create the device.</summary>
/// <param name="Attachment">The NIC. It keeps this id, its MAC and its address.</param>
/// <param name="Network">The network on the target node. If each node has its own network of that name, it differs from the network on the source node.</param>
/// <param name="Name">Up to 255 bytes of UTF-8.</param>
/// <param name="Mac">Six bytes.</param>
/// <param name="Address">Null if Kcore did not assign the address.</param>
/// <param name="From">The source node.</param>
/// <param name="To">The target node.</param>
/// <param name="IsLeased">The address is a lease in the log, which is transferred together with the NIC. Only the log needs this, so the catalog does not contain it.</param>
/// <param name="AllowSpoofing">The guest may send packets with other source addresses than its own.</param>
/// <param name="Netns">Absolute path of the network namespace on the target node, up to 255 bytes; null for a TAP.</param>
/// <param name="Ifname">Name of the interface inside the namespace; null for a TAP.</param>
public sealed record MovingNic(
    AttachmentId Attachment,
    NetworkUid Network,
    string Name,
    PhysicalAddress Mac,
    IPAddress? Address,
    NodeId From,
    NodeId To,
    bool IsLeased = false,
    bool AllowSpoofing = false,
    string? Netns = null,
    string? Ifname = null)
{
    /// <summary>The VLANs of a trunk (<see cref="Contracts.VlanList.Text"/>).</summary>
    public string? Vlans { get; init; }
}

/// <summary>A move of a NIC between nodes.</summary>
/// <param name="Begun">Log index at which the move began.</param>
/// <param name="HandedOver">Log index at which the target node became the owner of the NIC; 0 before.</param>
/// <param name="SourceKnows">The source node has confirmed that it removed the NIC.</param>
/// <param name="TargetKnows">The target node has confirmed that it owns the NIC.</param>
public sealed record MoveFact(MoveId Move, MovingNic Nic, ulong Begun, ulong HandedOver = 0, bool SourceKnows = false, bool TargetKnows = false) : CommittedFact
{
    public bool IsPending => HandedOver == 0;
}

/// <summary>
/// A protected VM: a second host has a copy of its disk and starts the VM if the first host fails. The catalog includes <see cref="CommittedFact.ChangedIndex"/>,
/// because commands that change the row need it. The row stays for ever, so that a former owner always learns that it was replaced.
/// </summary>
/// <param name="Vm">The id of the VM.</param>
/// <param name="Name">The name of the VM.</param>
/// <param name="Owner">The node that runs the VM.</param>
/// <param name="Copy">The node that has the copy of the disk.</param>
/// <param name="IsComplete">The copy contains every write that the guest saw completed. False if the VM may write without the copy.</param>
/// <param name="IsClaimed">The copy host wants to take the VM over. The owner gets no new lease until it has removed the claim.</param>
public sealed record ProtectionFact(UInt128 Vm, string Name, NodeId Owner, NodeId Copy, bool IsComplete, bool IsClaimed) : CommittedFact
{
    /// <summary>Why the VM needs no copy any more. <see cref="Copy"/> then names the node that had the last one.</summary>
    public ReplicationEnd Ending { get; init; }

    /// <summary>Whether the row is the tombstone of a deleted VM.</summary>
    public bool IsDeleted => Ending is ReplicationEnd.Deleted or ReplicationEnd.DeletedKeepingDisks;
}

/// <summary>Why a VM that was protected needs no copy any more. The numbers are stored, so they must not change.</summary>
public enum ReplicationEnd
{
    None = 0,

    /// <summary>A user has ended the protection.</summary>
    Unprotected = 1,

    /// <summary>A user has deleted the VM with its disk.</summary>
    Deleted = 2,

    /// <summary>A user has deleted the VM, and the copy may be the last one of a disk that has to stay.</summary>
    DeletedKeepingDisks = 3,
}

/// <summary>A node that the cluster has admitted.</summary>
/// <param name="Store">The id of its Raft store.</param>
public sealed record AdmissionFact(NodeId Node, UInt128 Store, string Name) : CommittedFact
{
    /// <summary>New cluster keys are sealed to it. Null until the leader has recorded it.</summary>
    public Cluster.Trust.PublicNodeKey? Key { get; init; }
}

/// <summary>A node that the cluster has removed. Its id can never return. Its facts are ignored, except its decisions about overlays and settings.</summary>
/// <param name="Name">The name that the node had. Another node may use it now.</param>
public sealed record RemovalFact(NodeId Node, string Name) : CommittedFact;

/// <summary>The tunnel address of a node inside the encrypted mesh.</summary>
public sealed record MeshFact(NodeId Node, IPAddress Address) : CommittedFact;

/// <summary>The log contains commands that only nodes of at least this <see cref="FeatureLevel"/> can execute. Absent while the level is 0.</summary>
public sealed record LogLevelFact(int Level) : CommittedFact;

/// <summary>The cluster was dissolved. Its members join another cluster.</summary>
public sealed record DissolvedFact(UInt128 Target) : CommittedFact;
