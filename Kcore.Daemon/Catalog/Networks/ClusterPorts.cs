using System.Globalization;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>A port at the address of the cluster, and the rule that it follows.</summary>
internal sealed record ClusterPort(Network Network, PublishRule Rule);

/// <summary>Decides which published ports are open at the address of the cluster. The result does not depend on the node that has this address.</summary>
internal static class ClusterPorts
{
    /// <summary>
    /// Different nodes can use one port for different guests. The oldest network then has it, so that a new one takes it from nobody. A network with an
    /// external address publishes only there, and the web UI keeps its port.
    /// </summary>
    public static IEnumerable<ClusterPort> Of(CatalogSnapshot now)
    {
        string? https = now.View.Settings.GetValueOrDefault(SettingFact.Https)?.Value;
        IEnumerable<ClusterPort> ports =
            from network in now.View.AllNetworks
            where network is { Fault: null, Spec.HasExternalIp: false }
            orderby network.Created
            from rule in network.Spec.Ports.Rules
            where rule.Protocol == TransportProtocol.Udp || rule.Port.ToString(CultureInfo.InvariantCulture) != https
            select new ClusterPort(network, rule);
        return ClusterAddress.Of(now.View) is null ? [] : ports.DistinctBy(p => (p.Rule.Protocol, p.Rule.Port));
    }

    /// <summary>Whether a rule is open at the address of the cluster.</summary>
    /// <param name="rule">The name of its host may have changed.</param>
    public static bool Contains(PublishRule rule, Network network, CatalogSnapshot now) =>
        Of(now).Any(p => p.Network.Uid == network.Uid && p.Rule.Overlaps(rule));
}
