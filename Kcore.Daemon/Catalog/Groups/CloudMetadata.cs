using System.Collections.Immutable;
using System.Net;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>
/// The addresses at which clouds give a host its credentials. Most are link-local (RFC 3927). The others are those of AWS with IPv6,
/// Alibaba and Oracle, as GitLab's merge request 255059 lists them.
/// </summary>
internal static class CloudMetadata
{
    public static ImmutableArray<IPNetwork> Ipv4 { get; } =
        [IPNetwork.Parse("100.100.100.200/32"), IPNetwork.Parse("169.254.0.0/16"), IPNetwork.Parse("192.0.0.192/32")];

    public static ImmutableArray<IPNetwork> Ipv6 { get; } = [IPNetwork.Parse("fd00:ec2::254/128")];

    public static bool Contains(IPAddress address) => Ipv4.Concat(Ipv6).Any(range => range.Contains(address));
}
