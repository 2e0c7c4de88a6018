using System.Collections.Immutable;
using System.Net;

namespace Kcore.Netlink.Route;

/// <summary>A route to add or delete.</summary>
public sealed record RouteSpec
{
    public const uint MainTable = 254;

    /// <summary>The table in which the kernel stores the host's own addresses.</summary>
    public const uint LocalTable = 255;

    /// <summary>Protocol of routes that the kernel adds for an address (RTPROT_KERNEL). The kernel removes such a route together with the address.</summary>
    public const byte KernelProtocol = 2;

    /// <summary>Destination subnet. The default route has 0.0.0.0/0 or ::/0.</summary>
    public required IPNetwork Destination { get; init; }

    public IPAddress? Gateway { get; init; }

    /// <summary>True if the gateway is directly reachable on the link, even if no other route says so.</summary>
    public bool IsOnLink { get; init; }

    /// <summary>Index of the outgoing link. Required unless the kernel can derive it from the gateway.</summary>
    public int? LinkIndex { get; init; }

    /// <summary>The route with the lowest metric is used. 0 means the kernel's default.</summary>
    public uint Metric { get; init; }

    public IPAddress? PreferredSource { get; init; }

    public byte Protocol { get; init; } = KcoreMark.Protocol;

    public uint Table { get; init; } = MainTable;

    /// <summary>Unicast, local for an address of the host itself, or a kind without a link.</summary>
    public RouteKind Kind { get; init; } = RouteKind.Unicast;
}

/// <summary>A route, as reported by the kernel.</summary>
public sealed record RouteInfo
{
    public required IPNetwork Destination { get; init; }

    public IPAddress? Gateway { get; init; }

    public int? LinkIndex { get; init; }

    public uint Metric { get; init; }

    public IPAddress? PreferredSource { get; init; }

    public byte Protocol { get; init; }

    public uint Table { get; init; }

    /// <summary>0 universe, 253 link, 254 host.</summary>
    public byte Scope { get; init; }

    public RouteKind Kind { get; init; }

    /// <summary>The next hops of a multipath route. Empty for any other route.</summary>
    public ImmutableArray<RouteNextHop> NextHops { get; init; } = [];

    public bool IsDefault => Kind == RouteKind.Unicast && Destination.PrefixLength == 0;
}

/// <summary>One next hop of a multipath route.</summary>
public sealed record RouteNextHop(int LinkIndex, IPAddress? Gateway);

/// <summary>RTN_* (linux/rtnetlink.h).</summary>
public enum RouteKind : byte
{
    Unspecified = 0,
    Unicast = 1,
    Local = 2,
    Broadcast = 3,
    Anycast = 4,
    Multicast = 5,
    BlackHole = 6,
    Unreachable = 7,
    Prohibit = 8,

    /// <summary>The lookup leaves this table and continues with the next routing rule.</summary>
    Throw = 9,
}
