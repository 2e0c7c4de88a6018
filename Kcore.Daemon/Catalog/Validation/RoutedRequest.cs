using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using static Kcore.Daemon.Catalog.Errors;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Converts the request for a routed network into its specification. The checks use nothing but the request.</summary>
internal static class RoutedRequest
{
    private const string Example = "10.244.0.0/16";

    private const int DefaultNodePrefix = 24;

    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static NetworkSpec Check(string name, CreateNetworkRequest request)
    {
        if (!string.IsNullOrWhiteSpace(request.Encryption) && NetworkRequest.EncryptionOf(request.Encryption) != Encryption.None)
        {
            throw Invalid(
                "a routed network has no encryption of its own: without the mesh, its containers talk in clear text between hosts",
                Command(name),
                "on public addresses, the cluster switches the mesh on by itself",
                "elsewhere, kctl set cluster --mesh on does that");
        }

        // Even the neutral value of a field is refused, because a routed network has other values than a vxlan network by default.
        NetworkField? other =
            NetworkField.All.FirstOrDefault(row => !row.Types.HasFlag(NetworkTypes.Routed) && !row.WordsIn(request).IsEmpty);
        if (other is not null)
        {
            throw Invalid($"a routed network takes no {NetworkRequest.NameOf(other)}: each node has a subnet of its own", Command(name));
        }

        if (!IPNetwork.TryParse(request.PodCidr?.Trim() ?? "", out IPNetwork range) || range.BaseAddress.GetAddressBytes().Length != 4)
        {
            throw Invalid($"pod-cidr must be an IPv4 range such as {Example}, without host bits", Command(name), $"pod-cidr: {request.PodCidr ?? "(missing)"}");
        }

        int nodePrefix = request.NodePrefix ?? Math.Max(DefaultNodePrefix, range.PrefixLength + 1);
        if (range.PrefixLength < 8 || !NodeSubnets.IsPossible(range.PrefixLength, nodePrefix))
        {
            throw Invalid(
                $"a range of /{range.PrefixLength} cannot be divided into subnets of /{nodePrefix}", Command(name), "the range is /8 to /29, and has 2 to 4,096 subnets of at most /30");
        }

        // The gateway of the address pool is never assigned. The last address of the range is no address of a subnet's node.
        uint last = Ipv4.ToNumber(range.BaseAddress) | (uint.MaxValue >> range.PrefixLength);
        var bare = new NetworkSpec
        {
            Type = NetworkType.Vxlan,
            Gateway = Ipv4.ToAddress(last - 1),
            PrefixLength = range.PrefixLength,
            NodePrefix = nodePrefix,
            OutboundNat = true,

            // After a node was removed, its containers may still run. Its subnet is not assigned again before an operator confirms that they are gone.
            Reuse = AddressReuse.Quarantine,
            Adoption = Adoption.Off,
        };
        return NetworkSetting.Wanted(bare, request);
    }

    private static Remedy Command(string name) => Remedy.Declare($"kctl create network {name} --type routed --pod-cidr 10.244.0.0/16");
}
