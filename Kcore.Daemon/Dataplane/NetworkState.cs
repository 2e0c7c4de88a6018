using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane;

/// <summary>
/// The part of the kernel's configuration that belongs to Kcore. The wanted and the observed state use the same types, so they can be compared as sets. Devices
/// are identified by name, not by index.
/// </summary>
internal sealed record NetworkState
{
    public ImmutableArray<Link> Links { get; init; } = [];

    public ImmutableArray<PortFlags> Ports { get; init; } = [];

    public ImmutableArray<InterfaceAddress> Addresses { get; init; } = [];

    /// <summary>Devices of the host that are ports of bridges of Kcore.</summary>
    public ImmutableArray<UplinkPort> Uplinks { get; init; } = [];

    /// <summary>Forwarding entries by device, because there can be very many.</summary>
    public IReadOnlyDictionary<string, DeviceForwarding> Forwarding { get; init; } = FrozenDictionary<string, DeviceForwarding>.Empty;

    /// <summary>
    /// Neighbours by device, because there can be many. A read returns the same array instance as the one before if the neighbours of the device did not
    /// change.
    /// </summary>
    public IReadOnlyDictionary<string, ImmutableArray<Neighbour>> Neighbours { get; init; } = FrozenDictionary<string, ImmutableArray<Neighbour>>.Empty;

    public ImmutableArray<Sysctl> Sysctls { get; init; } = [];

    /// <summary>
    /// Routes to guests that carry the protocol mark of Kcore. There can be very many. A read returns the same array instance as the one before if no route
    /// changed.
    /// </summary>
    public ImmutableArray<RemoteRoute> Routes { get; init; } = [];

    /// <summary>Entries that only the comparison needs.</summary>
    public ImmutableArray<KernelEntry> Entries { get; init; } = [];

    /// <summary>Null if the tables of Kcore do not exist.</summary>
    public NftTables? Nft { get; init; }
}

/// <summary>
/// The forwarding entries of one device of Kcore. A read returns the same instance as the one before if neither the entries nor the device changed.
/// </summary>
/// <param name="Tunnel">For a tunnel device: the VTEP behind which each MAC is.</param>
/// <param name="Bridge">The other entries of the bridge for this port: the MACs behind it.</param>
internal sealed record DeviceForwarding(ImmutableArray<TunnelEntry> Tunnel, ImmutableArray<BridgeEntry> Bridge)
{
    /// <summary>Combines what the kernel lists for a device in its own table and in that of its bridge.</summary>
    public static DeviceForwarding Of(IEnumerable<TunnelEntry> tunnel, IEnumerable<BridgeEntry> bridge)
    {
        Dictionary<PhysicalAddress, BridgeEntry> rest = bridge.ToDictionary(b => b.Mac);
        return new DeviceForwarding(
            [.. tunnel.Select(t => rest.GetValueOrDefault(t.Mac)?.Kind == BridgeEntryKind.Static && rest.Remove(t.Mac) ? t with { OnBridge = true } : t)],
            [.. rest.Values]);
    }
}

/// <summary>A device of Kcore with the attributes that Kcore sets.</summary>
/// <param name="Alias">A description of the device's purpose, for users.</param>
/// <param name="Master">The bridge that has this device as a port. Null if it is not a bridge port.</param>
/// <param name="Mac">Null if Kcore does not set it.</param>
internal abstract record Link(string Name, int Mtu, bool Up, string? Alias, string? Master, PhysicalAddress? Mac = null)
{
    public sealed record Bridge(string Name, int Mtu, bool Up, string? Alias, PhysicalAddress? Mac) : Link(Name, Mtu, Up, Alias, null, Mac)
    {
        /// <summary>
        /// True if the network has IPv6. The kernel then must not generate a link-local address, because the bridges of all hosts have the same one
        /// (<see cref="Ipv6.Router"/>).
        /// </summary>
        public bool HasIpv6 { get; init; }
    }

