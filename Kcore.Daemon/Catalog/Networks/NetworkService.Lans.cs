using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

// Bridge networks on all nodes, and changes of uplinks.
internal sealed partial class NetworkService
{
    /// <summary>The uplink in a change that lets Kcore choose the device again.</summary>
    private const string AutomaticUplink = "auto";

    /// <summary>Returns the request that describes a network as it is. Removed nodes are left out.</summary>
    /// <param name="targetNode">As for <see cref="NetworkRequest.Of"/>.</param>
    public static CreateNetworkRequest RequestOf(string name, NetworkSpec spec, string? targetNode, CatalogSnapshot now)
    {
        (NodeId Node, string Device)[] entries = [.. spec.NodeUplinks.Entries.Where(e => now.MemberOf(e.Node) is not null)];
        return NetworkRequest.Of(name, spec, targetNode) with
        {
            NodeUplinks = entries.Length == 0 ? null : entries.ToImmutableSortedDictionary(e => KeyOf(e.Node, now), e => e.Device, StringComparer.Ordinal),
        };
    }

    /// <summary>Returns the name of a node, or its id if another node has the same name.</summary>
    private static string KeyOf(NodeId node, CatalogSnapshot now) =>
        now.Members.Any(m => m.Id != node && m.Name == now.NameOf(node)) ? node.ToString() : now.NameOf(node);

    /// <summary>Applies the uplink of a change to the request that describes the network.</summary>
    /// <param name="targetNode">In a network on all nodes, the only node whose uplink changes.</param>
    private static CreateNetworkRequest WithUplink(CreateNetworkRequest network, string? uplink, string? targetNode, CatalogSnapshot now)
    {
        if (uplink is null)
        {
            return network;
        }

        string? device = uplink.Trim() is "" or AutomaticUplink ? null : uplink;
        if (network.AllNodes != true || Target(targetNode, now) is not { } node)
        {
            return network with { Uplink = device };
        }

        ImmutableSortedDictionary<string, string> others = (network.NodeUplinks ?? LabelText.None).Remove(KeyOf(node, now));
        return network with { NodeUplinks = device is null ? others : others.Add(KeyOf(node, now), device) };
    }

    /// <summary>Completes a network on all nodes with what the request leaves open: from the existing network, otherwise from this host.</summary>
    /// <exception cref="RefusedException">The request names an unknown node or a witness.</exception>
    private NetworkSpec CompletedLan(NetworkSpec spec, CreateNetworkRequest request, NetworkSpec? existing, CatalogSnapshot now)
    {
        NodeUplinks uplinks = request.NodeUplinks is null ? existing?.NodeUplinks ?? NodeUplinks.None : NodeUplinks.None;
        foreach ((string name, string device) in request.NodeUplinks ?? LabelText.None)
        {
            NodeId node = Target(name, now)
                ?? throw Errors.Invalid("nodeUplinks has an empty name", Remedy.ListNodes);
            Witnesses.Exclude(node, now, "networks", "--target-node");
            uplinks = uplinks.With(node, device.Trim());
        }

        spec = spec with { NodeUplinks = uplinks };

        // A witness can be in another LAN than the servers.
        return spec.HasGateway ? spec
            : existing is not null ? spec with { Gateway = existing.Gateway, PrefixLength = existing.PrefixLength }
            : self.IsWitness ? spec
            : devices.WithGateway(spec, self.Id);
    }

    /// <summary>Checks that the nodes of a network can use its uplinks.</summary>
    /// <param name="before">Null for a new network.</param>
    private void CheckUplinks(string name, NodeId? home, NetworkSpec spec, NetworkSpec? before, CatalogSnapshot now)
    {
        if (home is not null)
        {
            if (home == self.Id)
            {
                devices.Check(spec);
            }

            return;
        }

        foreach (NodeId node in now.View.Nodes.Keys.Append(self.Id).Where(n => !now.IsWitness(n)))
        {
            LocalNetworkChecks.CheckUplinkFree(name, spec, node, now);
        }

        // Other nodes report their devices in the state of the network.
        if (!self.IsWitness && (before is null || before.UplinkOf(self.Id) != spec.UplinkOf(self.Id)))
        {
            devices.CheckLan(spec, self.Id);
        }
    }

    /// <summary>Returns the command that makes an existing network match a request.</summary>
    private static Remedy ChangeCommand(CreateNetworkRequest request, Network network, Decision decision, CatalogSnapshot now) =>
        !decision.Changes.Contains("uplink") ? PortChecks.Command(request, network.Spec.Ports)
        : network.Home is { } home
            ? Remedy.Run($"kctl set network {network.Name} --uplink {request.Uplink ?? AutomaticUplink} --target-node {now.NameOf(home)}")
        : Remedy.Run($"kctl set network {network.Name} --uplink {request.Uplink ?? AutomaticUplink}");
}
