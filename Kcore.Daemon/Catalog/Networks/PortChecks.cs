using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>
/// Checks whether ports can be published. An address, port and protocol can lead to only one guest. The checks use only the catalog, so every node gets the same
/// result.
/// </summary>
internal static class PortChecks
{
    private const int VxlanPort = 4789;

    /// <summary>Number of ports that are tried for a suggestion.</summary>
    private const int OtherPorts = 100;

    /// <param name="home">The only node of the network. Null for a vxlan network.</param>
    /// <exception cref="RefusedException">FailedPrecondition or AlreadyExists; the message names the owner of the port.</exception>
    public static void Check(string name, NetworkSpec spec, NodeId? home, CatalogSnapshot now)
    {
        if (spec.Ports.Rules.IsEmpty)
        {
            return;
        }

        Network[] others = [.. now.View.AllNetworks.Where(n => !n.Spec.Ports.Rules.IsEmpty && (n.Name != name || n.Home != home))];
        IEnumerable<NodeId> hosts = home is { } only ? [only] : now.View.Nodes.Keys.Where(spec.Nodes.Contains).Order();
        foreach (NodeId host in hosts)
        {
            // Null stands for the address of a node that has not announced it yet.
            IEnumerable<IPAddress?> Addresses(PublishRule rule, NetworkSpec network) => PortAddresses.Of(rule, network, host, now.View).DefaultIfEmpty();
            foreach ((PublishRule rule, IPAddress? external) in On(spec, host, now).SelectMany(r => Addresses(r, spec), (r, a) => (r, a)))
            {
                bool Takes(Network network) => IsOn(network, host)
                    && On(network.Spec, host, now).Any(r => rule.Overlaps(r) && Addresses(r, network.Spec).Contains(external));
                if (Array.Find(others, Takes) is { } other)
                {
                    throw InUse(ErrorCode.AlreadyExists, rule, $"port {rule.Port}/{rule.ProtocolName} of {external} is forwarded by network '{other.Name}'");
                }

                bool udp = rule.Protocol == TransportProtocol.Udp;
                if (now.Gossip.Members.Find(host) is { } member
                    && Equals(external, now.HostAddressOf(member))
                    && (rule.Port == member.Endpoint.Port || (udp ? rule.Port == VxlanPort : rule.Port == member.RaftPort)))
                {
                    throw InUse(ErrorCode.FailedPrecondition, rule, $"port {rule.Port}/{rule.ProtocolName} of {external} is Kcore's own");
                }
            }
        }
    }

    /// <summary>Checks the programs of this host, if the network is here. The port rules of <paramref name="present"/> are published already.</summary>
    /// <exception cref="RefusedException">FailedPrecondition; the message names the program.</exception>
    public static void CheckPrograms(NetworkSpec spec, PortRules present, NodeId self, CatalogSnapshot now)
    {
        HostPorts ports = new();
        IPAddress? external = spec.Nodes.Contains(self) ? LocalNetworkChecks.ExternalOf(spec, self, now.View) : null;
        IPAddress[] second = external is null || spec.Prefix6 is null || spec.HasExternalIp ? [] : [.. UnderlayWatch.Ipv6Beside(external)];
        foreach (PublishRule rule in external is null ? [] : Added(On(spec, self, now), present))
        {
            foreach (IPAddress address in PortAddresses.Of(rule, spec, self, now.View).Concat(second))
            {
                if (ports.HolderOf(rule.Protocol, address, rule.Port) is { } holder)
                {
                    throw InUse(ErrorCode.FailedPrecondition, rule, $"port {rule.Port}/{rule.ProtocolName} of {address} is in use by {holder}");
                }
            }
        }
    }

    /// <summary>Checks a port at which all nodes are about to listen, at all their addresses.</summary>
    /// <exception cref="RefusedException">AlreadyExists: a guest would lose the port.</exception>
    public static void CheckUnpublished(TransportProtocol protocol, int port, CatalogSnapshot now)
    {
        foreach (Network network in now.View.AllNetworks)
        {
            if (network.Spec.Ports.Rules.FirstOrDefault(r => r.Protocol == protocol && r.Port == port) is { } rule)
            {
                throw Errors.Exists(
                    $"port {port}/{rule.ProtocolName} is forwarded by network '{network.Name}'",
                    Remedy.ShowNetwork(network.Name), rule.ToString(), "another port is possible");
            }
        }
    }

    /// <summary>Returns a network with the present names of the hosts in its port rules. A host that has left the cluster keeps its last name.</summary>
    public static NetworkSpec Named(NetworkSpec spec, CatalogSnapshot now) => spec.Ports.HostIds is null ? spec : spec with
    {
        Ports = PortRules.Sorted(spec.Ports.Rules.Select(r => r.HostId is { } host && now.Gossip.Members.Find(host) is { Name: var name } ? r with { Host = name } : r)),
    };

