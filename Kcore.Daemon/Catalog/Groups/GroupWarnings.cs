using Kcore.Contracts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>Finds the effects of a firewall group that its author may not expect. Pure.</summary>
internal static class GroupWarnings
{
    /// <param name="view">Can have the group in its earlier form, or lack it.</param>
    public static IEnumerable<string> Of(Group wanted, CatalogView view, NodeId self) =>
        [.. Unmatched(wanted, new RuleParties(view, self)), .. TakenName(wanted, view), .. Unlimited(wanted, view)];

    private static IEnumerable<string> Unmatched(Group wanted, RuleParties parties) =>
    [
        .. parties.Unmatched(wanted.Rules).Where(rule => rule.Name != wanted.Name)
            .Select(rule => $"no firewall group or guest is called '{rule.Name}' yet, so the rule {rule.Text} admits nobody"),
        .. parties.Unmatched(wanted.Outgoing).Where(rule => rule.Name != wanted.Name)
            .Select(rule => $"no firewall group or guest is called '{rule.Name}' yet, so the outgoing rule {rule.Text} allows nothing"),
    ];

    private static IEnumerable<string> TakenName(Group wanted, CatalogView view)
    {
        bool takesName = view.Groups.All(other => other.Name != wanted.Name)
            && view.Nics.Any(nic => GuestPattern.Matches(wanted.Name, nic.Fact.Name));
        return from other in view.Groups
               where takesName && other.Rules.Concat(other.Outgoing).Any(rule => rule.Name == wanted.Name)
               select $"in the rules of firewall group '{other.Name}', '{wanted.Name}' now stands for this group instead of the guest";
    }

    /// <summary>A guest has the rules of all its groups, so one rule <c>any</c> ends its limits.</summary>
    private static IEnumerable<string> Unlimited(Group wanted, CatalogView view) =>
        from other in view.Groups
        where other.Name != wanted.Name && other.IsLimited && wanted.IsLimited && AllowsAll(other) != AllowsAll(wanted)
        let shared = view.Nics.Select(nic => nic.Fact.Name).FirstOrDefault(name => wanted.Includes(name) && other.Includes(name))
        where shared is not null
        let open = AllowsAll(other) ? other : wanted
        select $"{shared} may connect to everything, because it is in firewall group '{open.Name}', which has the outgoing rule any";

    private static bool AllowsAll(Group wanted) => wanted.Outgoing.Any(rule => rule.Text == GroupRule.Anybody);
}
