using System.Collections.Frozen;
using System.Collections.Immutable;
using static Kcore.Daemon.Api.Findings.Causes;

namespace Kcore.Daemon.Api.Findings;

/// <summary>What a finding can follow from. <see cref="FindingCauses"/> decides whether it does.</summary>
[Flags]
internal enum Causes
{
    None = 0,

    /// <summary>The node of the finding, or the node that it is about, has no link. Or its node has no address.</summary>
    Link = 1,

    /// <summary>Its node and the network that it is about have no link. Or that network is a LAN, and the node has no address.</summary>
    Uplink = 2,

    /// <summary>The default gateway of its node is silent.</summary>
    Gateway = 4,

    /// <summary>There is no quorum. A finding about a VM follows from this only if the VM is protected.</summary>
    Quorum = 8,

    /// <summary>The data directory of its node is full.</summary>
    FullDisk = 16,

    /// <summary>A node has an older version.</summary>
    Upgrade = 32,

    /// <summary>A drive has failed on its node, on the node that it is about, or on the node with the replica of its VM.</summary>
    Drive = 64,

    /// <summary>Its node has no direct connection with the node that it is about, or with the replica of its VM.</summary>
    Cut = 128,
}

/// <param name="Title">
/// <c>{nodes}</c> are the nodes that have the finding, and <c>{peers}</c> those that it is about, with their verb <c>{is}</c>. A title
/// without <c>{nodes}</c> gets them at its end. <c>{name}</c> is the object. Findings are shown as one unless this name differs.
/// <c>{ends}</c> are nodes and peers together.
/// </param>
internal sealed record FindingKind(string Check, string Kind, string Title, Causes Follows = None)
{
    /// <summary>Kcore has dealt with it, and people only need to know.</summary>
    public bool IsOver { get; init; }

    /// <summary>The text of such a finding begins with its node.</summary>
    public bool NamesItsNode { get; init; }

    public int Rank { get; init; }
}

/// <summary>All kinds of findings, with the worst one first. Released nodes use the same kinds.</summary>
internal static class FindingKinds
{
    /// <summary>The check of a kind that all checks have.</summary>
    private const string Any = "any";