    /// <summary>Returns the requested port rules with the ids and the usual names of their hosts.</summary>
    /// <param name="present">The network as it is, after <see cref="Named"/>. Null for a new one. The hosts of its rules may have left the cluster.</param>
    /// <param name="hasIpv6">Whether the network is to have IPv6.</param>
    /// <exception cref="RefusedException">NotFound: there is no such host. AlreadyExists: two rules name the same host in different ways, and the same port.</exception>
    public static PortRules Settled(PortRules ports, NetworkSpec? present, bool hasIpv6, CatalogSnapshot now)
    {
        // If the request gives the network IPv6, all ports open at IPv6 addresses. Otherwise those that an older version published stay closed there.
        bool opens = present?.Prefix6 is null || !hasIpv6;
        return PublishText.Arrange(
            [.. ports.Rules.Select(WithSpellingOfNic).Select(Settle).Select(r => opens ? r with { AtIpv6 = true } : r).Distinct()]);

        // Firewall groups and the DNS ignore case, so users expect that here too.
        PublishRule WithSpellingOfNic(PublishRule rule)
        {
            string[] alike =
                [.. now.View.Nics.Select(n => n.Fact.Name).Where(name => name.Equals(rule.Nic, StringComparison.OrdinalIgnoreCase))];
            return alike is [] || alike.Contains(rule.Nic) ? rule : rule with { Nic = alike[0] };
        }

        PublishRule Settle(PublishRule rule)
        {
            PublishRule? known = Known(rule);
            if (rule.Host is not { } host || (known is not null && HostOf(known, now) is not null))
            {
                return known ?? rule;
            }

            if (now.FindNode(host) is not { } node)
            {
                return known
                    ?? throw Errors.NotFound($"node '{host}' is not known", Remedy.ListNodes, $"publish: {rule}");
            }

            PublishRule settled = rule with { Host = now.NameOf(node), HostId = node };
            return settled with { AtIpv6 = Known(settled) is not { AtIpv6: false }, OnAllCards = Known(settled) is not { OnAllCards: false } };
        }

        // A rule that only gets another target, as after the rename of a VM, keeps its host and its addresses.
        PublishRule? Known(PublishRule rule) => present?.Ports.Rules
            .Select(r => r.Nic is null || rule.Nic is null ? r : r with { Nic = rule.Nic })
            .FirstOrDefault(r => r.ToString() == rule.ToString());
    }

    /// <summary>Returns the command that publishes what a request adds to an existing network.</summary>
    public static Remedy Command(CreateNetworkRequest request, PortRules present) =>
        Remedy.Publish([.. Added(NetworkRequest.Check(request).Spec.Ports.Rules, present).Select(rule => $"{rule}")], request.Name.Trim());

    private static IEnumerable<PublishRule> Added(IEnumerable<PublishRule> rules, PortRules present) => rules.ExceptBy(present.Rules.Select(r => r.ToString()), r => r.ToString());

    /// <summary>Whether a node forwards a port at its own addresses.</summary>
    public static bool IsOpenOn(PublishRule rule, Network network, NodeId host, CatalogSnapshot now) =>
        IsOn(network, host) && (network.Home is not null || now.View.Nodes.GetValueOrDefault(host) is { VxlanDisabled: false }) && IsFor(rule, host, now);

    private static bool IsOn(Network network, NodeId host) => network.Home is { } home ? home == host : network.Spec.Nodes.Contains(host);

    /// <summary>Returns the port rules that concern a node. A host that was installed again has a new id, and takes over the rules for its name.</summary>
    public static ImmutableArray<PublishRule> On(NetworkSpec spec, NodeId host, CatalogSnapshot now) => spec.Ports.Hosts is null
        ? spec.Ports.Rules
        : [.. spec.Ports.Rules.Where(r => IsFor(r, host, now))];

    /// <summary>True if the rule names this node or none.</summary>
    public static bool IsFor(PublishRule rule, NodeId host, CatalogSnapshot now) =>
        HostOf(rule, now) is { } only ? only == host : rule.Host is null || rule.Host == now.NameOf(host);

    /// <summary>Returns the node that a rule names by its id. Null if there is no id, or if the node has left the cluster.</summary>
    private static NodeId? HostOf(PublishRule rule, CatalogSnapshot now) =>
        rule.HostId is { } host && now.View.Nodes.ContainsKey(host) && now.Gossip.Members.Find(host) is not { Status: MemberStatus.Left } ? host : null;

    /// <summary>The error for a published port that something else has. The ports after it are tried.</summary>
    private static NetworkConflictException InUse(ErrorCode code, PublishRule rule, string message) => new(
        code,
        message,
        [rule.ToString(), "another port or --external-ip is possible"],
        OtherPortsFor(rule, rule.Port + 1));

    /// <summary>Returns changes of a request that give one of its rules another port, beginning with <paramref name="first"/>.</summary>
    public static IEnumerable<Func<CreateNetworkRequest, CreateNetworkRequest>> OtherPortsFor(PublishRule rule, int first) =>
        Enumerable.Range(first, OtherPorts).Select(Func<CreateNetworkRequest, CreateNetworkRequest> (port) =>
            r => r with { Publish = [.. (r.Publish ?? []).Select(text => Moved(text, rule, port))] });

    /// <summary>Replaces the port in the text of a rule, if this is the rule.</summary>
    private static string Moved(string text, PublishRule rule, int port)
    {
        string[] parts = text.Split(':');
        int index = parts.Length - 3;
        if (index >= 0 && parts[index].Trim() == rule.Port.ToString(CultureInfo.InvariantCulture) && (index == 0 || parts[0].Trim() == rule.Host))
        {
            parts[index] = port.ToString(CultureInfo.InvariantCulture);
        }

        return string.Join(':', parts);
    }
}
