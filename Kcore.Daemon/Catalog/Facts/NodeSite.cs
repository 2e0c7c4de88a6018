using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>
/// What a node announces about its site: either a name, or the inputs of the default. <see cref="Sites"/> compares them.
/// </summary>
/// <param name="Name">The setting <c>node.site</c>.</param>
/// <param name="Subnet">The subnet of the host's own address.</param>
/// <param name="PublicAddress">The address under which other nodes see a host behind NAT. Two offices can have the same subnet.</param>
internal sealed record NodeSite(string? Name, IPNetwork? Subnet, IPAddress? PublicAddress)
{
    /// <returns>Null for a host that has neither the setting nor an address.</returns>
    public static NodeSite? Of(string? setting, IPNetwork? subnet, IPAddress? publicAddress)
    {
        if (setting is not null)
        {
            return new NodeSite(setting.ToLowerInvariant(), Subnet: null, PublicAddress: null);
        }

        return subnet is null ? null : new NodeSite(Name: null, subnet, publicAddress);
    }

    public override string ToString() => Name ?? (PublicAddress is null ? $"{Subnet}" : $"{Subnet}@{PublicAddress}");
}
