using System.Collections.Frozen;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>A network that crosses a public network in clear text without the mesh, although no user has chosen that. Pure.</summary>
/// <param name="Exposed">A node of the network with a public address.</param>
internal sealed record MeshNeed(string Network, NodeFact Exposed)
{
    /// <summary>Tells users how to end the need. It is never the suggested command, because it gives the encryption up.</summary>
    public string Allowing => $"if strangers may read its traffic: {ChooseClearText}";

    private Remedy ChooseClearText => Remedy.Run($"kctl set network {Network} --encryption none");

    /// <summary>Returns all needs, also those that the mesh meets.</summary>
    public static IEnumerable<MeshNeed> All(CatalogSnapshot now)
    {
        KeyValuePair<NodeId, NodeFact>[] exposed = ExposedNodes(now);
        return exposed is [] ? [] : Overlays(now.View).Select(n => For(n.Name, n.Spec, exposed, now.View)).OfType<MeshNeed>();
    }

    public static IEnumerable<MeshNeed> Unmet(CatalogSnapshot now) => IsMeshOn(now) ? [] : All(now);

    /// <summary>Returns null if the mesh is on, or if a network with this specification does not need it.</summary>
    public static MeshNeed? UnmetFor(string name, NetworkSpec spec, CatalogSnapshot now) =>
        IsMeshOn(now) ? null : For(name, spec, ExposedNodes(now), now.View);

    /// <summary>
    /// Returns the networks that no further node may set up until the mesh is on. Nodes that have reported on such a network keep it,
    /// because their guests may run. Older nodes would not wait, so the rule begins with the upgrade of the last one.
    /// </summary>
    public static FrozenSet<NetworkUid> ClosedToNewNodes(CatalogSnapshot now)
    {
        if (IsMeshOn(now) || now.AnyLacks(Feature.AutomaticMesh))
        {
            return [];
        }

        IEnumerable<Network> networks = HasUndescribedPublicMember(now)
            ? Overlays(now.View).Where(network => IsClearByDefault(network.Spec, now.View))
            : All(now).Select(need => now.View.Networks[need.Network]);
        return networks.Select(network => network.Uid).ToFrozenSet();
    }

    /// <summary>Returns the networks that a node does not set up until the mesh is on. It reports nothing about them meanwhile.</summary>
    public static FrozenSet<NetworkUid> WaitingOn(NodeId node, CatalogSnapshot now) =>
        ClosedToNewNodes(now).Where(network => now.View.PartOf(network, node) is null).ToFrozenSet();

    /// <summary>True if the network has no encryption, and neither its own setting nor that of the cluster asks for that.</summary>
    public static bool IsClearByDefault(NetworkSpec spec, CatalogView view) =>
        spec is { Type: NetworkType.Vxlan, EncryptionInEffect: Encryption.None, IsClearTextChosen: false }
        && view.ChosenEncryption != NetworkSpec.NameOf(Encryption.None);

    /// <summary>True if a node that should have the network has not set it up.</summary>
    public bool IsAwaited(CatalogSnapshot now) => now.ImpliedParticipants(now.View.Networks[Network]).Any();

    /// <summary>Returns the command that encrypts the network without the mesh. For a routed network, it only shows the network.</summary>
    public Remedy Encrypting(CatalogSnapshot now) => now.View.Networks[Network].Spec.IsRouted
        ? Remedy.ShowNetwork(Network)
        : Remedy.Run($"kctl set network {Network} --encryption wireguard");

    public override string ToString() =>
        $"network {Network} needs the encryption of the mesh, because node {Exposed.Name} has the public address {Exposed.HostAddress}";

    private static bool IsMeshOn(CatalogSnapshot now) => MeshSetting.Of(now).IsOn;

    private static IEnumerable<Network> Overlays(CatalogView view) =>
        view.Networks.Values.Where(n => n is { IsOverlay: true, Conflict: null });

    private static MeshNeed? For(string name, NetworkSpec spec, KeyValuePair<NodeId, NodeFact>[] exposed, CatalogView view)
    {
        NodeFact? first = IsClearByDefault(spec, view) ? Array.Find(exposed, node => spec.Nodes.Contains(node.Key)).Value : null;
        return first is null ? null : new MeshNeed(name, first);
    }

    /// <summary>
    /// Returns the nodes that have <see cref="NodeFact.HasPublicTunnels"/> without the mesh, ordered by name. A single node has no tunnel.
    /// Any second member counts, also a witness, because a node accepts tunnel packets with its address.
    /// </summary>
    private static KeyValuePair<NodeId, NodeFact>[] ExposedNodes(CatalogSnapshot now)
    {
        KeyValuePair<NodeId, NodeFact>[] members =
            [.. now.View.Nodes.Where(node => now.Gossip.Members.Find(node.Key) is not { Status: MemberStatus.Left })];
        return members.Length < 2
            ? []
            : [.. members.Where(node => IsExposed(node.Value)).OrderBy(n => n.Value.Name, StringComparer.Ordinal)];

        static bool IsExposed(NodeFact node) =>
            !node.VxlanDisabled && !node.Exposure.TrustsAdvertised && AddressScope.IsPublic(node.HostAddress);
    }

    /// <summary>A new node knows the members before their facts, and publishes its own only after its first pass.</summary>
    private static bool HasUndescribedPublicMember(CatalogSnapshot now)
    {
        Member[] active = [.. now.Gossip.Members.Members.Where(member => member.IsActive)];
        return active.Length > 1
            && active.Any(member => AddressScope.IsPublic(member.Endpoint.Address))
            && active.Any(member => !now.View.Nodes.ContainsKey(member.Id));
    }
}
