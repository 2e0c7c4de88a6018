using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The URLs at which clients reach a published port.</summary>
internal static class PortUrls
{
    /// <summary>Returns a URL for the address of the cluster, and then for those of the live nodes that forward the port, by their names.</summary>
    /// <param name="rule">A rule of the network after <see cref="PortChecks.Named"/>.</param>
    public static ImmutableArray<string> Of(PublishRule rule, Network network, CatalogSnapshot now)
    {
        IPAddress[] addresses =
        [
            .. from host in now.View.Nodes.Keys.OrderBy(now.NameOf, StringComparer.Ordinal)
               where PortChecks.IsOpenOn(rule, network, host, now) && now.Gossip.Members.Find(host) is { Status: MemberStatus.Alive or MemberStatus.Suspect }
               from address in PortAddresses.Of(rule, network.Spec, host, now.View)
               select address,
        ];
        return Of(rule, addresses.Length > 0 && ClusterPorts.Contains(rule, network, now) ? [ClusterAddress.Of(now.View)!, .. addresses] : addresses);
    }

    /// <summary>The scheme follows from the port of the guest. It is <c>tcp</c> or <c>udp</c> unless this port is well known.</summary>
    public static ImmutableArray<string> Of(PublishRule rule, IEnumerable<IPAddress> addresses)
    {
        string scheme = rule.Protocol == TransportProtocol.Udp ? "udp" : rule.TargetPort switch
        {
            22 => "ssh",
            80 or 8000 or 8080 => "http",
            443 or 8443 => "https",
            _ => "tcp",
        };
        return [.. addresses.Distinct().Select(a => string.Create(CultureInfo.InvariantCulture, $"{scheme}://{new IPEndPoint(a, rule.Port)}"))];
    }
}
