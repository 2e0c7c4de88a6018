using System.Collections.Immutable;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>Finds what a change of a firewall group cuts off or opens, for the question of a dry run. Pure.</summary>
internal static class GroupEffects
{
    private const int NamesMax = 20;

    private enum Reach
    {
        Nothing,
        ByRules,
        Everything,
    }

    /// <param name="after">Null if the group is deleted.</param>
    /// <param name="named">The rules that the user has named for removal.</param>
    public static IEnumerable<string> Of(Group before, Group? after, IEnumerable<string> named, CatalogView view)
    {
        ImmutableArray<Group> then = [.. view.Groups.Where(group => group.Name != before.Name), .. after is null ? [] : (Group[])[after]];
        GroupedNic[] guests =
        [
            .. view.Nics.Select(nic => GroupedNic.Of(nic.Fact)).Where(nic => before.Limits(nic) || after?.Limits(nic) == true)
                .DistinctBy(nic => nic.Name).OrderBy(nic => nic.Name, StringComparer.Ordinal),
        ];
        IEnumerable<string> incoming = Changes(guests, view.Groups, then, group => group.Spec.Allow).Select(change => change.Reach switch
        {
            Reach.Nothing => $"nobody may then connect to {change.Guests}",
            Reach.ByRules => $"only connections that a rule allows then reach {change.Guests}",
            _ => $"everybody may then connect to {change.Guests}, because no other firewall group limits that",
        });
        IEnumerable<string> outgoing =
            Changes(guests, view.Groups, then, group => group.Spec.Outgoing).Select(change => change.Reach switch
        {
            Reach.Nothing => $"{change.Guests} may then connect to nothing",
            Reach.ByRules => $"{change.Guests} may then connect only to what a rule allows",
            _ => $"{change.Guests} may then connect to everything",
        });
        IEnumerable<string> lostRules = after is null ? [] : Replaced(before, after, [.. named]);
        return [.. incoming, .. outgoing, .. lostRules, .. LostPermissions(before, after, guests, view)];
    }

    private static IEnumerable<(Reach Reach, string Guests)> Changes(
        GroupedNic[] guests, ImmutableArray<Group> now, ImmutableArray<Group> then, Func<Group, ImmutableArray<string>?> rulesOf)
    {
        return
            from guest in guests
            let change = (From: ReachOf(guest, now), To: ReachOf(guest, then))

            // The first rule of a closed guest only does what the user has asked for.
            where change.From != change.To && change != (Reach.Nothing, Reach.ByRules)
            group guest.Name by change.To into same
            select (same.Key, Listed([.. same]));

        Reach ReachOf(GroupedNic guest, ImmutableArray<Group> groups)
        {
            ImmutableArray<string>[] lists =
                [.. groups.Where(group => group.Limits(guest)).Select(rulesOf).OfType<ImmutableArray<string>>()];
            return lists is [] ? Reach.Everything : lists.All(rules => rules.IsEmpty) ? Reach.Nothing : Reach.ByRules;
        }
    }

    /// <summary>The rule <c>none</c> removes all others.</summary>
    private static IEnumerable<string> Replaced(Group before, Group after, string[] named)
    {
        IEnumerable<string> incoming = (before.Spec.Allow ?? []).Except(after.Spec.Allow ?? before.Spec.Allow ?? []);
        IEnumerable<string> outgoing = (before.Spec.Outgoing ?? []).Except(after.Spec.Outgoing ?? before.Spec.Outgoing ?? []);
        string[] lost = [.. incoming.Concat(outgoing).Except(named)];
        return lost is [] ? [] : [$"this removes the {(lost.Length == 1 ? "rule" : "rules")} {string.Join(' ', lost)}"];
    }

    /// <summary>The rules of other groups no longer cover a guest that leaves this one.</summary>
    private static IEnumerable<string> LostPermissions(Group before, Group? after, GroupedNic[] guests, CatalogView view)
    {
        string[] leaving = [.. guests.Select(guest => guest.Name).Where(name => before.Includes(name) && after?.Includes(name) != true)];
        return
            from other in view.Groups
            where leaving is not [] && other.Name != before.Name
            from rule in other.Rules.Concat(other.Outgoing).DistinctBy(rule => rule.Text)
            where rule.Name == before.Name
            select $"the rule {rule.Text} of firewall group '{other.Name}' then no longer covers {Listed(leaving)}";
    }

    private static string Listed(string[] names) =>
        string.Join(", ", names.Take(NamesMax)) + (names.Length > NamesMax ? $" and {names.Length - NamesMax} more" : "");
}
