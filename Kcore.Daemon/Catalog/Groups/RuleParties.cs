using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>The other end of a connection, as the rules of a guest see it.</summary>
/// <param name="Guests">The NICs that have the address. Empty if Kcore has not assigned it, or if a host has translated it.</param>
internal sealed record Party(IPAddress Address, string[] Guests);

/// <summary>
/// Says whom a rule means on one node. A name stands for the firewall group with this name. Without such a group, <c>host</c> stands for
/// the hosts, and any other name for the guest that has it. Pure.
/// </summary>
internal sealed class RuleParties(CatalogView view, NodeId node)
{
    private ImmutableArray<DualStack> DualStacks => field.IsDefault ? field = DualStack.On(node, view) : field;

    /// <summary>
    /// Guests of the nat networks of other nodes are missing, because their packets arrive with the address of that node.
    /// </summary>
    private ILookup<IPAddress, string> Guests => field ??= (
        from network in view.AllNetworks
        where network.Home is null || network.Home == node
        from guest in view.NicsOf(network.Uid).Select(nic => (nic.Fact.Name, Address: view.AddressOf(nic.Fact)))
        where guest.Address is { AddressFamily: AddressFamily.InterNetwork }
        from address in Ipv6.BothOf(network.Prefix6, guest.Address)
        select (guest.Name, Address: address))
        .Concat(view.Floating.Where(shared => shared.AssignedTo is null).Select(shared => (Name: shared.Holder, shared.Address)))
        .ToLookup(guest => guest.Address, guest => guest.Name);

    /// <summary>The addresses of a host in its LANs, as far as the catalog has them.</summary>
    public static IEnumerable<IPAddress> AddressesOf(NodeFact host) =>
        [host.HostAddress, .. host.CardAddresses.All, .. host.Links.Select(end => end.Address)];

    public Party At(IPAddress address) => new(address, [.. Guests[address]]);

    /// <summary>True if the rule covers a connection to this port, whose other end is this party.</summary>
    /// <remarks>The hosts themselves need no rule, so <c>host</c> admits nobody else who arrives under their address.</remarks>
    public bool Allows(GroupRule rule, PortRange port, Party other, bool isOutgoing) =>
        rule.Covers(port) && (rule.NamesHosts(view.Groups) ? isOutgoing && IsHost(other.Address) : Means(rule, other));

    /// <summary>
    /// Returns the addresses that a rule names, also by the name of a group or a guest. Empty for <c>any</c> and <c>host</c>.
    /// </summary>
    public IEnumerable<IPNetwork> RangesOf(GroupRule rule)
    {
        Group? named = rule.Name is null ? null : Group.Named(rule.Name, view.Groups);
        return named is null
            ? rule.RangesIn(DualStacks)
            : Guests.Where(guests => guests.All(named.Includes)).Select(guests => GroupRule.RangeOf(guests.Key));
    }

    /// <summary>True for an address of a node, of the cluster or of a gateway.</summary>
    public bool IsHost(IPAddress address) =>
        view.Nodes.Values.Any(fact => AddressesOf(fact).Contains(address))
        || address.Equals(ClusterAddress.Of(view))
        || view.AllNetworks.Any(network => network.Spec is not { Type: NetworkType.Bridge, IsTranslated: false }
            && Ipv6.BothOf(network.Prefix6, network.Spec.Gateway).Contains(address));

    /// <summary>Returns how a new rule names the party: by its group, else by its own name, else by its address.</summary>
    public string NameOf(Party other, bool isOutgoing)
    {
        if (isOutgoing && IsHost(other.Address) && Group.Named(GroupRule.Hosts, view.Groups) is null)
        {
            return GroupRule.Hosts;
        }

        IEnumerable<string> names = view.Groups.Select(group => group.Name).Concat(other.Guests.Select(Owner));
        string? name = names.FirstOrDefault(name => !GroupRule.IsKeyword(name) && Includes(name, other.Guests));
        return name ?? GroupRule.TextOf(other.Address);

        static string Owner(string nic) => GuestPattern.OwnerOf(nic).ToString();
    }

    /// <summary>Returns the rules with a name that stands for nobody at present.</summary>
    public IEnumerable<GroupRule> Unmatched(IEnumerable<GroupRule> rules) =>
        from rule in rules
        where rule.Name is not null && !rule.NamesHosts(view.Groups) && view.Groups.All(other => other.Name != rule.Name)
        where !view.Nics.Any(nic => GuestPattern.Matches(rule.Name!, nic.Fact.Name))
        select rule;

    private bool Means(GroupRule rule, Party other) => rule switch
    {
        { IsForAnybody: true } => true,
        { Name: null } => rule.RangesIn(DualStacks).Any(range => range.Contains(other.Address)),
        _ => Includes(rule.Name, other.Guests),
    };

    /// <summary>If guests on networks that do not reach each other have the same address, the name must include all of them.</summary>
    private bool Includes(string name, string[] guests) =>
        guests.Length > 0 && Group.Named(name, view.Groups) is { } named && guests.All(named.Includes);
}
