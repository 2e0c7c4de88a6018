using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>The state of the kernel at one time.</summary>
internal sealed record ObservedState
{
    /// <summary>Objects that carry the mark of Kcore or belong to a device that does.</summary>
    public required NetworkState Owned { get; init; }

    /// <summary>All other devices of the network namespace.</summary>
    public ImmutableArray<ForeignLink> Foreign { get; init; } = [];

    /// <summary>Devices of guests on bridges of Kcore that are not NICs.</summary>
    public ImmutableArray<GuestPort> GuestPorts { get; init; } = [];

    /// <summary>The interface indexes of all devices by name.</summary>
    public IReadOnlyDictionary<string, int> Indexes { get; init; } = FrozenDictionary<string, int>.Empty;

    /// <summary>Devices whose forwarding entries are known to be correct, together with all devices of the same bridge. They need not be compared.</summary>
    public IReadOnlySet<string> Settled { get; init; } = FrozenSet<string>.Empty;

    /// <summary>If not null, the routes to guests are exactly those of this desired state. Null if all routes must be compared.</summary>
    public DesiredState? RoutesSettledFor { get; init; }

    /// <summary>Routes that the kernel created with addresses of Kcore and that another program removed.</summary>
    public ImmutableArray<AddressRoute> LostRoutes { get; init; } = [];

    /// <summary>The state of the guest interfaces by the name of the host's end of the pair. Contains only the requested NICs.</summary>
    public FrozenDictionary<string, GuestView> Guests { get; init; } = FrozenDictionary<string, GuestView>.Empty;

    /// <summary>Routing rules of other programs, such as VPNs, that packets to guests must skip.</summary>
    public ImmutableArray<RuleInfo> EarlierRules { get; init; } = [];

    /// <summary>Requested settings that this kernel does not have.</summary>
    public FrozenSet<string> AbsentSysctls { get; init; } = FrozenSet<string>.Empty;

    /// <summary>The values of host-wide settings before Kcore changed them, by path below /proc/sys.</summary>
    public FrozenDictionary<string, string> RememberedSysctls { get; init; } = FrozenDictionary<string, string>.Empty;

    /// <summary>The settings for forwarding that Kcore has turned on or is about to turn on.</summary>
    public ImmutableArray<string> OwnForwarding { get; init; } = [];

    /// <summary>True if the host forwards IPv6 packets without Kcore. It then ignores router advertisements on purpose.</summary>
    public bool IsIpv6Router { get; init; }

    /// <summary>Devices of the host that Kcore made bridge ports or set up for a VLAN. The value is true if the device was up before.</summary>
    public FrozenDictionary<string, bool> RememberedUplinks { get; init; } = FrozenDictionary<string, bool>.Empty;

    /// <summary>The devices of the host's default routes.</summary>
    public FrozenSet<string> DefaultRouteDevices { get; init; } = FrozenSet<string>.Empty;

    /// <summary>The destinations that the host reaches through its own configuration.</summary>
    public HostReach Host { get; init; } = HostReach.Nothing;

    /// <summary>Published ports that are in use by a program of the host, with the name of that program.</summary>
    public IReadOnlyDictionary<PublishedPort, string> TakenPorts { get; init; } = FrozenDictionary<PublishedPort, string>.Empty;

    /// <summary>True if br_netfilter passes bridged IPv4 frames to the host's firewall.</summary>
    public bool BridgedFramesPassFirewall { get; init; }

    /// <summary>Conditions of the host that Kcore does not change but that the administrator should know about.</summary>
    public ImmutableArray<Advisory> Advisories { get; init; } = [];
}

/// <summary>A device without the mark of Kcore.</summary>
/// <param name="Kind">The kind that `ip -d link` shows. Empty for hardware.</param>
/// <param name="Vni">The VXLAN identifier. Null for other devices.</param>
/// <param name="VxlanPort">The UDP port of a VXLAN device.</param>
/// <param name="IsLooseTap">
/// True for a TAP device in group 0 that is not a bridge port. The daemon leaves such a device behind if it dies between creating and marking it. Whether
/// another program has the device open is only known when adopting it fails.
/// </param>
internal sealed record ForeignLink(
    string Name, string Kind, uint? Vni, int? VxlanPort, bool IsLooseTap, ImmutableArray<string> AltNames)
{
    public bool Up { get; init; }

    /// <summary>False if the device is down, or its cable is not connected.</summary>
    public bool HasCarrier { get; init; } = true;

    /// <summary>True if the host uses router advertisements (IPv6) from this device, unless it forwards packets.</summary>
    public bool AcceptsRouters { get; init; }

    /// <summary>True for a bridge that passes the frames of a VLAN only to its members.</summary>
    public bool FiltersVlans { get; init; }

    /// <summary>True if the host has an address on the device, or another device on top of it.</summary>
    public bool IsUsedByHost { get; init; }

    /// <summary>The bridge or other device that it is a port of. It may belong to Kcore or not.</summary>
    public string? Master { get; init; }
}

/// <summary>The observed state of one guest interface.</summary>
internal abstract record GuestView
{
    private GuestView()
    {
    }

    /// <summary>The namespace cannot be entered.</summary>
    public sealed record NamespaceMissing(string Reason) : GuestView;

    /// <summary>The namespace exists, but the guest's end of the pair is not in it.</summary>
    /// <param name="NameTaken">True if another interface has the wanted name.</param>
    public sealed record NoInterface(bool NameTaken) : GuestView;

    /// <param name="SourceGateway">
    /// The gateway for packets from the address of the NIC, according to <see cref="SourceRouting"/>. Null if they use the main table.
    /// </param>
    public sealed record Interface(
        PhysicalAddress Mac,
        int Mtu,
        bool Up,
        bool LoopbackUp,
        ImmutableArray<GuestAddress> Addresses,
        ImmutableArray<GuestRoute> DefaultRoutes,
        IPAddress? SourceGateway) : GuestView
    {
        /// <summary>False if IPv6 is disabled for the interface.</summary>
        public bool HasIpv6 { get; init; }

        /// <summary>Like <see cref="SourceGateway"/>, for IPv6.</summary>
        public IPAddress? SourceGateway6 { get; init; }
    }
}

/// <param name="Ours">True if the address carries the protocol mark of Kcore.</param>
internal sealed record GuestAddress(IPAddress Local, int PrefixLength, bool Ours);

/// <summary>A default route in the guest's namespace, through any interface.</summary>
/// <param name="Ours">
/// True if the route was made for this NIC. Routes of other NICs do not count. Otherwise two NICs would replace each other's default route forever.
/// </param>
internal sealed record GuestRoute(IPAddress? Gateway, bool Ours)
{
    public bool IsIpv6 { get; init; }
}
