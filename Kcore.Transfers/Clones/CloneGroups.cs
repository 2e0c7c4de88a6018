using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Transfers.Clones;

/// <summary>Chooses the firewall groups whose limits a copy of a VM inherits, so that it is as closed as its original. Pure.</summary>
public static class CloneGroups
{
    /// <summary>Returns <see cref="CreateVmRequest.InheritedGroups"/> for a clone.</summary>
    /// <param name="groups">All groups of the cluster.</param>
    public static string? For(ImmutableArray<CreateGroupRequest> groups, CreateVmRequest original, string clone)
    {
        IEnumerable<string> left = groups.Where(g => HasRules(g) && Includes(g, original.Name) && !Includes(g, clone)).Select(g => g.Name);
        return GroupList.Write(left.Concat(GroupList.Read(original.InheritedGroups)));
    }

    internal static bool HasRules(CreateGroupRequest group) => group is not { Allow: null, Outgoing: null };

    /// <summary>Whether a group includes a VM, or one of its further NICs.</summary>
    internal static bool Includes(CreateGroupRequest group, string vm) => (group.Members ?? []).Any(member =>
        GuestPattern.Matches(member, vm) || GuestPattern.OwnerOf(member).Equals(vm, StringComparison.OrdinalIgnoreCase));
}
