using Kcore.Netlink.Route;

namespace Kcore.Netlink.Monitor;

/// <summary>
/// A notification that something changed in the kernel. The change can come from any program, including this process. Use it only as a trigger, and read the
/// current state with <see cref="RouteSocket"/>.
/// </summary>
public abstract record KernelChange
{
    private KernelChange()
    {
    }

    /// <summary>A link was created, changed or deleted.</summary>
    public sealed record Link(LinkInfo Info, bool Removed) : KernelChange;

    /// <summary>The bridge port settings of a link changed. <c>Removed</c> means that the link left its bridge.</summary>
    public sealed record BridgePort(int LinkIndex, string Name, bool Removed) : KernelChange;

    /// <summary>An address was added, changed or removed.</summary>
    public sealed record Address(AddressInfo Info, bool Removed) : KernelChange;

    /// <summary>
    /// An IPv4 route was added, changed or removed. The kernel sends no notification for routes that it removes because their device goes down.
    /// </summary>
    public sealed record Route(RouteInfo Info, bool Removed) : KernelChange;

    /// <summary>A routing rule was added or removed.</summary>
    public sealed record Rule(RuleInfo Info) : KernelChange;

    /// <summary>A neighbour or forwarding entry was added, learned, aged out or removed.</summary>
    public sealed record Neighbour(NeighbourInfo Info, bool Removed) : KernelChange;

    /// <summary>An IPv4 setting changed. The kernel reports forwarding, the reverse path filter and only few other settings.</summary>
    /// <param name="LinkIndex">The link that the setting belongs to. -1 stands for all links (NETCONFA_IFINDEX_ALL), -2 for the default of new links.</param>
    public sealed record Setting(int LinkIndex) : KernelChange;

    /// <summary>An nftables table, or an object in it, was added, changed or removed.</summary>
    /// <param name="Family">NFPROTO_*: 1 inet, 2 ip, 3 arp, 5 netdev, 7 bridge, 10 ip6.</param>
    public sealed record Nftables(byte Family, string Table, NftablesObject What, bool Removed) : KernelChange;

    /// <summary>A process committed an nftables transaction.</summary>
    /// <param name="ProcessId">The id in the first PID namespace. On a host that is a container, the process has another id.</param>
    /// <param name="Port">The port of its socket. The first socket of a process gets the id that the process has in its own namespace (netlink(7)).</param>
    public sealed record NftablesCommit(uint Generation, int ProcessId, string ProcessName, int Port) : KernelChange;

    /// <summary>Notifications were lost or malformed. The reader must read the complete state again.</summary>
    public sealed record Resync(string Reason) : KernelChange;
}

/// <summary>Kinds of objects in an nftables ruleset.</summary>
public enum NftablesObject
{
    Table,
    Chain,
    Rule,
    Set,
    SetElement,

    /// <summary>Counters, quotas, flow tables and other named objects.</summary>
    Other,
}
