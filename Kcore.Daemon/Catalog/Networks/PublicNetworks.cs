using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Tells users what the public addresses of the nodes mean for a network. Pure.</summary>
internal static class PublicNetworks
{
    private const string Trust = "if you trust that network, set trustedInterfaces in kcored.yaml there";

    public static IEnumerable<Finding> FindingsOf(CatalogSnapshot now)
    {
        // Most clusters have no public address, and can have a thousand networks.
        if (!now.View.Nodes.Values.Any(n => n.HasPublicTunnels))
        {
            yield break;
        }

        foreach (Network network in now.View.Networks.Values.Where(n => n is { Conflict: null, Spec.Type: NetworkType.Vxlan }))
        {
            NetworkSpec spec = network.Spec;
            string? clearText = ClearText(network.Name, spec, now);
            if (clearText is not null)
            {
                yield return FindingKinds.NotEncrypted.For(
                    network.Name,
                    clearText,
                    spec.IsRouted ? Remedy.TurnMeshOn : Remedy.Run($"kctl set network {network.Name} --encryption wireguard"))
                    .WithAdvice(Trust);
            }
        }
    }

    /// <param name="isEncryptionLeftOpen">True if the request did not name the encryption.</param>
    public static IEnumerable<string> WarningsForNew(string name, NetworkSpec spec, bool isEncryptionLeftOpen, CatalogSnapshot now)
    {
        if (isEncryptionLeftOpen && spec.Encryption != Encryption.None && now.View.ChosenEncryption is null)
        {
            NodeFact first = now.View.Nodes.Values.Where(n => n.HasPublicTunnels).OrderBy(n => n.Name, StringComparer.Ordinal).First();
            yield return $"network {name} is encrypted with WireGuard, because node {first.Name} has the public address {first.Vtep}; "
                + "--encryption none creates a network without encryption";
        }

        MeshNeed? need = MeshNeed.UnmetFor(name, spec, now);
        if (need is not null)
        {
            yield return $"{need}; the cluster switches the mesh on, and the network is ready after that";
            if (!now.View.Vms.IsEmpty)
            {
                yield return "VMs that run keep their larger MTU until they start again: their open TCP connections can hang";
            }
        }

        string? clearText = ClearText(name, spec, now);
        if (clearText is not null)
        {
            yield return clearText;
        }

        bool hasPublicSubnet = spec.HasGateway && AddressScope.IsPublic(spec.Gateway);
        bool hasPublicPrefix = spec.Prefix6 is not null && AddressScope.IsPublic(spec.Prefix6);
        if (spec is { Type: NetworkType.Vxlan, AllowsPublicAccess: false, Isolated: false } && (hasPublicSubnet || hasPublicPrefix))
        {
            yield return $"network {name} has public addresses, but other machines reach its guests only by forwarded ports; "
                + "--public-access opens all ports";
        }

        bool isOnPublicNic = NodesOf(spec, now).Any(n => n.Exposure.PublicNics.Count > 0);
        if (isOnPublicNic && spec is { Type: NetworkType.Bridge, Uplink: not NetworkSpec.NoUplink } && hasPublicSubnet)
        {
            yield return $"the guests of network {name} are in the public subnet {spec.Subnet}, so anybody can reach them; "
                + "a provider may block a server that sends frames with their MACs";
        }
    }

    public static IEnumerable<string> WarningsForChange(string name, NetworkSpec before, NetworkSpec spec, CatalogSnapshot now)
    {
        if (before.EncryptionInEffect == spec.EncryptionInEffect)
        {
            string? chosen = before.IsClearTextChosen == spec.IsClearTextChosen ? null : ClearText(name, spec, now);
            return chosen is null ? [] : [chosen];
        }

        return spec.Encryption == Encryption.None
            ? [ClearText(name, spec, now) ?? $"network {name} is no longer encrypted"]
            : ["guests that run keep their larger MTU until they start again, and may lose large packets other than those of TCP"];
    }

    /// <summary>Says that the tunnel packets of a network cross a public network unencrypted by a user's choice. Otherwise null.</summary>
    private static string? ClearText(string name, NetworkSpec spec, CatalogSnapshot now)
    {
        // A node accepts the tunnel packets of every member, also of one that does not have the network.
        bool hasPeers = now.View.Nodes.Keys.Count(node => IsMember(node, now)) > 1;
        bool isClear =
            spec is { Type: NetworkType.Vxlan, EncryptionInEffect: Encryption.None } && !MeshNeed.IsClearByDefault(spec, now.View);
        NodeFact? exposed = hasPeers && isClear ? Array.Find(NodesOf(spec, now), n => n.HasPublicTunnels) : null;
        return exposed is null
            ? null
            : $"network {name} is not encrypted, and node {exposed.Name} has the public address {exposed.Vtep}, "
                + "so strangers can read and forge its packets between the nodes";
    }

    /// <summary>Returns the nodes that can have guests of the network, ordered by name.</summary>
    private static NodeFact[] NodesOf(NetworkSpec spec, CatalogSnapshot now) =>
    [
        .. now.View.Nodes
            .Where(n => !n.Value.VxlanDisabled && spec.Nodes.Contains(n.Key) && IsMember(n.Key, now))
            .Select(n => n.Value)
            .OrderBy(n => n.Name, StringComparer.Ordinal),
    ];

    private static bool IsMember(NodeId node, CatalogSnapshot now) => now.Gossip.Members.Find(node) is not { Status: MemberStatus.Left };
}
