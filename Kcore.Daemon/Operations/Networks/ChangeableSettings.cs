using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Finds the settings that <c>kctl set network</c> accepts for a network. Pure.</summary>
internal static class ChangeableSettings
{
    public static ImmutableArray<string> Of(Network network)
    {
        NetworkTypes type = Enum.Parse<NetworkTypes>(network.Spec.TypeName, ignoreCase: true);
        IEnumerable<string> members =
            NetworkField.All.Where(row => row.ChangeHelp is not null && row.Types.HasFlag(type)).Select(row => row.Member);
        return network.Name == NetworkService.DefaultName ? [] : [.. members.Where(member => Applies(member, network.Spec))];
    }

    /// <summary>Some types take a member only with the value that they have anyway.</summary>
    private static bool Applies(string member, NetworkSpec spec) => member switch
    {
        "dhcp" => spec.Type == NetworkType.Vxlan,
        "ipv6" or "ipv6Prefix" => spec.Type != NetworkType.Bridge,
        "enableOutboundNat" => spec.Type != NetworkType.Nat && !spec.AllNodes,
        "externalIp" => !spec.AllNodes,
        "vlanRouter" => spec.VlanId != 0,
        _ => true,
    };
}
