namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind NetworkNotWorking = Declare(new("networks", "not-working", Severity.Failure)
    {
        Title = "a network does not work",
        Rank = 270,
        Follows = Causes.Uplink,
        MayEndWithCommand = true,
        Topic = FindingTopic.Networks,
        Meaning = "A network, a NIC, DHCP, DNS or the encryption does not work on the node",
        Advice = "The finding has the reason. `kctl plan` shows what is missing",
    });

    public static readonly FindingKind AddressesLow = Declare(new("networks", "addresses-low", Severity.Warning)
    {
        Title = "network {name} is running out of addresses",
        Rank = 700,
        ObjectType = "network",
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "Less than a fifth of the addresses of a `vxlan` network are left",
        Advice = "`kctl network reclaim`, if deleted guests had some",
    });

    public static readonly FindingKind NetworkPending = Declare(new("networks", "pending", Severity.Warning)
    {
        Title = "network {name} is not ready",
        Rank = 940,
        ObjectType = "network",
        Topic = FindingTopic.Networks,
        Meaning = "A network waits, for example until the host's address has moved to a bridge",
        Advice = "`kctl describe network`",
    });

    public static readonly FindingKind NetworkNotConnected = Declare(new("networks", "not-connected", Severity.Failure)
    {
        Title = "network {name} is not connected to the LAN",
        Rank = 250,
        ObjectType = "network",
        Follows = Causes.Uplink,
        Topic = FindingTopic.Networks,
        Meaning = "A `bridge` network could not be connected to the LAN",
        Advice = "The finding has the reason",
    });

    public static readonly FindingKind NicNotRestored = Declare(new("networks", "not-restored", Severity.Warning)
    {
        Title = "NIC {name} has not got its configuration back",
        Rank = 260,
        Topic = FindingTopic.Networks,
        Meaning = "A NIC has left its bridge, and the host differs from before",
        Advice = "Restart the network of the host",
    });

    public static readonly FindingKind MeshNeeded = Declare(new("networks", "mesh-needed", Severity.Failure)
    {
        Title = "a network on public addresses needs the mesh",
        Rank = 450,
        Topic = FindingTopic.Networks,
        VaryingSeverity = "warning during an upgrade and during the switch, otherwise failure",
        Meaning = "A network [needs the mesh](mesh.md#public-addresses) on public addresses. Until then it is in clear text, or not ready",
        Advice = "Remove the named cause. After a switch that was undone, run `kctl set cluster --mesh on`",
    });

    public static readonly FindingKind NotEncrypted = Declare(new("networks", "not-encrypted", Severity.Warning)
    {
        Title = "network {name} crosses a public network unencrypted",
        Rank = 460,
        ObjectType = "network",
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "You have chosen no encryption, and the nodes of the network reach each other on public addresses",
        Advice = "`kctl set network NAME --encryption wireguard`, or the mesh for a `routed` network",
    });

    public static readonly FindingKind NetworkConflict = Declare(new("networks", "conflict", Severity.Failure)
    {
        Title = "network {name} conflicts with another one",
        Rank = 240,
        ObjectType = "network",
        Topic = FindingTopic.Networks,
        Meaning = "Another network has the same name or VNI",
        Advice = "Delete the named network",
    });

    public static readonly FindingKind VlanSilent = Declare(new("networks", "vlan-silent", Severity.Failure)
    {
        Title = "nothing answers in the VLAN of network {name}",
        Rank = 420,
        ObjectType = "network",
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        VaryingSeverity = "failure if a router is set, otherwise warning",
        Meaning = "Nothing answers in the VLAN of a network",
        Advice = "Check the VLAN on the switch",
    });

    public static readonly FindingKind NameServersSilent = Declare(new("networks", "name-servers-silent", Severity.Failure)
    {
        Title = "no name server answers",
        Rank = 690,
        Follows = Causes.Link | Causes.Gateway,
        Topic = FindingTopic.Networks,
        VaryingSeverity = "failure if one has answered before, otherwise warning",
        Meaning = "No name server of the host answers, so guests resolve no outside names",
        Advice = "Check the named file and its servers",
    });

    public static readonly FindingKind TransitRangeTaken = Declare(new("networks", "transit-range-taken", Severity.Failure)
    {
        Title = "another cluster uses the transit range",
        Rank = 430,
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "The host is a VM of another cluster that uses the same transit range",
        Advice = "`kctl cluster set transit-range`",
    });

    public static readonly FindingKind LinkDead = Declare(new("links", "link-dead", Severity.Warning)
    {
        Title = "link {name} has failed",
        Rank = 390,
        ObjectType = "link",
        Topic = FindingTopic.Networks,
        Meaning = "A node does not answer on a [link](links.md), or this link has only just returned",
        Advice = "Check the named NIC, its cable, its MTU and the firewall",
    });

    public static readonly FindingKind AdvertisedDead = Declare(new("links", "advertised-dead", Severity.Warning)
    {
        Title = "the advertised network has failed",
        Rank = 380,
        Follows = Causes.Link,
        Topic = FindingTopic.Networks,
        Meaning = "A node answers only on a [link](links.md), or the advertised network has only just returned",
        Advice = "Check the named NIC, its cable, its MTU and the firewall",
    });

    public static readonly FindingKind AdvertisedLost = Declare(new("links", "advertised-lost", Severity.Failure)
    {
        Title = "{peers} has lost the advertised network",
        Rank = 170,
        ObjectType = "node",
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "A node [has lost the advertised network](links.md#a-host-that-has-lost-the-advertised-network), and only a link "
            + "connects it",
        Advice = "Check its NIC, its cable and its port of the switch. The finding ends 30 s after the repair",
    });

    public static readonly FindingKind LinkLossy = Declare(new("links", "link-lossy", Severity.Warning)
    {
        Title = "link {name} loses packets",
        Rank = 400,
        ObjectType = "link",
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "A link [loses clearly more packets](links.md#lossy-links) than the advertised network, or did so until recently",
        Advice = "Check its cables, its NICs and their error counters",
    });

    public static readonly FindingKind LinkNotRouted = Declare(new("links", "not-routed", Severity.Warning)
    {
        Title = "the routes through links cannot be set",
        Rank = 410,
        MayBeginWithName = true,
        Topic = FindingTopic.Networks,
        Meaning = "The kernel refuses a route or a socket for a link",
        Advice = "The finding has the error",
    });

    public static readonly FindingKind TunnelBroken = Declare(new("paths", "broken", Severity.Failure)
    {
        Title = "the tunnel between {ends} loses packets",
        Rank = 370,
        ObjectType = "node",
        Follows = Causes.Link | Causes.Cut,
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "The tunnel to a node loses packets, or passes only small ones",
        Advice = "Open the named UDP port, or `kctl cluster set path-mtu`",
    });

    public static readonly FindingKind MeshDown = Declare(new("paths", "mesh-down", Severity.Failure)
    {
        Title = "the mesh is down on {nodes}",
        Rank = 43,
        MayEndWithCommand = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The node cannot set up the WireGuard device through which it reaches the others",
        Advice = "The finding names the cause, such as a port that another WireGuard has",
    });

    public static readonly FindingKind MeshRangeInUse = Declare(new("paths", "mesh-range-in-use", Severity.Failure)
    {
        Title = "another program has the range of the mesh on {nodes}",
        Rank = 44,
        Topic = FindingTopic.Nodes,
        Meaning = "A device, a route or the name server of the host uses [the range of the mesh](mesh.md#the-range)",
        Advice = "Give the mesh or that program another range",
    });

    public static readonly FindingKind NoMemberReachable = Declare(new("paths", "no-member-reachable", Severity.Failure)
    {
        Title = "{nodes} reaches no member",
        Rank = 46,
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "No member answers at its WireGuard port",
        Advice = "Open the named UDP port on one host. A cluster with guests also needs `kctl set cluster --mesh on`",
    });

    public static readonly FindingKind TunnelsNotProbed = Declare(new("paths", "not-probed", Severity.Warning)
    {
        Title = "tunnels cannot be probed",
        Rank = 1140,
        Follows = Causes.Link,
        Topic = FindingTopic.Networks,
        Meaning = "The daemon cannot send tunnel probes",
        Advice = "Give it `CAP_NET_RAW` and an IPv4 address",
    });

    public static readonly FindingKind HostsNotPinged = Declare(new("paths", "hosts-not-pinged", Severity.Warning)
    {
        Title = "other hosts cannot be pinged",
        Rank = 1150,
        Follows = Causes.Link,
        Topic = FindingTopic.Networks,
        Meaning = "The daemon cannot send ICMP echo requests",
        Advice = "Give it `CAP_NET_RAW` and an IPv4 address",
    });

    public static readonly FindingKind PassFailed = Declare(new("drift", "pass-failed", Severity.Failure)
    {
        Title = "the networks cannot be configured",
        Rank = 210,
        Topic = FindingTopic.Networks,
        Meaning = "The daemon could not configure the kernel",
        Advice = "The finding has the reason",
    });

    public static readonly FindingKind KernelDiffers = Declare(new("drift", "differs", Severity.Failure)
    {
        Title = "the kernel differs from the desired state",
        Rank = 480,
        Topic = FindingTopic.Networks,
        Meaning = "The kernel differs from the desired state. Only `kctl doctor` checks this",
        Advice = "`kctl plan`",
    });

    public static readonly FindingKind ChangedBack = Declare(new("fights", "changed-back", Severity.Failure)
    {
        Title = "another program keeps changing the network",
        Rank = 470,
        MayBeginWithName = true,
        Code = "DriftFight",
        Topic = FindingTopic.Networks,
        Meaning = "Another program keeps changing a device, route or rule of Kcore",
        Advice = "Make that program leave it alone",
    });

    public static readonly FindingKind FloatingTaken = Declare(new("floating", "floating-taken", Severity.Failure)
    {
        Title = "two guests use the address {name}",
        Rank = 500,
        ObjectType = "address",
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "A guest uses a floating address that was assigned to a NIC",
        Advice = "Give one of them another address",
    });

    public static readonly FindingKind FloatingUnreserved = Declare(new("floating", "floating-unreserved", Severity.Warning)
    {
        Title = "a floating address of network {name} is not reserved",
        Rank = 970,
        ObjectType = "network",
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "A floating address may be assigned to a NIC",
        Advice = "`kctl reserve nic`, or choose another address",
    });

    public static readonly FindingKind FloatingClaims = Declare(new("floating", "floating-claims", Severity.Warning)
    {
        Title = "NIC {name} makes too many claims of floating addresses",
        Rank = 980,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Networks,
        Meaning = "A guest claims a floating address again and again, so its claims are delayed; or it claims more addresses than "
            + "Kcore routes",
        Advice = "`kctl describe network`. Correct the guest",
    });
}
