using Kcore.Contracts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Accounts;

/// <summary>Tells which guests an account may know of.</summary>
internal sealed class Sight(Account account, CatalogView view)
{
    /// <summary>Stands for the name of a guest of others. No guest can have it.</summary>
    public const string Hidden = "(hidden)";

    private static readonly char[] Separators = [' ', ',', ':', ';', '(', ')', '\'', '/', '@', '='];

    private readonly Lazy<HashSet<string>> _others = new(() => new(
        view.Vms.Select(v => v.Fact.Name).Concat(view.Nics.Select(n => n.Fact.Name)).Concat(view.Backups.Select(b => b.Vm)).Where(n => !account.Covers(n)),
        StringComparer.OrdinalIgnoreCase));

    private readonly Lazy<HashSet<string>> _otherAccounts =
        new(() => [.. new StoredAccounts(view).All.Select(a => a.Name).Where(name => name != account.Name)]);

    public Account Account => account;

    /// <summary>Whether the subject of such a task is a VM.</summary>
    public static bool IsVmTask(string? kind) => kind is "move" or "move-disk" or "copy" or "snapshot" or "rollback" or "restore";

    /// <summary>Whether a pattern of names can match a VM of the account.</summary>
    public bool Overlaps(string pattern) => account.Vms is not { } own
        || account.Covers(pattern.TrimEnd(GuestPattern.Wildcard))
        || own.Any(p => GuestPattern.Matches(pattern, p.TrimEnd(GuestPattern.Wildcard)));

    public bool IsOfOthers(string guest) => _others.Value.Contains(guest);

    /// <summary>Returns a member of a firewall group as the account may see it.</summary>
    public string ShownMember(string pattern) => Overlaps(pattern) ? pattern : Hidden;

    /// <summary>Returns a rule of a firewall group as the account may see it. The names of groups are no secret.</summary>
    public string ShownRule(string text)
    {
        GroupRule rule = GroupRule.Parse(text);
        bool namesGuest = rule.Name is not null && !rule.NamesHosts(view.Groups) && view.Groups.All(group => group.Name != rule.Name);
        return namesGuest && !account.Covers(rule.Name) ? rule.TextFor(Hidden) : text;
    }

    /// <summary>Whether the account may know of an object of a finding, such as <c>vm/db-01</c>. False for an unknown type.</summary>
    public bool MayKnow(string subject) => subject.Split('/') switch
    {
        ["vm" or "guest" or "nic", .., var guest] => account.Covers(guest),
        ["token", var token] => token == account.Name,
        ["node" or "network" or "schedule" or "storage" or "link" or "mac" or "address" or "alert", ..] => true,
        _ => false,
    };

    /// <summary>
    /// Whether a text may name a guest that the account does not cover, or the token of somebody else. This is the last resort for texts
    /// without a list of their objects: it also hides a text in which such a name is only a word.
    /// </summary>
    public bool NamesOthers(string text)
    {
        string[] words = [.. text.Split(Separators, StringSplitOptions.RemoveEmptyEntries).Select(word => word.TrimEnd('.'))];
        return words.Any(_others.Value.Contains)
            || words.Zip(words.Skip(1)).Any(pair => pair.First == "token" && _otherAccounts.Value.Contains(pair.Second));
    }
}
