using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Subnets that errors can suggest instead of one that is in use.</summary>
internal static class OtherSubnets
{
    /// <summary>Number of subnets that are tried.</summary>
    private const int Most = 64;

    /// <summary>The first subnet begins at 10.250.0.0. After the end of 10.0.0.0/8 the others continue at 10.0.0.0.</summary>
    private const uint First = 250 << 16;

    /// <summary>Returns the changes that give a request each of these subnets, for a <see cref="NetworkConflictException"/>.</summary>
    public static IEnumerable<Func<CreateNetworkRequest, CreateNetworkRequest>> Changes(int prefixLength) =>
        Gateways(prefixLength).Select(Func<CreateNetworkRequest, CreateNetworkRequest> (gateway) =>
            request => request with { GatewayIp = gateway, InternalNetmask = null });

    /// <summary>Gateways with their prefix length, such as <c>10.250.0.1/24</c>.</summary>
    public static IEnumerable<string> Gateways(int prefixLength) =>
        from i in Enumerable.Range(0, Most)
        let size = 1L << (32 - prefixLength)
        let subnet = ((First / size) + i) * size % (1 << 24)
        select string.Create(CultureInfo.InvariantCulture, $"10.{subnet >> 16}.{(subnet >> 8) & 0xff}.{(subnet & 0xff) + 1}/{prefixLength}");
}