    public sealed record Vxlan(
        string Name, int Mtu, bool Up, string? Alias, PhysicalAddress? Mac, uint Vni, int Port, IPAddress? Local, bool Learning,
        string? Master)
        : Link(Name, Mtu, Up, Alias, Master, Mac);

    /// <summary>An 802.1Q device.</summary>
    public sealed record Vlan(string Name, int Mtu, bool Up, string? Alias, string? Parent, int Id, string? Master) : Link(Name, Mtu, Up, Alias, Master);

    public sealed record Tap(string Name, int Mtu, bool Up, string? Alias, string? Master, bool IsMultiQueue = false)
        : Link(Name, Mtu, Up, Alias, Master)
    {
        public const uint Root = 0;

        /// <summary>
        /// The user who may open the device. A wanted device without one keeps its present owner, because the start of a VM gives it to
        /// the hypervisor. If it has none, it gets <see cref="Root"/>.
        /// </summary>
        public uint? Owner { get; init; }

        /// <summary>Only observed: a program has the device open. The kernel lets nobody else change its owner meanwhile.</summary>
        public bool IsOpen { get; init; }
    }

    /// <summary>
    /// A device that another program has added to a bridge of Kcore. Kcore configures it as a port, but never creates, renames or deletes it.
    /// </summary>
    /// <param name="Identity">See <see cref="Attachments.GuestPort.IdentityOf"/>.</param>
    public sealed record Adopted(string Name, string Identity, string? Master) : Link(Name, 0, true, null, Master);

    /// <summary>The host's end of a veth pair. The other end is a <see cref="GuestInterface"/>.</summary>
    public sealed record Veth(string Name, int Mtu, bool Up, string? Alias, string? Master) : Link(Name, Mtu, Up, Alias, Master);
}

/// <summary>A device of the host that is a port of a bridge of Kcore. The device itself still belongs to the host.</summary>
internal sealed record UplinkPort(string Device, string Bridge, bool Up);

/// <summary>A kernel setting.</summary>
/// <param name="Path">The path below /proc/sys, for example net/ipv4/ip_forward.</param>
/// <param name="Device">The device of Kcore that the setting belongs to and disappears with. Null for a setting of the whole host.</param>
internal sealed record Sysctl(string Path, string Value, string? Device)
{
    /// <summary>Enables IPv4 forwarding on the host.</summary>
    public const string Forwarding = "net/ipv4/ip_forward";

    /// <summary>Enables IPv6 forwarding on the host. The host then ignores router advertisements (<see cref="Plan.RouterAdvertisements"/>).</summary>
    public const string Forwarding6 = "net/ipv6/conf/all/forwarding";
}

/// <summary>The end of a veth pair in the guest's network namespace, with its complete configuration.</summary>
/// <param name="HostDevice">The other end of the pair, on the host.</param>
/// <param name="Address">Null if Kcore does not assign the address. Then Kcore does not set the route to the gateway either.</param>
internal sealed record GuestInterface(
    string HostDevice,
    string NamespacePath,
    string Name,
    PhysicalAddress Mac,
    int Mtu,
    IPAddress? Address,
    int PrefixLength,
    IPAddress Gateway)
{
    /// <summary>The device and inode of the namespace. A later namespace with the same path or process id has another value.</summary>
    public string? NamespaceIdentity { get; init; }

    /// <summary>The IPv6 address. Null without IPv6, as is <see cref="Gateway6"/>.</summary>
    public IPAddress? Address6 { get; init; }

    public IPAddress? Gateway6 { get; init; }

    /// <summary>The addresses that Kcore assigns, each with its gateway.</summary>
    /// <param name="hasIpv6">False if IPv6 is disabled in the namespace.</param>
    public IEnumerable<(IPAddress Local, int PrefixLength, IPAddress Gateway)> Addresses(bool hasIpv6)
    {
        if (Address is not null)
        {
            yield return (Address, PrefixLength, Gateway);
        }

        if (hasIpv6 && Address6 is not null && Gateway6 is not null)
        {
            yield return (Address6, Ipv6.PrefixLength, Gateway6);
        }
    }
}
