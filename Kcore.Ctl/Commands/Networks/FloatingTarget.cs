using System.Net;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>Finds the network of a port rule that leads to a floating address.</summary>
internal static class FloatingTarget
{
    /// <summary>Returns the network whose subnet contains the address, and the node of the guest that has the address, if any.</summary>
    /// <param name="network">The network that the user has named, or null.</param>
    /// <returns>Null if the target is not an address. The name of a NIC has no dots.</returns>
    public static (string Network, string? Node)? Find(Session session, string target, string? network)
    {
        if (target.Count(c => c == '.') != 3 || !IPAddress.TryParse(target, out IPAddress? address))
        {
            return null;
        }

        string name = network ?? session.Client.ListNetworks(all: true).Value.Where(n => Contains(n, address)).ToArray() switch
        {
            [var only] => only.Name,
            [] => throw new CommandFailure(new Problem(
                ErrorCode.NotFound, $"no network has the address {address}", [], Remedy.ListNetworks)),
            var several => throw CommandFailure.Invalid(
                $"{several.Length} networks have the address {address}: choose one with --network", Remedy.ListNetworks,
                [.. several.Select(n => n.Name)]),
        };
        return (name, session.Client.GetNetwork(name).Value.FloatingAddresses.OrEmpty().FirstOrDefault(f => f.Address == target)?.Node);
    }

    private static bool Contains(NetworkSummary network, IPAddress address) =>
        IPAddress.TryParse(network.GatewayIp, out IPAddress? gateway) && IPAddress.TryParse(network.InternalNetmask, out IPAddress? mask)
        && ((Number(gateway) ^ Number(address)) & Number(mask)) == 0;

    private static uint Number(IPAddress address) => BitConverter.ToUInt32(address.GetAddressBytes());
}
