namespace Kcore.Daemon.Findings;

internal static partial class FindingKinds
{
    public static readonly FindingKind FirewallBlocks = Declare(new("firewall", "blocks", Severity.Failure)
    {
        Title = "the host's firewall blocks traffic",
        Rank = 220,
        Code = "HostFirewallBlocks",
        Topic = FindingTopic.Firewall,
        Meaning = "A rule of the host's firewall drops traffic that Kcore needs",
        Advice = "Run the commands that `kctl doctor` lists, or [set](settings.md#node) `firewall: manage`",
    });

    public static readonly FindingKind BridgeRulesDiffer = Declare(new("firewall", "bridge-differs", Severity.Failure)
    {
        Title = "the host's firewall lacks rules for {name}",
        Rank = 440,
        Topic = FindingTopic.Firewall,
        Meaning = "The host's firewall treats the bridge with its address differently from the NIC",
        Advice = "[Complete the named rules](lan.md#the-firewall-of-the-host)",
    });

    public static readonly FindingKind FirewallRuleTooWide = Declare(new("firewall", "too-wide", Severity.Warning)
    {
        Title = "a rule of the host's firewall is too wide",
        Rank = 960,
        Topic = FindingTopic.Firewall,
        Meaning = "A rule for `kb+` beside Docker also matches a bridge to the LAN",
        Advice = "Run the commands of `kctl doctor`, which add exact rules and remove this one",
    });

    public static readonly FindingKind FirewallReload = Declare(new("firewall", "reload", Severity.Warning)
    {
        Title = "a reload of the host's firewall would do harm",
        Rank = 950,
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        Meaning = "A file of nftables has a copy of Kcore's rules, or removes them",
        Advice = "Change the named line",
    });

    public static readonly FindingKind ConnectionRefused = Declare(new("groups", "refused", Severity.Warning)
    {
        Title = "firewall groups have refused connections",
        Rank = 1200,
        Nature = FindingNature.Note,
        Topic = FindingTopic.Firewall,
        Meaning = "A firewall group has refused connections",
        Advice = "If they should pass, `kctl describe group` shows the rule to add",
    });

    public static readonly FindingKind MissingGroup = Declare(new("groups", "missing-group", Severity.Warning)
    {
        Title = "firewall group {name} does not exist",
        Rank = 990,
        ObjectType = "group",
        Topic = FindingTopic.Firewall,
        Meaning = "A rule has a name that no firewall group and no guest has",
        Advice = "Create the group or the guest, or remove the rule",
    });

    public static readonly FindingKind HostPrivilege = Declare(new("groups", "host-privilege", Severity.Warning)
    {
        Title = "a guest was kept from a service that trusts its host",
        Rank = 1202,
        Nature = FindingNature.Note,
        Topic = FindingTopic.Firewall,
        Meaning = "A guest behind NAT has tried to reach an NFS server, the metadata of a cloud, or a container of Docker",
        Advice = "If the guest may have the rights of its host there, add the suggested outgoing rule",
    });

    public static readonly FindingKind HostPort = Declare(new("groups", "host-port", Severity.Warning)
    {
        Title = "a guest was refused at a port of a host",
        Rank = 1204,
        Nature = FindingNature.Note,
        Topic = FindingTopic.Firewall,
        Meaning = "A guest has tried to reach a port of a host that has a firewall, or the guest is in an isolated network",
        Advice = "If it should reach that port, add the suggested outgoing rule",
    });

    public static readonly FindingKind ClosedToSender = Declare(new("networks", "closed", Severity.Warning)
    {
        Title = "a machine outside was refused at network {name}",
        Rank = 1206,
        ObjectType = "network",
        Nature = FindingNature.Note,
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        Meaning = "A machine of a private subnet routes packets to a network that admits only forwarded ports",
        Advice = "Forward the port. If the whole LAN should reach the guests, set `--public-access`",
    });

    public static readonly FindingKind DroppedVlan = Declare(new("spoofing", "dropped-vlan", Severity.Warning)
    {
        Title = "NIC {name} sends into a foreign VLAN",
        Rank = 934,
        ObjectType = "nic",
        Topic = FindingTopic.Firewall,
        Meaning = "A guest in a LAN has sent frames with a tag that its NIC does not have",
        Advice = "Correct the guest, or give the VLAN to the NIC with `--vlans`",
    });

    public static readonly FindingKind DroppedNodeAddress = Declare(new("spoofing", "dropped-node-address", Severity.Failure)
    {
        Title = "NIC {name} uses the address of a node",
        Rank = 895,
        ObjectType = "nic",
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest in a LAN sends with the address of a node or of the cluster",
        Advice = "Correct the guest. A router, and a guest that is a node itself, need `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedMac = Declare(new("spoofing", "dropped-mac", Severity.Failure)
    {
        Title = "NIC {name} uses a foreign MAC",
        Rank = 870,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest sends with another MAC than its own",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedAddress = Declare(new("spoofing", "dropped-address", Severity.Failure)
    {
        Title = "NIC {name} uses a foreign address",
        Rank = 880,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest sends with another IPv4 address than its own",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedAddress6 = Declare(new("spoofing", "dropped-address6", Severity.Failure)
    {
        Title = "NIC {name} uses a foreign IPv6 address",
        Rank = 890,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest sends with another IPv6 address than its own",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedArp = Declare(new("spoofing", "dropped-arp", Severity.Failure)
    {
        Title = "NIC {name} claims a foreign address",
        Rank = 900,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest claims another address by ARP",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedNeighbour = Declare(new("spoofing", "dropped-neighbour", Severity.Failure)
    {
        Title = "NIC {name} claims a foreign IPv6 address",
        Rank = 910,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest claims another address by IPv6 neighbour discovery",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedDhcp = Declare(new("spoofing", "dropped-dhcp", Severity.Failure)
    {
        Title = "NIC {name} acts as a DHCP server",
        Rank = 920,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest answers as a DHCP server",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind DroppedRouter = Declare(new("spoofing", "dropped-router", Severity.Failure)
    {
        Title = "NIC {name} acts as an IPv6 router",
        Rank = 930,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        VaryingSeverity = "failure while it goes on, then warning",
        Meaning = "A guest sends IPv6 router advertisements or redirects",
        Advice = "Correct the guest. A router needs `--allow-spoofing`",
    });

    public static readonly FindingKind SameButCase = Declare(new("names", "same-but-case", Severity.Warning)
    {
        Title = "the names of two guests differ only in case",
        Rank = 1030,
        ObjectType = "nic",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        Meaning = "The names of two guests of a network differ only in case",
        Advice = "Rename one",
    });

    public static readonly FindingKind SameMac = Declare(new("names", "same-mac", Severity.Warning)
    {
        Title = "two NICs have the MAC {name}",
        Rank = 1010,
        ObjectType = "mac",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        Meaning = "Two NICs of `bridge` networks have the same MAC",
        Advice = "Give one another MAC",
    });

    public static readonly FindingKind SameAddress = Declare(new("names", "same-address", Severity.Warning)
    {
        Title = "two guests have the address {name}",
        Rank = 1020,
        ObjectType = "address",
        ListsAllGuests = true,
        Topic = FindingTopic.Firewall,
        Meaning = "Two guests in a LAN [use one IPv4 address](lan.md#addresses-of-guests)",
        Advice = "Change it in one guest, or in the DHCP server",
    });
}
