using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.ClusterAddresses;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>A guest, a node, or an address outside of the cluster.</summary>
/// <param name="Name">As it stands in a sentence.</param>
/// <param name="Address">Null if the catalog has none of the wanted family.</param>
/// <param name="Node">Null for an address outside.</param>
internal sealed record TraceEnd(string Name, IPAddress? Address, NodeId? Node = null, TracedGuest? Guest = null)
{
    public bool IsNode => Node is not null && Guest is null;

    /// <summary>
    /// The node whose subnet of a routed network has the address. Kcore knows nothing else about a pod, so it counts as outside.
    /// </summary>
    public NodeId? PodNode { get; init; }

    /// <summary>The node at which the packets of this end enter the cluster. Null for a machine outside.</summary>
    public NodeId? Host => Node ?? PodNode;
}

/// <param name="Vm">Null for a container or another guest that Kcore does not run.</param>
internal sealed record TracedGuest(NicFact Nic, Network Network, VmFact? Vm)
{
    public bool IsInLan => Network.Spec is { Type: NetworkType.Bridge, IsTranslated: false };

    /// <summary>The command that leads into the guest, or as near as Kcore can.</summary>
    public Remedy Inspect => Vm is null ? Remedy.ShowNic(Nic.Name, Network.Name) : Remedy.OpenConsole(Vm.Name);
}

/// <summary>Finds everything in the catalog that a name or an address can mean. Pure.</summary>
internal sealed class TraceEnds(CatalogSnapshot now, bool isIpv6)
{
    private readonly Lazy<ILookup<(NodeId, AttachmentId), VmFact>> _vms = new(() => now.View.Vms
        .SelectMany(vm => vm.Fact.Attachments, (vm, attachment) => (Key: (vm.Node, attachment), Vm: vm.Fact))
        .ToLookup(nic => nic.Key, nic => nic.Vm));

    private CatalogView View => now.View;

    /// <summary>Empty if nothing has the name, or if the address is a free one of a network.</summary>
    public TraceEnd[] Of(GivenEnd given) => given.Address is null ? [.. Named(given.Text)] : [.. At(given.Address)];

    /// <summary>Returns the network in which only Kcore assigns this address, or null. Guests that may spoof can take any.</summary>
    public Network? AssignerOf(IPAddress address) => View.AllNetworks.FirstOrDefault(network =>
        network.Spec is { IsRouted: false, Type: not NetworkType.Bridge } && Contains(network, address)
        && !View.NicsOf(network.Uid).Any(nic => nic.Fact.AllowSpoofing));

    public static bool Contains(Network network, IPAddress address) =>
        network.Spec.Subnet.Contains(address) || network.Prefix6?.Contains(address) == true;

    /// <summary>Returns the guest and its port to which a node forwards a port, or null.</summary>
    public (TraceEnd Guest, TracedPort Port)? Behind(TraceEnd node, TracedPort port)
    {
        IEnumerable<(TraceEnd Guest, TracedPort Port)?> forwarded =
            from network in View.AllNetworks
            from rule in network.Spec.Ports.Rules
            where rule.Port == port.Number && (rule.Protocol == TransportProtocol.Udp) == port.IsUdp
            where IsOpenAt(node, rule, network)
            from guest in rule.Floating is null ? TargetsOf(rule, network) : At(rule.Floating)
            where guest.Guest?.Network.Uid == network.Uid
            select ((TraceEnd, TracedPort)?)(guest, port with { Number = rule.TargetPort });
        return forwarded.FirstOrDefault();
    }

    private bool IsOpenAt(TraceEnd node, PublishRule rule, Network network) => node.Address!.Equals(ClusterAddress.Of(View))
        ? ClusterPorts.Contains(rule, network, now)
        : PortChecks.IsOpenOn(rule, network, node.Node!.Value, now)
            && PortAddresses.Of(rule, network.Spec, node.Node.Value, View).Contains(node.Address);

    private IEnumerable<TraceEnd> TargetsOf(PublishRule rule, Network network) => View.NicsOf(network.Uid)
        .Where(nic => rule.Nic is null ? View.NicsOf(network.Uid).Take(2).Count() == 1 : nic.Fact.Name == rule.Nic).SelectMany(Guest);

    private IEnumerable<TraceEnd> Named(string text)
    {
        (string? kind, string name) = text.Split('/', 2) is [var before, var after] ? (before.ToLowerInvariant(), after) : (null, text);
        TraceEnd[] guests = kind is null or "vm" or "nic" ? [.. GuestsNamed(name)] : [];
        return guests.Length > 0 || kind is not (null or "node")
            ? guests
            : View.Nodes.Keys.Where(node => Same(now.NameOf(node), name)).Select(node => Host(node, isIpv6 ? null : AddressOf(node)));
    }

