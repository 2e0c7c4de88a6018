using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>Describes groups, and the connections that their rules refused at the guests of this node.</summary>
internal sealed class GroupReports(CatalogHub catalog, DataplaneReports kernel) : IFindingSource
{
    /// <summary>A scan can cause hundreds of refusals. The most frequent ones are enough to find its source.</summary>
    private const int FindingsMax = 10;

    public IEnumerable<Finding> Findings => Of(catalog.Current.Current, kernel.Status.Current.Groups);

    public ImmutableArray<GroupSummary> List()
    {
        CatalogView view = catalog.Current.Current.View;
        return [.. view.Groups.Select(g => new GroupSummary(g.Name, view.Nics.Count(n => g.Includes(n.Fact.Name)), g.Spec))];
    }

    /// <summary>Describes a group with the counts of this node.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public GroupDetail Describe(string name)
    {
        CatalogSnapshot now = catalog.Current.Current;
        Group group = now.View.FindGroup(name.Trim());
        GroupTraffic traffic = kernel.Status.Current.Groups;
        return new GroupDetail(
            group.Name,
            group.Spec,
            [
                .. from nic in now.View.Nics
                   where @group.Includes(nic.Fact.Name)
                   let address = now.View.Leases.GetValueOrDefault(nic.Fact.AttachmentId)?.Address ?? nic.Fact.Address
                   orderby nic.Fact.Name
                   select new GroupMember(nic.Fact.Name, now.View.NetworksByUid.GetValueOrDefault(nic.Fact.Network)?.Name ?? "", address?.ToString(), now.NameOf(nic.Node)),
            ],
            Counts(group.Rules, isOutgoing: false),
            [.. Refused(now, traffic).Where(r => group.Includes(r.IsOutgoing == true ? r.From : r.At))],
            [])
        {
            Outgoing = group.IsLimited ? Counts(group.Outgoing, isOutgoing: true) : null,
        };

        ImmutableArray<GroupRuleCount> Counts(ImmutableArray<GroupRule> rules, bool isOutgoing) =>
        [
            .. rules.Select(r => new GroupRuleCount(
                r.Text, (long)(traffic.Admitted.FirstOrDefault(a => a.Group == group.Name && a.Rule == r.Text && a.IsOutgoing == isOutgoing)?.Packets ?? 0))),
        ];
    }

    internal static IEnumerable<Finding> Of(CatalogSnapshot now, GroupTraffic traffic) => [.. Finding.ClusterWide(OfRules(now)), .. OfTraffic(now, traffic)];

    private static IEnumerable<Finding> OfRules(CatalogSnapshot now)
    {
        if (!now.View.Groups.IsEmpty && now.Lacking(Feature.FirewallGroups).FirstOrDefault().Value is { } older)
        {
            yield return FindingKinds.GroupsNotApplied.For(
                $"node {older.Name} runs version {older.Version}, which does not apply the rules of firewall groups: its guests accept every connection",
                Remedy.ListVersions);
        }

        foreach (Group group in now.View.Groups)
        {
            foreach (string source in group.Rules.Select(r => r.Group).OfType<string>().Distinct(StringComparer.Ordinal).Where(s => now.View.Groups.All(g => g.Name != s)))
            {
                yield return FindingKinds.MissingGroup.For(
                    source,
                    $"firewall group {group.Name} allows connections from group {source}, which does not exist",
                    Remedy.Declare($"kctl create group {source} --member '{source}-*'"));
            }

            foreach (string target in group.Outgoing.Select(r => r.Group).OfType<string>().Distinct(StringComparer.Ordinal).Where(s => now.View.Groups.All(g => g.Name != s)))
            {
                yield return FindingKinds.MissingGroup.For(
                    target,
                    $"firewall group {group.Name} allows connections to group {target}, which does not exist",
                    Remedy.Declare($"kctl create group {target} --member '{target}-*'"));
            }
        }
    }

    private static IEnumerable<Finding> OfTraffic(CatalogSnapshot now, GroupTraffic traffic)
    {
        foreach (RefusedConnection refused in Refused(now, traffic).OrderByDescending(r => r.Times).Take(FindingsMax))
        {
            // The numbers are not part of the text, because each new text is an event.
            string who = refused.IsOutgoing == true
                ? $"{refused.From} may not connect to {refused.At}, {refused.Port}"
                : $"{refused.From} was refused at {refused.At}, {refused.Port}";
            string why = $"no rule of firewall group {refused.Group} allows it";
            yield return FindingKinds.ConnectionRefused.For(who, $"the client {who}: {why}", Remedy.ShowGroup(refused.Group)) with
            {
                TextInCheck = string.Create(
                    CultureInfo.InvariantCulture,
                    $"{who} ({refused.Times} times, last {refused.Last.UtcDateTime:HH:mm} UTC): {why}. If it should: {refused.Next}"),
            };
        }
    }

