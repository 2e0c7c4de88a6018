using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Decides which NICs can have VLANs. Pure.</summary>
internal static class TrunkRules
{
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static VlanList Read(string? text) => VlanList.Read(text) switch
    {
        (_, { } fault) => throw Errors.Invalid($"vlans is not valid: {fault}", "for example: 10,20-29, all or none"),
        var (list, _) => list,
    };

    /// <summary>The tags of a trunk in a VLAN would be inner tags, which a switch can take for outer ones.</summary>
    public static bool CarriesTrunks(NetworkSpec spec) => FiltersTags(spec) && spec.VlanId == 0;

    /// <summary>True if frames of guests reach a switch, which would put them into the VLAN of their tag.</summary>
    public static bool FiltersTags(NetworkSpec spec) =>
        spec is { Type: NetworkType.Bridge, IsTranslated: false, Uplink: not NetworkSpec.NoUplink };

    /// <summary>Checks VLANs that a NIC does not have yet.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: the network carries no trunks.</exception>
    public static void Check(string nic, VlanList vlans, Network network, CatalogSnapshot now)
    {
        if (!vlans.IsEmpty && !CarriesTrunks(network.Spec))
        {
            throw WrongNetwork(nic, network, now.View);
        }
    }

    private static RefusedException WrongNetwork(string nic, Network network, CatalogView view)
    {
        string cause = network.Spec switch
        {
            { Type: not NetworkType.Bridge } => $"is of type {network.Spec.TypeName}",
            { VlanId: > 0 and var id } => $"is in VLAN {id} itself",
            _ => "has no uplink, and passes all tagged frames of all its guests",
        };
        string message = $"NIC '{nic}' cannot have VLANs, because network '{network.Name}' {cause}";
        if (view.AllNetworks.Where(n => CarriesTrunks(n.Spec)).Select(n => n.Name).Order(StringComparer.Ordinal).FirstOrDefault() is { } lan)
        {
            return Errors.Precondition(message, Remedy.ShowNetwork(lan), $"a NIC on network '{lan}' can have VLANs: use --network {lan}");
        }

        string free = Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? "lan" : $"lan{i}").First(name => view.AllNetworks.All(n => n.Name != name));
        return Errors.Precondition(
            message,
            Remedy.Declare($"kctl create network {free} --type bridge --all-nodes"),
            "a trunk needs a bridge network with an uplink that is in no VLAN");
    }
}
