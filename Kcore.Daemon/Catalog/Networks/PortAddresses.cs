using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Decides at which addresses of a host a published port is open. The data plane, the checks for conflicts and the URLs use this decision.</summary>
internal static class PortAddresses
{
    /// <param name="advertised">The advertised address of the host.</param>
    /// <param name="beside">The IPv6 addresses of the same card.</param>
    /// <param name="cards">The addresses of the other cards.</param>
    /// <param name="hasIpv6">True if the guest is known to use an IPv6 address.</param>
    public static IEnumerable<IPAddress> Of(
        PublishRule rule, NetworkSpec spec, IPAddress advertised, IEnumerable<IPAddress> beside, AddressList cards, bool hasIpv6) => spec.HasExternalIp
        ? [spec.ExternalIp!]
        : beside.Concat(rule.OnAllCards ? cards.All : [])
            .Where(a => a.AddressFamily == AddressFamily.InterNetwork || (hasIpv6 && rule.AtIpv6))
            .Prepend(advertised)
            .Distinct();

    /// <summary>Returns the addresses of any node, as far as the catalog has them. It lacks those of IPv6.</summary>
    public static IEnumerable<IPAddress> Of(PublishRule rule, NetworkSpec spec, NodeId host, CatalogView view) =>
        view.Nodes.TryGetValue(host, out NodeFact? node) ? Of(rule, spec, node.HostAddress, [], node.CardAddresses, hasIpv6: false)
        : spec.HasExternalIp ? [spec.ExternalIp!]
        : [];
}