    /// <summary>Returns the refused connections that the present rules would still refuse.</summary>
    private static IEnumerable<RefusedConnection> Refused(CatalogSnapshot now, GroupTraffic traffic)
    {
        if (traffic.Refused.IsEmpty)
        {
            yield break;
        }

        CatalogView view = now.View;

        // Guests on nat networks of other nodes can have the same addresses, but their packets arrive here with the address of their node.
        ILookup<IPAddress, string> guests = (
            from nic in view.Nics
            let network = view.NetworksByUid.GetValueOrDefault(nic.Fact.Network)
            let address = view.Leases.GetValueOrDefault(nic.Fact.AttachmentId)?.Address ?? nic.Fact.Address
            where address is not null && (nic.Node == now.Gossip.Members.Self || network?.Home is null)
            from own in Ipv6.BothOf(network?.Prefix6, address)
            select (nic.Fact.Name, Address: own)).ToLookup(n => n.Address, n => n.Name);
        ImmutableArray<DualStack> dualStacks = DualStack.On(now.Gossip.Members.Self, view);
        foreach (RefusedPackets refused in traffic.Refused)
        {
            string[] senders = [.. guests[refused.Source]];
            Group[] sources = [.. view.Groups.Where(g => senders.Length > 0 && senders.All(g.Includes))];
            Group[] groups = [.. view.Groups.Where(g => (refused.IsOutgoing ? g.IsLimited : g.IsFiltered) && g.Includes(refused.Nic))];
            if (groups is not [var group, ..]
                || groups.Any(g => (refused.IsOutgoing ? g.Outgoing : g.Rules).Any(r => Allows(r, refused, sources, dualStacks))))
            {
                continue;
            }

            string? sender = senders.FirstOrDefault();
            string source = sources.FirstOrDefault()?.Name
                ?? (refused.Source.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{refused.Source}]" : refused.Source.ToString());
            (string port, string rule) = refused.Protocol switch
            {
                "tcp" => ($"tcp {refused.Port}", $"{source}:{refused.Port}"),
                "udp" => ($"udp {refused.Port}", $"{source}:{refused.Port}/udp"),
                _ => ($"protocol {refused.Protocol}", source),
            };
            string other = sender ?? (refused.IsOutgoing ? null : ClientsAt(refused.Source, now)) ?? refused.Source.ToString();
            yield return refused.IsOutgoing
                ? new RefusedConnection(
                    group.Name, refused.Nic, other, port, (long)refused.Packets, refused.Last,
                    Remedy.Run($"kctl set group {group.Name} --outgoing {rule}").Command)
                { IsOutgoing = true }
                : new RefusedConnection(
                    group.Name, other, refused.Nic, port, (long)refused.Packets, refused.Last,
                    Remedy.Run($"kctl set group {group.Name} --allow {rule}").Command);
        }
    }

    /// <summary>
    /// Names the senders of packets that have the routing address of a node. A rule for this address admits all of them. Null for all other addresses.
    /// </summary>
    private static string? ClientsAt(IPAddress source, CatalogSnapshot now) => now.View.TransitRange is not { } range ? null : now.View.Mesh
        .Where(node => Ipv6.BothOf(TransitIntent.Prefix6, TransitRange.AddressOf(range, node.Value)).Contains(source))
        .Select(node => $"any client behind node {now.NameOf(node.Key)}").FirstOrDefault();

    /// <param name="sources">The groups at the other end.</param>
    private static bool Allows(GroupRule rule, RefusedPackets refused, Group[] sources, ImmutableArray<DualStack> dualStacks)
    {
        int protocol = refused.Protocol switch
        {
            "tcp" => (int)TransportProtocol.Tcp,
            "udp" => (int)TransportProtocol.Udp,
            _ => int.Parse(refused.Protocol, CultureInfo.InvariantCulture),
        };
        return rule.Allows(PortRange.Of(protocol, refused.Port, refused.Port), refused.Source, sources, dualStacks);
    }
}
