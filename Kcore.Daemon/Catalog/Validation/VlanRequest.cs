using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Checks the router through which guests of a nat network reach the outside in its VLAN.</summary>
internal static class VlanRequest
{
    /// <param name="spec">The rest of the request.</param>
    /// <returns>Null if the request names no router.</returns>
    /// <exception cref="RefusedException">InvalidArgument: the network cannot use this router.</exception>
    public static IPAddress? RouterOf(CreateNetworkRequest request, NetworkSpec spec)
    {
        string text = request.VlanRouter?.Trim() ?? "";
        if (text.Length == 0 || text.Equals("none", StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        Remedy? next = KctlCommand.Of(request with { VlanRouter = null });
        IPAddress router = Ipv4Text.TryParse(text, out IPAddress? address)
            ? address
            : throw Errors.Invalid("vlan-router is not an IPv4 address", next, "it has no prefix length, such as 192.168.100.1");
        return ObstacleTo(router, spec) is { } obstacle
            ? throw Errors.Invalid(obstacle, next, "without vlan-router, guests of a nat network use the default route of the host")
            : router;
    }

    /// <summary>Returns why a network cannot use a router. Null if it can.</summary>
    public static string? ObstacleTo(IPAddress router, NetworkSpec spec)
    {
        if (spec.Type != NetworkType.Nat || spec.VlanId == 0)
        {
            return "only a nat network with vlan-id takes vlan-router";
        }

        if (spec is not { ExternalIp: { AddressFamily: AddressFamily.InterNetwork } own, ExternalPrefix: > 0 and <= 30 })
        {
            return "vlan-router needs external-ip, the address that the host gets in the VLAN";
        }

        IPNetwork vlan = Ipv4.Subnet(own, spec.ExternalPrefix);
        uint hosts = ~Ipv4.Mask(spec.ExternalPrefix);
        return router.AddressFamily != own.AddressFamily || !vlan.Contains(router)
            ? $"vlan-router {router} is not in {vlan}, the subnet of external-ip; external-ip takes a prefix length, such as {own}/16"
            : router.Equals(own) ? $"vlan-router and external-ip are both {own}, but the host needs an address of its own in the VLAN"
            : (Ipv4.ToNumber(router) & hosts) is var host && (host == 0 || host == hosts)
                ? $"vlan-router {router} is the network or broadcast address of {vlan}"
            : HostSubnets.Overlap(vlan, spec.Subnet) ? $"the subnet {spec.Subnet} of the guests overlaps {vlan} of the VLAN"
            : null;
    }

    /// <summary>Says which way the guests take if a nat network has a VLAN but no router in it. Null for all other networks.</summary>
    public static string? NoteOn(string name, NetworkSpec spec) => spec is { Type: NetworkType.Nat, VlanId: not 0, VlanRouter: null }
        ? $"guests reach the outside by the default route of the host, not through VLAN {spec.VlanId}. To use a router in the VLAN: "
            + $"kctl set network {name}{(spec.ExternalPrefix == 0 ? " --external-ip ADDRESS" : "")} --vlan-router ROUTER"
        : null;
}
