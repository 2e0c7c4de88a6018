using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>Describes groups, and the connections that their rules refused at the guests of this node.</summary>
internal sealed class GroupReports(CatalogHub catalog, DataplaneReports kernel) : IFindingSource
{
    /// <summary>A scan can cause hundreds of refusals. The most frequent ones are enough to find its source.</summary>
    private const int FindingsMax = 10;

    public IEnumerable<Finding> Findings => Of(catalog.Current.Current, kernel.Status.Current.Groups);

    /// <param name="guest">Selects the groups that limit this guest. Null selects all.</param>
    public ImmutableArray<GroupSummary> List(string? guest)
    {
        CatalogView view = catalog.Current.Current.View;
        string[] nics = [.. view.Nics.Select(nic => nic.Fact.Name)];
        GroupedNic? asked = guest is null ? null : GroupedNic.Named(guest.Trim(), view);
        return [.. view.Groups.Where(group => asked is null || group.Limits(asked)).Select(Summarise)];

        GroupSummary Summarise(Group group) => new(group.Name, nics.Count(group.Includes), group.Spec)
        {
            Unmatched = GuestPattern.Unmatched(group.Spec.Members ?? [], nics),
            MemberAs = asked is null ? null : [.. (group.Spec.Members ?? []).Where(member => GuestPattern.Matches(member, asked.Name))],
        };
    }

    /// <summary>Returns the connections of a VM of this node that its firewall groups have refused.</summary>
    public ImmutableArray<RefusedConnection> RefusedAt(string vm) =>
    [
        .. Refused(catalog.Current.Current, kernel.Status.Current.Groups).Select(refused => refused.Connection)
            .Where(refused => GuestPattern.IsNicOf(refused.IsOutgoing == true ? refused.From : refused.At, vm)),
    ];

    /// <summary>Describes a group with the counts of this node.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public GroupDetail Describe(string name)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Group group = now.View.FindGroup(name.Trim());
        GroupTraffic traffic = kernel.Status.Current.Groups;
        RuleParties parties = new(now.View, now.Gossip.Members.Self);
        string[] nics = [.. now.View.Nics.Select(nic => nic.Fact.Name)];
        return new GroupDetail(
            group.Name,
            group.Spec,
            [
                .. from nic in now.View.Nics
                   where @group.Includes(nic.Fact.Name)
                   let address = now.View.AddressOf(nic.Fact)
                   orderby nic.Fact.Name
                   select new GroupMember(nic.Fact.Name, now.View.NetworksByUid.GetValueOrDefault(nic.Fact.Network)?.Name ?? "", address?.ToString(), now.NameOf(nic.Node)),
            ],
            Counts(group.Rules, isOutgoing: false),
            [
                .. Refused(now, traffic).Select(r => r.Connection)
                    .Where(r => group.Limits(GroupedNic.Named(r.IsOutgoing == true ? r.From : r.At, now.View))),
            ],
            [])
        {
            Outgoing = group.IsLimited ? Counts(group.Outgoing, isOutgoing: true) : null,
            Patterns = [.. (group.Spec.Members ?? []).Select(member => new GroupPattern(member, GuestsOf(member)))],
            Ports = [.. ForwardedPorts.In(now).Where(port => port.Guest is not null && group.Includes(port.Guest))],
        };

        int GuestsOf(string member) =>
            nics.Where(nic => GuestPattern.Matches(member, nic)).Select(nic => GuestPattern.OwnerOf(nic).ToString()).Distinct().Count();

