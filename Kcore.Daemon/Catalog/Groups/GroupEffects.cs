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
        ImmutableArray<Group> others = [.. view.Groups.Where(group => group.Name != before.Name)];
        ImmutableArray<Group> then = after is null ? others : others.Add(after);
        GroupedNic[] guests =
        [
            .. view.Nics.Select(nic => GroupedNic.Of(nic.Fact)).Where(nic => before.Limits(nic) || after?.Limits(nic) == true)
                .DistinctBy(nic => nic.Name).OrderBy(nic => nic.Name, StringComparer.Ordinal),
        ];
        IEnumerable<string> incoming = Changes(guests, view.Groups, then, group => group.Spec.Allow).Select(IncomingText);
        IEnumerable<string> outgoing = Changes(guests, view.Groups, then, group => group.Spec.Outgoing).Select(OutgoingText);
        IEnumerable<string> lostRules = after is null ? [] : Replaced(before, after, [.. named]);
        return [.. incoming, .. outgoing, .. lostRules, .. LostPermissions(before, after, guests, view)];
    }

    private static string IncomingText(Change change) => change.Reach switch
    {
        Reach.Nothing => $"nobody may then connect to {change.Guests}",
        Reach.ByRules => $"only connections that a rule allows then reach {change.Guests}",
        _ => $"everybody may then connect to {change.Guests}, because no other firewall group limits that",
    };

    private static string OutgoingText(Change change) => change.Reach switch
    {
        Reach.Nothing => $"{change.Guests} may then connect to nothing",
        Reach.ByRules => $"{change.Guests} may then connect only to what a rule allows",
        _ => $"{change.Guests} may then connect to everything",
    };

    private static IEnumerable<Change> Changes(
        GroupedNic[] guests, ImmutableArray<Group> now, ImmutableArray<Group> then, Func<Group, ImmutableArray<string>?> rulesOf)
    {
        return
            from guest in guests
            let change = (From: ReachOf(guest, now), To: ReachOf(guest, then))

            // The first rule of a closed guest only does what the user has asked for.
            where change.From != change.To && change != (Reach.Nothing, Reach.ByRules)
            group guest.Name by change.To into same
            select new Change(same.Key, Listed([.. same]));

        Reach ReachOf(GroupedNic guest, ImmutableArray<Group> groups)
        {
            ImmutableArray<string>[] lists =
                [.. groups.Where(group => group.Limits(guest)).Select(rulesOf).OfType<ImmutableArray<string>>()];
            if (lists is [])
            {
                return Reach.Everything;
            }

            return lists.All(rules => rules.IsEmpty) ? Reach.Nothing : Reach.ByRules;
        }
    }

    /// <summary>The rule <c>none</c> removes all others.</summary>
    private static IEnumerable<string> Replaced(Group before, Group after, string[] named)
    {
        IEnumerable<string> incoming = Removed(before.Spec.Allow, after.Spec.Allow);
        IEnumerable<string> outgoing = Removed(before.Spec.Outgoing, after.Spec.Outgoing);
        string[] lost = [.. incoming.Concat(outgoing).Except(named)];
        return lost is [] ? [] : [$"this removes the {(lost.Length == 1 ? "rule" : "rules")} {string.Join(' ', lost)}"];
    }

    /// <summary>A limit that is lifted has its own text, so its rules do not count here.</summary>
    private static IEnumerable<string> Removed(ImmutableArray<string>? before, ImmutableArray<string>? after) =>
        before is null || after is null ? [] : before.Value.Except(after.Value);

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

    private sealed record Change(Reach Reach, string Guests);
}
