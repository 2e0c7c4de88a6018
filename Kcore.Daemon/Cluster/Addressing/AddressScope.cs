using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>Tells public addresses, which strangers may reach, from private ones. The ranges for documentation count as public.</summary>
internal static class AddressScope
{
    /// <summary>The IPv4 ranges that the internet does not route (IANA's registry of special-purpose addresses, RFC 6890).</summary>
    public static ImmutableArray<IPNetwork> PrivateIpv4 { get; } =
    [
        IPNetwork.Parse("0.0.0.0/8"),
        IPNetwork.Parse("10.0.0.0/8"),
        IPNetwork.Parse("100.64.0.0/10"),
        IPNetwork.Parse("127.0.0.0/8"),
        IPNetwork.Parse("169.254.0.0/16"),
        IPNetwork.Parse("172.16.0.0/12"),
        IPNetwork.Parse("192.0.0.0/24"),
        IPNetwork.Parse("192.168.0.0/16"),
        IPNetwork.Parse("198.18.0.0/15"),
        IPNetwork.Parse("224.0.0.0/3"),
    ];

    /// <summary>Global unicast addresses (RFC 3513, 2.5.4).</summary>
    private static readonly IPNetwork _publicIpv6 = IPNetwork.Parse("2000::/3");

    public static bool IsPublic(IPAddress address)
    {
        IPAddress plain = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        if (plain.AddressFamily == AddressFamily.InterNetworkV6)
        {
            return _publicIpv6.Contains(plain);
        }

        return !PrivateIpv4.Any(range => range.Contains(plain));
    }
}
