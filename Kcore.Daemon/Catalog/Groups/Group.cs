using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>A group of guests, who may connect to them, and what they may connect to. It is stored as JSON in a setting of the cluster, so the newest change counts.</summary>
/// <param name="Text">The value of the setting. Two groups with the same text are equal.</param>
internal sealed record Group(string Text, CreateGroupRequest Spec, ImmutableArray<GroupRule> Rules)
{
    private const string Prefix = "group/";

    public string Name => Spec.Name;

    /// <summary>True if the members accept only connections that a rule allows.</summary>
    public bool IsFiltered => Spec.Allow is not null;

    /// <summary>What the members may connect to.</summary>
    public ImmutableArray<GroupRule> Outgoing { get; init; } = [];

    /// <summary>True if the members may connect only to what <see cref="Outgoing"/> allows.</summary>
    public bool IsLimited => Spec.Outgoing is not null;

    public static string SettingOf(string name) => Prefix + name;

    /// <param name="nic">The name of a NIC. It is also the name of the guest.</param>
    public bool Includes(string nic)
    {
        // This runs for each guest of the cluster, so it allocates nothing.
        foreach (string member in Spec.Members ?? [])
        {
            if (GuestPattern.Matches(member, nic))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>True if the rules apply to the NIC: it is a member, or a copy of one. Only a member has the permissions.</summary>
    public bool Limits(GroupedNic nic) => Includes(nic.Name) || nic.Inherited.Contains(Name);

    /// <summary>
    /// Returns the guests that a name in a rule stands for (<see cref="RuleParties"/>). Null if it stands for the hosts.
    /// </summary>
    public static Group? Named(string name, ImmutableArray<Group> groups)
    {
        Group? group = groups.FirstOrDefault(g => g.Name == name);
        bool isOfGuest = group is null && !name.Equals(GroupRule.Hosts, StringComparison.OrdinalIgnoreCase);
        return isOfGuest ? new Group(name, new CreateGroupRequest { Name = name, Members = [name] }, []) : group;
    }

    /// <summary>Checks a request and writes its values in their usual form.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static Group Of(CreateGroupRequest request)
    {
        string name = ObjectName.Check(request.Name, "group");
        if (name.Equals(GroupRule.Anybody, StringComparison.OrdinalIgnoreCase) || IsNobody(name))
        {
            throw Errors.Invalid($"a firewall group cannot be called '{name}', because this word has another meaning in rules");
        }

        ImmutableArray<string> members = [.. (request.Members is { IsDefault: false } given ? given : []).Select(Member).Distinct(StringComparer.Ordinal)];
        ImmutableArray<GroupRule> rules = Parsed(request.Allow), outgoing = Parsed(request.Outgoing);
        var spec = new CreateGroupRequest
        {
            Name = name,
            Members = members,
            Allow = request.Allow is null ? null : [.. rules.Select(r => r.Text)],
            Outgoing = request.Outgoing is null ? null : [.. outgoing.Select(r => r.Text)],
        };
        return new Group(JsonSerializer.Serialize(spec, ApiJson.Default.CreateGroupRequest), spec, rules) { Outgoing = outgoing };
    }

    /// <summary>Returns the request for this group with some changes.</summary>
    /// <exception cref="RefusedException">InvalidArgument, or NotFound if the group lacks what is to be removed.</exception>
    public CreateGroupRequest With(SetGroupRequest changes)
    {
        return Spec with
        {
            Members = [.. Without(Spec.Members, [.. (changes.RemoveMembers ?? []).Select(Member)], "member"), .. changes.Members ?? []],
            Allow = Changed(changes.LiftAllow == true ? null : Spec.Allow, changes.Allow ?? [], changes.RemoveAllow),
            Outgoing = Changed(changes.LiftOutgoing == true ? null : Spec.Outgoing, changes.Outgoing ?? [], changes.RemoveOutgoing),
        };

        ImmutableArray<string>? Changed(ImmutableArray<string>? rules, ImmutableArray<string> added, ImmutableArray<string>? removed)
        {
            IEnumerable<string> kept = Without(rules, [.. Parsed(removed).Select(rule => rule.Text)], "rule");
            return rules is null && added.IsEmpty ? null : [.. added.Any(IsNobody) ? [] : kept, .. added.Where(rule => !IsNobody(rule))];
        }

        IEnumerable<string> Without(ImmutableArray<string>? present, string[] removed, string what) =>
            removed.Except(present ?? []).FirstOrDefault() is { } missing
                ? throw Errors.NotFound($"firewall group '{Name}' has no {what} {missing}", Remedy.ShowGroup(Name))
                : (present ?? []).Except(removed);
    }

    private static ImmutableArray<GroupRule> Parsed(ImmutableArray<string>? texts) =>
        [.. (texts is { IsDefault: false } given ? given : []).Where(r => !IsNobody(r)).Select(GroupRule.Parse).DistinctBy(r => r.Text)];

    /// <summary>Returns the groups that the settings of the cluster contain, ordered by name.</summary>
    public static ImmutableArray<Group> In(IEnumerable<SettingFact> settings) =>
        [.. settings.Where(s => s.Name.StartsWith(Prefix, StringComparison.Ordinal)).Select(s => Parse(s.Value) is { } group && SettingOf(group.Name) == s.Name ? group : null).OfType<Group>()];

    /// <returns>Null if the group was deleted, or if a newer version has written it in another way.</returns>
    internal static Group? Parse(string text)
    {
        try
        {
            return text.Length > 0 && JsonSerializer.Deserialize(text, ApiJson.Default.CreateGroupRequest) is { } spec ? Of(spec) : null;
        }
        catch (Exception e) when (e is JsonException or RefusedException)
        {
            return null;
        }
    }

    public bool Equals(Group? other) => other is not null && Text == other.Text;

    public override int GetHashCode() => Text.GetHashCode(StringComparison.Ordinal);

    private static bool IsNobody(string? text) => GroupRule.Nobody.Equals(text?.Trim(), StringComparison.OrdinalIgnoreCase);

    private static string Member(string? text)
    {
        string member = (text ?? "").Trim();
        string start = member.TrimEnd(GuestPattern.Wildcard);
        return member == GuestPattern.Wildcard.ToString() ? member
            : member.Length - start.Length <= 1 && ObjectName.IsValid(start) ? member
            : throw Errors.Invalid(
                $"'{(member.Length <= 64 ? member : member[..64] + "…")}' is not the name of a NIC",
                Remedy.ListNics, "a name can end with *, which stands for any text");
    }
}
