using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>Decides whether a guest is exempt from a limit that all guests have, and returns the command that makes it so. Pure.</summary>
internal static class ExemptionAdvice
{
    private const string Suffix = "-access";

    /// <summary>True if an explicit outgoing rule of the guest covers the connection (<see cref="GroupRule.IsExplicit"/>).</summary>
    /// <param name="isToHost">True for a port of a host, which the rules for <c>host</c> cover.</param>
    public static bool IsExempt(string nic, Party target, RulePort port, bool isToHost, CatalogView view, NodeId self)
    {
        RuleParties parties = new(view, self);
        return view.Groups.Where(group => group.Includes(nic)).SelectMany(group => group.Outgoing)
            .Where(rule => rule.IsExplicit(view.Groups) && rule.Covers(port.Range))
            .Any(rule => rule.NamesHosts(view.Groups) ? isToHost : parties.Allows(rule, port.Range, target, isOutgoing: true));
    }

    /// <summary>
    /// The guest gets a group of its own, so that no other guest gains anything. An outgoing rule limits a guest to what its rules name,
    /// so a guest without limits also needs the rule <c>any</c>.
    /// </summary>
    public static Remedy For(string nic, string rule, CatalogView view)
    {
        string guest = GuestPattern.OwnerOf(nic).ToString();
        string name = Enumerable.Range(1, int.MaxValue).Select(number => NameFor(guest, number)).First(IsFreeOrOwn);
        Group? own = view.Groups.FirstOrDefault(group => group.Name == name);
        GroupedNic grouped = GroupedNic.Named(nic, view);
        bool isLimited = view.Groups.Any(group => group.IsLimited && group.Limits(grouped));
        string rules = $"{(isLimited ? "" : $" --outgoing {GroupRule.Anybody}")} --outgoing {ShellWord.Of(rule)}";
        return own is null
            ? Remedy.Declare($"kctl create group {name} --member {guest}{rules}")
            : Remedy.Run($"kctl set group {name}{rules}");

        // A rule that names a new group would admit the guest.
        bool IsFreeOrOwn(string candidate) => view.Groups.FirstOrDefault(group => group.Name == candidate) is { } present
            ? present.Spec.Members is [var only] && only == guest
            : !view.Groups.Any(group => group.Rules.Concat(group.Outgoing).Any(rule => rule.Name == candidate));
    }

    private static string NameFor(string guest, int number)
    {
        string suffix = number == 1 ? Suffix : $"{Suffix}{number}";
        return guest[..Math.Min(guest.Length, ObjectName.MaxLength - suffix.Length)] + suffix;
    }
}
