using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>Validates and explains <see cref="VmSpec.InheritedGroups"/>. Pure.</summary>
internal static class InheritedGroups
{
    public const string Field = "inheritedGroups";

    /// <summary>Returns the stored form. The groups need not exist, because a restore may be unable to create them.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string? Check(string text)
    {
        string[] names = [.. GroupList.Read(text).Select(name => ObjectName.Check(name, "group")).Distinct(StringComparer.Ordinal)];
        if (names.Contains(GroupList.None, StringComparer.OrdinalIgnoreCase))
        {
            throw Errors.Invalid($"{Field} must be either {GroupList.None} or names of firewall groups", Remedy.ListGroups);
        }

        return names.Length <= GroupList.Max
            ? GroupList.Write(names)
            : throw Errors.Invalid($"a VM can inherit the limits of {GroupList.Max} firewall groups, not of {names.Length}");
    }

    /// <summary>Returns the warnings for a VM that has just got its groups.</summary>
    public static IEnumerable<string> WarningsOf(VmRecord vm, CatalogView view)
    {
        ImmutableArray<string> names = GroupList.Read(vm.Spec.InheritedGroups);
        string[] limiting = [.. view.Groups.Where(g => names.Contains(g.Name) && !g.Includes(vm.Name)).Select(g => $"'{g.Name}'")];
        if (limiting.Length > 0)
        {
            string groups = limiting.Length == 1 ? $"group {limiting[0]}" : $"groups {string.Join(", ", limiting)}";
            yield return $"VM '{vm.Name}' has inherited the limits of firewall {groups}, but not the permissions of a member; "
                + $"to lift the limits: {Remedy.LiftInheritedGroups(vm.Name)}";
        }

        foreach (string missing in names.Except(view.Groups.Select(g => g.Name), StringComparer.Ordinal))
        {
            yield return $"firewall group '{missing}' does not exist, so it limits VM '{vm.Name}' only after it is created";
        }
    }
}