        ImmutableArray<GroupRuleCount> Counts(ImmutableArray<GroupRule> rules, bool isOutgoing) =>
        [
            .. rules.Select(r => new GroupRuleCount(
                r.Text, (long)(traffic.Admitted.FirstOrDefault(a =>
                    a.Group == group.Name && a.Rule == r.Text && a.IsOutgoing == isOutgoing)?.Packets ?? 0))
            {
                IsUnmatched = parties.Unmatched([r]).Any() ? true : null,
            }),
        ];
    }

    internal static IEnumerable<Finding> Of(CatalogSnapshot now, GroupTraffic traffic) => [.. Finding.ClusterWide(OfRules(now)), .. OfTraffic(now, traffic)];

    private static IEnumerable<Finding> OfRules(CatalogSnapshot now)
    {
        RuleParties parties = new(now.View, now.Gossip.Members.Self);
        foreach (Group group in now.View.Groups)
        {
            (string Direction, ImmutableArray<GroupRule> Rules)[] lists = [("from", group.Rules), ("to", group.Outgoing)];
            IEnumerable<(string, string)> missing = lists.SelectMany(l => parties.Unmatched(l.Rules), (l, r) => (l.Direction, r.Name!));
            foreach ((string direction, string name) in missing.Distinct())
            {
                yield return FindingKinds.MissingGroup.For(
                    name,
                    $"firewall group {group.Name} allows connections {direction} {name}, which is neither a group nor a guest",
                    Remedy.Declare($"kctl create group {name} --member '{name}-*'"));
            }
        }
    }

    /// <summary>Strangers try forwarded ports all the time, so each of these ports has only one finding.</summary>
    private static IEnumerable<Finding> OfTraffic(CatalogSnapshot now, GroupTraffic traffic)
    {
        IEnumerable<(string Name, RefusedConnection Connection)> refusals = Refused(now, traffic)
            .OrderByDescending(r => r.Connection.Times)
            .Select(r => (Name: r.IsForwarded ? $"forwarded {r.Connection.Port} of {r.Connection.At}" : Who(r.Connection), r.Connection))
            .DistinctBy(r => r.Name, StringComparer.Ordinal);
        foreach ((string name, RefusedConnection refused) in refusals.Take(FindingsMax))
        {
            // The numbers are not part of the text, because each new text is an event.
            string who = Who(refused), why = $"no rule of firewall group {refused.Group} allows it";
            yield return FindingKinds.ConnectionRefused.For(name, $"{Subject(refused)}: {why}", Remedy.ShowGroup(refused.Group)) with
            {
                TextInCheck = string.Create(
                    CultureInfo.InvariantCulture,
                    $"{who} ({refused.Times} times, last {refused.Last.UtcDateTime:HH:mm} UTC): {why}. If it should: {refused.Next}"),
            };
        }

        // A sentence cannot begin with a name or an address, because it gets a capital letter.
        static string Subject(RefusedConnection refused) => refused.IsOutgoing == true
            ? $"the guest {Who(refused)}"
            : $"a connection from {Who(refused)}";

        static string Who(RefusedConnection refused) => refused.IsOutgoing == true
            ? $"{refused.From} may not connect to {refused.At}, {refused.Port}"
            : $"{refused.From} was refused at {refused.At}, {refused.Port}";
    }

    /// <summary>Returns the refused connections that the present rules would still refuse.</summary>
    private static IEnumerable<(RefusedConnection Connection, bool IsForwarded)> Refused(CatalogSnapshot now, GroupTraffic traffic)
    {
        RuleParties parties = new(now.View, now.Gossip.Members.Self);
        foreach (RefusedPackets refused in traffic.Refused)
        {
            Party party = parties.At(refused.Source);
            RulePort port = new(refused.Protocol, refused.Port);
            GroupedNic nic = GroupedNic.Named(refused.Nic, now.View);
            Group[] groups = [.. now.View.Groups.Where(g => (refused.IsOutgoing ? g.IsLimited : g.IsFiltered) && g.Limits(nic))];
            GroupRule[] rules = [.. groups.SelectMany(g => refused.IsOutgoing ? g.Outgoing : g.Rules).Where(r => r.Covers(port.Range))];
            bool isOpen = refused.IsForwarded && !rules.Any(rule => rule.Restricts(port.Range));
            if (groups is not [var group, ..] || isOpen || rules.Any(rule => parties.Allows(rule, port.Range, party, refused.IsOutgoing)))
            {
                continue;
            }

            string rule = port.RuleFor(parties.NameOf(party, refused.IsOutgoing));
            string other =
                party.Guests.FirstOrDefault() ?? (refused.IsOutgoing ? null : SendersAt(refused.Source, now)) ?? refused.Source.ToString();
            RefusedConnection connection = refused.IsOutgoing
                ? new RefusedConnection(
                    group.Name, refused.Nic, other, port.ToString(), (long)refused.Packets, refused.Last,
                    Remedy.AllowOutgoing(group.Name, rule).Command)
                { IsOutgoing = true }
                : new RefusedConnection(
                    group.Name, other, refused.Nic, port.ToString(), (long)refused.Packets, refused.Last,
                    Remedy.AllowIncoming(group.Name, rule).Command);
            yield return (connection with { Rule = rule }, refused.IsForwarded);
        }
    }

    /// <summary>
    /// Names the senders of packets that have the routing address of a node. A rule for this address admits all of them. Null for all other addresses.
    /// </summary>
    private static string? ClientsAt(IPAddress source, CatalogSnapshot now) => now.View.TransitRange is not { } range ? null : now.View.Mesh
        .Where(node => Ipv6.BothOf(TransitIntent.Prefix6, TransitRange.AddressOf(range, node.Value)).Contains(source))
        .Select(node => $"any client behind node {now.NameOf(node.Key)}").FirstOrDefault();

    private static string? SendersAt(IPAddress source, CatalogSnapshot now) => ClientsAt(source, now)
        ?? now.View.Nodes.Values.Where(node => RuleParties.AddressesOf(node).Contains(source))
            .Select(node => $"any guest of node {node.Name}").FirstOrDefault();
}
