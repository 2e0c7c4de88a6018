using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Finds the way out for a VM that a bridge network ties to one node. The VM stays in its LAN. Pure.</summary>
internal static class LanAdvice
{
    public const string Hint = "a bridge network that is created with --all-nodes connects the LAN to every server";

    /// <summary>True for a bridge network of one node that leads to a LAN.</summary>
    public static bool Concerns(Network network) => network is { Home: not null, Spec: { Type: NetworkType.Bridge, Uplink: not NetworkSpec.NoUplink } };

    /// <summary>Returns the next command that takes a VM to a network that other nodes have too.</summary>
    /// <param name="network">See <see cref="Concerns"/>.</param>
    /// <param name="networks">The networks of the VM.</param>
    public static Remedy? NextFor(Network network, string vm, IEnumerable<string> networks, CatalogSnapshot now)
    {
        NetworkSpec spec = network.Spec;
        if (now.View.LanNetworks.FirstOrDefault(n => n.Spec.VlanId == spec.VlanId && n.Spec.Subnet.Contains(spec.Gateway)) is { } same)
        {
            return networks.Contains(same.Name)
                ? Remedy.Run($"kctl detach nic --vm {vm} {network.Name}")
                : Remedy.AttachNic(vm, same.Name);
        }

        // Two networks can share a bridge of the host, but neither a card nor a VLAN.
        bool isOnHostBridge = now.View.ParticipantsOf(network.Uid).Any(p => p.Fact.Connection is { } way && way.Uplink == way.Bridge);
        return isOnHostBridge
            ? KctlCommand.Of(
                new CreateNetworkRequest { Name = $"{network.Name}-all", Type = "bridge", AllNodes = true, GatewayIp = $"{spec.Gateway}/{spec.PrefixLength}" })
            : now.OtherNode(network.Home!.Value) is { } other ? KctlCommand.Of(network.Name, spec, other)
            : Remedy.ListNodes;
    }
}
