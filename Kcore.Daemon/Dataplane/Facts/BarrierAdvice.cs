using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// Says why a <see cref="BarrierKind"/> stops a connection, and what admits it. Findings and traces share these texts. Pure.
/// </summary>
/// <param name="Next">Null if no command admits only what the user wants.</param>
internal sealed record BarrierAdvice(string Text, Remedy? Next)
{
    public static BarrierAdvice OfHostPort(string nic, IPAddress host, RulePort port, CatalogView view)
    {
        bool isKeyword = Group.Named(GroupRule.Hosts, view.Groups) is null;
        return new(
            $"the guest {nic} may not connect to {port} of the host at {host}, because no outgoing rule names it",
            ExemptionAdvice.For(nic, port.RuleFor(isKeyword ? GroupRule.Hosts : GroupRule.TextOf(host)), view));
    }

    /// <summary>NFS 3 also uses other ports of the server, so its rule names none.</summary>
    public static BarrierAdvice OfPrivilege(string nic, IPAddress target, RulePort port, CatalogView view)
    {
        string address = GroupRule.TextOf(target);
        return new(
            $"the guest {nic} may not connect to {Privilege(target, port)}, and no outgoing rule names that address",
            ExemptionAdvice.For(nic, port.Number == ExitFilter.NfsPort ? address : port.RuleFor(address), view));
    }

    public static BarrierAdvice OfPod(IPAddress pod, IPAddress target, RulePort port) =>
        new($"the pod at {pod} may not connect to {Privilege(target, port)}; a pod with hostNetwork may", null);

    /// <summary>The setting opens the network on all NICs, so it is no advice if one of them is public.</summary>
    public static BarrierAdvice OfClosed(string sender, Network network, CatalogSnapshot now)
    {
        string text = $"the machine {sender} may not connect to the guests of network {network.Name}, which admits only forwarded ports";
        bool isExposed = now.View.Nodes.Any(node => network.Spec.Nodes.Contains(node.Key) && node.Value.Exposure.PublicNics.Count > 0);
        return isExposed
            ? new($"{text}; to admit a routed LAN, name its NIC under trustedInterfaces in kcored.yaml", Remedy.Run("kctl help publish"))
            : new($"{text}; a routed LAN needs public access", Remedy.Run($"kctl set network {network.Name} --public-access"));
    }

    public static bool IsClosed(Network network) =>
        network.Spec is { Type: NetworkType.Vxlan, Isolated: false, PublicAccess: not PublicAccess.Open };

    private static string Privilege(IPAddress target, RulePort port) => port switch
    {
        _ when CloudMetadata.Contains(target) => $"{port} of {target}, where clouds give a host its credentials",
        { Number: ExitFilter.NfsPort } => $"the NFS server at {target}, which would take it for its host",
        _ => $"{port} of the container at {target}, which Docker does not publish",
    };
}
