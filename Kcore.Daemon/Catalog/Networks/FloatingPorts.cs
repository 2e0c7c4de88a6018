using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Checks port rules that lead to floating addresses.</summary>
internal static class FloatingPorts
{
    /// <param name="existing">The network before the change, whose rules are not checked again. Null for a new network.</param>
    /// <exception cref="RefusedException">InvalidArgument: the address cannot be a floating one. FailedPrecondition: a node is too old.</exception>
    public static void Check(string name, NetworkSpec spec, Network? existing, CatalogSnapshot now)
    {
        foreach (PublishRule rule in spec.Ports.Rules.Except(existing?.Spec.Ports.Rules ?? []))
        {
            if (rule.Floating is not { } address)
            {
                continue;
            }

            if (!FloatingFact.IsPossible(address, spec))
            {
                throw Errors.Invalid(
                    $"{address} is not an address that guests of network '{name}' can have",
                    Remedy.ListNetworks, $"publish: {rule}", $"subnet: {spec.Subnet}", $"gateway: {spec.Gateway}");
            }

            if (existing is not null && NicWith(address, existing, now) is { } nic)
            {
                throw Errors.Invalid(
                    $"{address} is the address of NIC '{nic}', not a floating address",
                    Remedy.Run($"kctl publish {rule with { Nic = nic }} --network {name}"), $"publish: {rule}");
            }
        }
    }

    private static string? NicWith(IPAddress address, Network network, CatalogSnapshot now) =>
        FloatingAddress.Assigned(network.Uid, [address], now.View).GetValueOrDefault(address);
}
