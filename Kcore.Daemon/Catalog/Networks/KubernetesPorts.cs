using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>
/// Leaves the node ports to Kubernetes while the cluster has a routed network. kube-proxy forwards them at all addresses of all hosts. It
/// opens no socket for them, so <see cref="HostPorts"/> does not find them.
/// </summary>
internal static class KubernetesPorts
{
    /// <summary>The default of <c>--service-node-port-range</c> (kube-apiserver).</summary>
    private const int First = 30000, Last = 32767;

    /// <summary>The suggested port has the same last digits.</summary>
    private const int Distance = 10000;

    private static readonly string Range = $"Kubernetes uses {First} to {Last} as node ports";

    /// <param name="existing">The network before the change. Its ports stay, also if they get another guest. Null for a new one.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void Check(NetworkSpec spec, Network? existing, CatalogSnapshot now)
    {
        if (spec.IsRouted && existing is null)
        {
            CheckUnpublished(now);
        }

        IEnumerable<(TransportProtocol, int)> present = (existing?.Spec.Ports.Rules ?? []).Select(rule => (rule.Protocol, rule.Port));
        PublishRule? added = NodePortsOf(spec).ExceptBy(present, rule => (rule.Protocol, rule.Port)).FirstOrDefault();
        if (added is not null && now.View.Networks.Values.FirstOrDefault(network => network.Spec.IsRouted) is { } routed)
        {
            throw new NetworkConflictException(
                ErrorCode.FailedPrecondition,
                $"port {added.Port}/{added.ProtocolName} is reserved for the pods of network '{routed.Name}': {Range}",
                [added.ToString(), "another port is possible"],
                PortChecks.OtherPortsFor(added, added.Port - Distance));
        }
    }

    private static void CheckUnpublished(CatalogSnapshot now)
    {
        foreach (Network network in now.View.AllNetworks)
        {
            if (NodePortsOf(network.Spec).FirstOrDefault() is not { } rule)
            {
                continue;
            }

            string port = $"{rule.Port}/{rule.ProtocolName}";
            throw Errors.Precondition(
                $"network '{network.Name}' forwards port {port}, which a routed network needs: {Range}",
                RemovalOf(rule, network, now),
                rule.ToString(),
                "kctl publish can forward another port to this guest");
        }
    }

    /// <summary>Only a manifest can remove an allowed port, which names no guest.</summary>
    private static Remedy RemovalOf(PublishRule rule, Network network, CatalogSnapshot now)
    {
        string port = $"{rule.Port}/{rule.ProtocolName}";
        return (rule.Nic, network.Home) switch
        {
            (null, _) => Remedy.Run($"kctl get networks {network.Name} -o yaml"),
            (_, { } home) => Remedy.Run($"kctl set network {network.Name} --unpublish {port} --target-node {now.NameOf(home)}"),
            _ => Remedy.Run($"kctl set network {network.Name} --unpublish {port}"),
        };
    }

    private static IEnumerable<PublishRule> NodePortsOf(NetworkSpec spec) =>
        spec.Ports.Rules.Where(rule => rule.Port is >= First and <= Last);
}