    /// <summary>Takes <c>NAME@NODE</c>, and the names of the DNS: <c>NAME.NETWORK.kcore.internal</c>, or its beginning.</summary>
    private IEnumerable<TraceEnd> GuestsNamed(string text)
    {
        string[] parts = text.Split('@', 2);
        string wanted = parts[0].TrimEnd('.');
        return
            from nic in View.Nics
            where parts.Length == 1 || Same(now.NameOf(nic.Node), parts[1])
            let domain = View.NetworksByUid.GetValueOrDefault(nic.Fact.Network)?.Name
            let own = (string[])[nic.Fact.Name, GuestPattern.OwnerOf(nic.Fact.Name).ToString(), .. nic.Fact.Aliases?.Split(' ') ?? []]
            where own.Any(name => IsNameOf(wanted, name, domain))
            from guest in Guest(nic)
            select guest;
    }

    private static bool IsNameOf(string wanted, string name, string? network) =>
        wanted.StartsWith(name, StringComparison.OrdinalIgnoreCase)
        && ((string[])["", $".{network}", $".{network}.{DerivedNames.GuestDomain}", $".{DerivedNames.GuestDomain}"])
            .Any(domain => Same(wanted[name.Length..], domain));

    private IEnumerable<TraceEnd> At(IPAddress address)
    {
        IEnumerable<TraceEnd> floating =
            from shared in View.Floating
            where shared.AssignedTo is null && shared.Address.Equals(address)
            from guest in View.Named(shared.Claim.Network, shared.Holder).SelectMany(Guest)
            select guest with { Address = address };
        TraceEnd[] known =
        [
            .. View.Nics.SelectMany(Guest).Where(guest => address.Equals(guest.Address)),
            .. floating,
            .. View.Nodes.Keys.Where(node => Has(node, address)).Select(node => Host(node, address)),
        ];
        return known.Length > 0 || AssignerOf(address) is not null
            ? known
            : [new TraceEnd(address.ToString(), address) { PodNode = PodNodeOf(address) }];
    }

    private NodeId? PodNodeOf(IPAddress address)
    {
        IEnumerable<NodeId?> nodes =
            from network in View.Networks.Values
            where network.Spec.IsRouted && Contains(network, address)
            from lease in View.LeasesOf(network.Uid)
            let subnet = NodeSubnets.Of(network.Spec, lease.Address)
            where subnet.Contains(address) || (network.Prefix6 is { } prefix && NodeSubnets.Ipv6Of(prefix, subnet).Contains(address))
            select (NodeId?)lease.Node;
        return nodes.FirstOrDefault(node => View.Nodes.ContainsKey(node!.Value));
    }

    private bool Has(NodeId node, IPAddress address)
    {
        NodeFact fact = View.Nodes[node];
        bool isGateway = View.AllNetworks.Any(network => (network.IsOverlay || (network.Spec.IsTranslated && network.Home == node))
            && Ipv6.BothOf(network.Prefix6, network.Spec.Gateway).Contains(address));
        bool isExternal = View.LocalNetworks.Any(network => network.Home == node && address.Equals(network.Spec.ExternalIp));
        bool isOfCluster = AddressElection.FactOf(node, now) is { Holds: true } held && held.Address.Equals(address)
            && now.MemberOf(node)?.IsActive == true;
        return address.Equals(fact.HostAddress) || address.Equals(fact.Vtep) || fact.CardAddresses.All.Contains(address)
            || isGateway || isExternal || isOfCluster;
    }

    /// <summary>A host without IPv4 has only its address in the mesh.</summary>
    private IPAddress AddressOf(NodeId node) => IPAddress.IsLoopback(View.Nodes[node].HostAddress)
        ? View.Nodes[node].Vtep
        : View.Nodes[node].HostAddress;

    private TraceEnd Host(NodeId node, IPAddress? address) => new($"node {now.NameOf(node)}", address, node);

    private IEnumerable<TraceEnd> Guest(HostedNic nic)
    {
        NicFact fact = nic.Fact;
        if (!View.NetworksByUid.TryGetValue(fact.Network, out Network? network))
        {
            yield break;
        }

        IPAddress? address = View.Leases.GetValueOrDefault(fact.AttachmentId)?.Address ?? fact.Address ?? fact.Learnt.V4;
        if (isIpv6)
        {
            address = network.Prefix6 is { } prefix && address is not null && fact.HasIpv6
                ? Ipv6.AddressOf(prefix, address)
                : fact.Learnt.V6;
        }

        VmFact? vm = _vms.Value[(nic.Node, fact.AttachmentId)].FirstOrDefault();
        yield return new TraceEnd(vm?.Name ?? fact.Name, address, nic.Node, new TracedGuest(fact, network, vm));
    }

    private static bool Same(string one, string other) => one.Equals(other, StringComparison.OrdinalIgnoreCase);
}
