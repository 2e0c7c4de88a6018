using System.Collections.Immutable;
using Kcore.Contracts;
using static Kcore.Transfers.Clones.CloneGroups;

namespace Kcore.Transfers.Restores;

/// <summary>A guest as firewall groups know it.</summary>
internal sealed record GroupedGuest(string Name, ImmutableArray<string> Inherited)
{
    /// <summary>Returns the groups of which the guest is a member, and those that it has inherited.</summary>
    public ImmutableArray<CreateGroupRequest> GroupsIn(ImmutableArray<CreateGroupRequest> all) =>
        [.. all.Where(group => Includes(group, Name) || Inherited.Contains(group.Name))];
}

/// <summary>Decides which firewall groups limit a VM that gets the disks of a backup. Pure.</summary>
/// <param name="Inherited">The groups whose limits the VM must inherit.</param>
/// <param name="Lost">The groups of the backup whose limits the cluster lacks now. The VM should stay off if there are any.</param>
internal sealed record GroupChoice(ImmutableArray<string> Inherited, ImmutableArray<string> Lost)
{
    /// <param name="was">The groups in the backup.</param>
    /// <param name="stored">The VM in the backup.</param>
    /// <param name="present">The groups of the cluster.</param>
    /// <param name="original">The VM of the backup as the cluster knows it now. Null if its name belongs to another machine.</param>
    /// <param name="name">The VM that gets the disks.</param>
    public static GroupChoice Of(
        ImmutableArray<CreateGroupRequest> was, GroupedGuest stored, ImmutableArray<CreateGroupRequest> present, GroupedGuest? original,
        string name)
    {
        CreateGroupRequest[] current = [.. (original?.GroupsIn(present) ?? []).Where(HasRules)];
        List<string> inherited = [.. stored.Inherited, .. current.Where(group => !Includes(group, name)).Select(group => group.Name)];
        List<string> lost = [];
        foreach (CreateGroupRequest former in stored.GroupsIn(was).Where(HasRules))
        {
            CreateGroupRequest? now = present.FirstOrDefault(group => group.Name == former.Name);

            // A guest has the rules of all its groups. So a group that it has left for a stricter one would open it again.
            bool isNeeded = !AreLimitsIn(current, former) && !Widens(now ?? former, current) && !Includes(now ?? former, name);
            if (isNeeded)
            {
                inherited.Add(former.Name);
            }

            if (now is null || (isNeeded && !AreLimitsIn([now], former)))
            {
                lost.Add(former.Name);
            }
        }

        return new GroupChoice([.. inherited.Distinct(StringComparer.Ordinal)], [.. lost]);
    }

    /// <summary>Whether a further group would admit more in a direction that some groups limit.</summary>
    private static bool Widens(CreateGroupRequest further, CreateGroupRequest[] groups) =>
        (further.Allow is [_, ..] && groups.Any(group => group.Allow is not null && group.Name != further.Name))
        || (further.Outgoing is [_, ..] && groups.Any(group => group.Outgoing is not null && group.Name != further.Name));

    /// <summary>Whether some groups limit each direction that another one limits.</summary>
    private static bool AreLimitsIn(CreateGroupRequest[] groups, CreateGroupRequest other) =>
        (other.Allow is null || groups.Any(group => group.Allow is not null))
        && (other.Outgoing is null || groups.Any(group => group.Outgoing is not null));
}