    public static readonly ImmutableArray<FindingKind> All =
    [
        new("address", "no-carrier", "no link on {nodes}: check the cable and the switch"),
        new("address", "missing", "no address to advertise", Link),
        new("quorum", "lost", "no quorum on {nodes}", Link),
        new("address", "in-use", "another machine has the address of {nodes}"),
        new("address", "shared", "several nodes have the same address"),
        new("cluster", "not-joined", "{nodes} is in no cluster"),
        new("cluster", "conflict", "{nodes} sees another cluster with the same key"),
        new("members", "dead", "{peers} {is} dead", Link),
        new("members", "suspect", "no answer from {peers}", Link),
        new("members", "locked-out", "{nodes} sees a node with another cluster key"),
        new("drives", "failed", "a drive of {peers} has failed"),
        new("log", "disk-full", "the data directory is full", Drive),
        new("log", "stopped", "the Raft log has stopped", FullDisk | Drive),
        new("log", "diverged", "the Raft log has diverged on {peers}"),
        new("log", "disk-stalled", "the disk of the Raft log hangs", Drive),
        new("log", "recovered", "the recovery of the cluster is not finished"),
        new("links", "advertised-lost", "{peers} has lost the advertised network", Link),
        new("vms", "disk-failing", "a disk of VM {name} fails", Drive),
        new("vms", "stranded", "VM {name} waits for a failover to {nodes}", Quorum),
        new("vms", "replica-unusable", "VM {name} has no usable replica on {nodes}", Quorum),
        new("drift", "pass-failed", "the networks cannot be configured"),
        new("firewall", "blocks", "the host's firewall blocks traffic"),
        new("address", "mtu-too-small", "the MTU is too small"),
        new("networks", "conflict", "network {name} conflicts with another one"),
        new("networks", "not-connected", "network {name} is not connected to the LAN", Uplink),
        new("networks", "not-restored", "NIC {name} has not got its configuration back"),
        new("networks", "not-working", "a network does not work", Uplink),
        new("vms", "not-running", "VM {name} does not run as it should", Quorum | Drive),
        new("vms", "replica-failed", "{nodes} cannot keep the replica of VM {name}", Drive),
        new("vms", "unknown", "VM {name} has no record"),
        new("cluster-address", "cluster-address-vacant", "no node has the address of the cluster", Link | Quorum),
        new("cluster-address", "cluster-address-in-use", "{nodes} found another machine at the address of the cluster"),
        new("address", "gateway-silent", "the default gateway does not answer", Link),
        new("members", "silence", "no other node answers {nodes}", Link | Quorum),
        new("members", "not-found", "{nodes} finds no other node: it may need the setting join", Link | Quorum),
        new("members", "cut", "no direct connection between {ends}", Link),
        new("paths", "broken", "the tunnel from {nodes} to {peers} loses packets", Link | Cut),
        new("links", "advertised-dead", "the advertised network has failed", Link),
        new("links", "link-dead", "link {name} has failed"),
        new("links", "link-lossy", "link {name} loses packets"),
        new("links", "not-routed", "the routes through links cannot be set"),
        new("networks", "vlan-silent", "nothing answers in the VLAN of network {name}", Link),
        new("networks", "transit-range-taken", "another cluster uses the transit range"),
        new("firewall", "bridge-differs", "the host's firewall lacks rules for {name}"),
        new("networks", "open-to-public", "network {name} is open on a public NIC"),
        new("networks", "not-encrypted", "network {name} crosses a public network unencrypted"),
        new("fights", "changed-back", "another program keeps changing the network"),
        new("drift", "differs", "the kernel differs from the desired state"),
        new("groups", "older-node", "an older node does not apply firewall groups"),
        new("floating", "floating-taken", "two guests use the address {name}"),
        new("log", "space-low", "the disk of the Raft log is nearly full", FullDisk),
        new("catalog", "not-stored", "the catalog cannot be stored", FullDisk | Drive),
        new("keys", "not-stored", "the cluster keys cannot be stored", FullDisk | Drive),
        new("catalog", "differs", "the catalog of {nodes} differs from that of {peers}", Link | Cut | Drive),
        new("catalog", "full", "the catalog is full"),
        new("catalog", "log-full", "the Raft log is full"),
        new("clock", "wrong", "the clock of {nodes} is wrong"),
        new("clock", "differs", "the clock of {nodes} differs from that of other nodes"),
        new("drives", "degraded", "a RAID is degraded or has errors"),
        new("disk", "nearly-full", "the storage of VMs is nearly full", Drive),
        new("vms", "unprotected", "VM {name} is not protected", Link | Cut | Quorum | Drive),
        new("backups", "failed", "a backup of schedule {name} has failed"),
        new("backups", "no-node", "schedule {name} has no node for its backups", Link),
        new("backups", "unreachable", "the latest backups of schedule {name} are unreachable", Link),
        new("backups", "unshared", "the nodes of schedule {name} do not share its directory"),
        new("backups", "late", "the backups of schedule {name} are late"),
        new("backups", "copy-missing", "the offsite copy of schedule {name} is missing"),
        new("backups", "copy-warning", "the offsite copy of schedule {name} has a warning"),
        new("networks", "name-servers-silent", "no name server answers", Link | Gateway),
        new("networks", "addresses-low", "network {name} is running out of addresses"),
        new("memory", "overcommitted", "the VMs may run out of memory"),
        new("drives", "shared", "a directory of disks is shared with another node"),
        new("vms", "not-apart", "VM {name} is not kept apart"),
        new("vms", "replica-not-apart", "a failover would not keep VM {name} apart"),
        new("vms", "kept-disk", "VM {name} has a detached disk"),
        new("vms", "slowed-down", "VM {name} waits for its replica", Link | Cut | Drive),
        new("vms", "device-missing", "VM {name} lacks a device"),
        new("vms", "start-not-prepared", "the next start of VM {name} is not prepared", Drive),
        new("vms", "drained-with-vms", "VMs still run in maintenance mode") { NamesItsNode = true },
        new("alerts", "undeliverable", "alert {name} cannot be delivered", Link | Gateway),
        new("alerts", "heartbeat-fails", "the heartbeat of alert {name} fails", Link | Gateway),
        new("alerts", "no-sendmail", "mail cannot be sent"),
        new("https", "not-served", "HTTPS is not served"),
        new("https", "certificate-expires", "the HTTPS certificate expires soon"),
        new("tokens", "expired", "token {name} has expired"),
        new("tokens", "expires", "token {name} expires soon"),
        new("spoofing", "dropped-mac", "NIC {name} uses a foreign MAC"),
        new("spoofing", "dropped-address", "NIC {name} uses a foreign address"),
        new("spoofing", "dropped-address6", "NIC {name} uses a foreign IPv6 address"),
        new("spoofing", "dropped-arp", "NIC {name} claims a foreign address"),
        new("spoofing", "dropped-neighbour", "NIC {name} claims a foreign IPv6 address"),
        new("spoofing", "dropped-dhcp", "NIC {name} acts as a DHCP server"),
        new("spoofing", "dropped-router", "NIC {name} acts as an IPv6 router"),
        new("networks", "pending", "network {name} is not ready"),
        new("firewall", "reload", "a reload of the host's firewall would do harm"),
        new("firewall", "too-wide", "a rule of the host's firewall is too wide"),
        new("floating", "floating-unreserved", "a floating address of network {name} is not reserved"),
        new("floating", "floating-claims", "NIC {name} makes too many claims of floating addresses"),
        new("groups", "missing-group", "firewall group {name} does not exist"),
        new("names", "same-name", "another node has the name of {peers}"),
        new("names", "same-mac", "two NICs have the MAC {name}"),
        new("names", "same-address", "two guests have the address {name}"),
        new("names", "same-but-case", "the names of two guests differ only in case"),
        new("backups", "no-vms", "schedule {name} has no VMs"),
        new("backups", "unknown-zone", "the time zone of schedule {name} is unknown on {nodes}"),
        new("witness", "in-use", "guests keep {nodes} from becoming a witness"),
        new("upkeep", "stuck", "background work keeps failing", Link | Quorum | FullDisk | Drive),
        new("kvm", "emulated", "VMs run slowly without KVM"),
        new("versions", "older", "the nodes run different versions"),
        new("networks", "older-node", "an older node ignores a setting of a network", Upgrade),
        new("floating", "floating-not-routed", "an older node does not route floating addresses", Upgrade),
        new("events", "not-stored", "events cannot be stored", FullDisk | Drive),
        new("metrics", "not-served", "metrics are not served"),
        new("paths", "not-probed", "tunnels cannot be probed", Link),
        new("paths", "hosts-not-pinged", "other hosts cannot be pinged", Link),
        new("host", "advisory", "a setting of the host can disturb guests"),
        new("host", "vxlan-still-enabled", "VXLAN is still enabled"),
        new("images", "invalid-catalogue", "the image catalogue has an error"),
        new("processors", "unequal", "the nodes have different CPUs"),
        new("groups", "refused", "firewall groups have refused connections"),
        new(Any, "too-many", "there are further findings"),
        new("vms", "failed-over", "VMs failed over from {peers} to {nodes}") { IsOver = true },
        new("vms", "automatic-step", "{nodes} moved VMs or replicas away from a fault") { IsOver = true },
        new("host", "unclean-start", "{nodes} started after a power cut or a crash") { IsOver = true, NamesItsNode = true },
        new("vms", "crashed", "VM {name} crashed and was restarted") { IsOver = true },
        new("tasks", "interrupted", "a task was interrupted") { IsOver = true },
    ];

    private static readonly FrozenDictionary<(string, string?), FindingKind> ByName =
        All.Select((kind, rank) => kind with { Rank = rank }).ToFrozenDictionary(kind => (kind.Check, (string?)kind.Kind));

    /// <returns>Null for a finding of a newer node, or of one that has no kinds.</returns>
    public static FindingKind? Find(string check, string? kind) =>
        ByName.GetValueOrDefault((check, kind)) ?? ByName.GetValueOrDefault((Any, kind));
}
