namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind NodeDead = Declare(new("members", "dead", Severity.Failure)
    {
        Title = "{peers} {is} dead",
        Rank = 80,
        ObjectType = "node",
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "A node is considered dead. The finding says what has become of its VMs",
        Advice = "Start it, or see [disaster recovery](../guide/disaster-recovery.md)",
    });

    public static readonly FindingKind NodeSuspect = Declare(new("members", "suspect", Severity.Failure)
    {
        Title = "no answer from {peers}",
        Rank = 90,
        ObjectType = "node",
        Nature = FindingNature.Note,
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "A node has just stopped answering",
        Advice = "Wait. It returns, or becomes dead",
    });

    public static readonly FindingKind NodeRebooting = Declare(new("members", "rebooting", Severity.Warning)
    {
        Title = "{peers} {is} rebooting",
        Rank = 95,
        ObjectType = "node",
        Nature = FindingNature.Note,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "A node [reboots on request](events.md#planned-reboots). The findings that follow from this are notes, too",
        Advice = "Wait. If the node is not back after ten minutes, it counts as dead",
    });

    public static readonly FindingKind ConnectionCut = Declare(new("members", "cut", Severity.Failure)
    {
        Title = "no direct connection between {ends}",
        Rank = 360,
        ObjectType = "node",
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "Two nodes reach each other only [through a third one](../decisions/relays.md). Commands and the Raft log work, "
            + "but no replica or overlay between the two",
        Advice = "Check the cables, switches and firewalls between them, and TCP port 7947",
    });

    public static readonly FindingKind MembersSilent = Declare(new("members", "silence", Severity.Failure)
    {
        Title = "no other node answers {nodes}",
        Rank = 340,
        Follows = Causes.Link | Causes.Quorum,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "No other member answers this node",
        Advice = "Check its link, and UDP and TCP port 7946",
    });

    public static readonly FindingKind MembersNotFound = Declare(new("members", "not-found", Severity.Warning)
    {
        Title = "{nodes} finds no other node: it may need the setting join",
        Rank = 350,
        Follows = Causes.Link | Causes.Quorum,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The node has met no other member since its start, or has not reached the cluster of its token. The finding names "
            + "the addresses that it tries",
        Advice = "If the others run, name one in [`join`](cluster.md#how-nodes-find-each-other)",
    });

    public static readonly FindingKind LockedOut = Declare(new("members", "locked-out", Severity.Failure)
    {
        Title = "{nodes} sees a node with another cluster key",
        Rank = 100,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "A node has another cluster key",
        Advice = "Join it again with `kctl cluster token` and `kctl cluster join`",
    });

    public static readonly FindingKind AddressMissing = Declare(new("address", "missing", Severity.Failure)
    {
        Title = "no address to advertise",
        Rank = 20,
        Follows = Causes.Link,
        Topic = FindingTopic.Nodes,
        Meaning = "The node has no address to advertise",
        Advice = "Give it one, or [set](settings.md#node) `advertise`",
    });

    public static readonly FindingKind AddressShared = Declare(new("address", "shared", Severity.Failure)
    {
        Title = "several nodes have the same address",
        Rank = 50,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "Several nodes advertise the same address",
        Advice = "Set `advertise` on each",
    });

    public static readonly FindingKind AddressInUse = Declare(new("address", "in-use", Severity.Failure)
    {
        Title = "another machine has the address of {nodes}",
        Rank = 40,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "Another machine has the address of the node",
        Advice = "Change one of the two. `arping -D` shows whether that machine still answers",
    });

    public static readonly FindingKind NoCarrier = Declare(new("address", "no-carrier", Severity.Failure)
    {
        Title = "no link on {nodes}: check the cable and the switch",
        Rank = 10,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The NIC that leads to the other nodes is down or has no carrier",
        Advice = "Check the cable and the switch",
    });

    public static readonly FindingKind GatewaySilent = Declare(new("address", "gateway-silent", Severity.Failure)
    {
        Title = "the default gateway does not answer",
        Rank = 330,
        Follows = Causes.Link,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The default gateway does not answer ARP",
        Advice = "Check that router",
    });

    public static readonly FindingKind MtuTooSmall = Declare(new("address", "mtu-too-small", Severity.Failure)
    {
        Title = "the MTU is too small",
        Rank = 230,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The NIC of the node has a smaller MTU than the tunnels need",
        Advice = "Raise it, or `kctl cluster set path-mtu`",
    });

    public static readonly FindingKind SameNodeName = Declare(new("names", "same-name", Severity.Warning)
    {
        Title = "another node has the name of {peers}",
        Rank = 1000,
        ObjectType = "node",
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "Several nodes have the same name",
        Advice = "Set another `name`, or remove a node that is gone by its id",
    });

    public static readonly FindingKind OlderVersion = Declare(new("versions", "older", Severity.Warning)
    {
        Title = "the nodes run different versions",
        Rank = 1090,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The nodes run different versions",
        Advice = "[Upgrade](../guide/upgrade.md) the named node",
    });

    public static readonly FindingKind ClockWrong = Declare(new("clock", "wrong", Severity.Warning)
    {
        Title = "the clock of {nodes} is wrong",
        Rank = 570,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The [clock](cluster.md#clocks) of the node differs from most others by more than five minutes, or was set back",
        Advice = "`timedatectl set-ntp true` on that node",
    });

    public static readonly FindingKind ClockDiffers = Declare(new("clock", "differs", Severity.Warning)
    {
        Title = "the clock of {nodes} differs from that of other nodes",
        Rank = 580,
        ObjectType = "node",
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The clocks of two nodes differ, and no majority decides",
        Advice = "`timedatectl set-ntp true` on each node without a time server",
    });

    public static readonly FindingKind UncleanStart = Declare(new("host", "unclean-start", Severity.Warning)
    {
        Title = "{nodes} started after a power cut or a crash",
        Rank = 1240,
        ObjectType = "node",
        Nature = FindingNature.Event,
        IsOver = true,
        NamesItsNode = true,
        ListsAllGuests = true,
        Topic = FindingTopic.Nodes,
        Meaning = "The host has started after a power cut or a crash",
        Advice = "Check its VMs",
    });

    public static readonly FindingKind HostAdvisory = Declare(new("host", "advisory", Severity.Warning)
    {
        Title = "a setting of the host can disturb guests",
        Rank = 1160,
        MayBeginWithName = true,
        Topic = FindingTopic.Nodes,
        Meaning = "A setting of the host can disturb guests, such as spanning tree on a bridge of Kcore",
        Advice = "Change the named setting",
    });

    public static readonly FindingKind VxlanStillEnabled = Declare(new("host", "vxlan-still-enabled", Severity.Warning)
    {
        Title = "VXLAN is still enabled",
        Rank = 1170,
        Topic = FindingTopic.Nodes,
        Meaning = "VXLAN is disabled in the settings, but still active",
        Advice = "Detach the NICs of `vxlan` networks, and restart the daemon",
    });
}
