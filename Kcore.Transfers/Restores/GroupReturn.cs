using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;
using Kcore.Transfers.Store;
using static Kcore.Transfers.Clones.CloneGroups;

namespace Kcore.Transfers.Restores;

/// <summary>Creates the groups of a backup, and finds those that limit the restored VM.</summary>
internal sealed class GroupReturn(TransferContext context, ReceiptWarnings notes)
{
    /// <summary>
    /// Creates the missing groups of a VM that is no copy. Never changes an existing group, or the rules of another guest.
    /// </summary>
    public GroupChoice ForOriginal(StoredVm stored)
    {
        string vm = stored.Request.Name;
        ImmutableArray<CreateGroupRequest> own = GuestOf(stored).GroupsIn(GroupsOf(stored));
        GroupChoice choice = Choose(stored, own, original: vm, vm);
        string[] memberships = [.. own.Where(g => Includes(g, stored.NameInGroups)).Select(g => g.Name)];
        ImmutableArray<CreateGroupRequest> present = Present();
        foreach (CreateGroupRequest left in present.Where(g => memberships.Contains(g.Name) && !Includes(g, vm)))
        {
            notes.Warn(
                $"VM '{vm}' is no longer a member of firewall group '{left.Name}'; to add it: kctl set group {left.Name} --member {vm}");
        }

        IEnumerable<string> naming = GroupsOf(stored).Where(g => NamesGuest(g, stored.NameInGroups, present)).Select(g => g.Name);
        foreach (string group in present.Where(g => naming.Contains(g.Name) && !NamesGuest(g, vm, present)).Select(g => g.Name))
        {
            notes.Warn(
                $"no rule of firewall group '{group}' names VM '{vm}' any more; {BackupFolder.ManifestOf(stored.Backup)} has its rules");
        }

        return choice;
    }

    /// <summary>As <see cref="ForOriginal"/>, for another VM that gets the disks. It needs only the groups with rules.</summary>
    public GroupChoice ForCopy(StoredVm stored, string copy)
    {
        ImmutableArray<VmSummary> vms = context.Client.ListVms().Value;
        bool isNameFree = !vms.Any(vm => vm.Name.Equals(stored.Request.Name, StringComparison.OrdinalIgnoreCase));
        string? original = vms.FirstOrDefault(vm => stored.Identity.IsSameAs(VmRestore.IdentityOf(vm)))?.Name;
        ImmutableArray<CreateGroupRequest> limiting = [.. GuestOf(stored).GroupsIn(GroupsOf(stored)).Where(HasRules)];
        return Choose(stored, limiting, original ?? (isNameFree ? stored.Request.Name : null), copy);
    }

    /// <summary>Creates all missing groups of a cluster.</summary>
    public void CreateAll(StoredVm stored) => CreateMissing(stored, GroupsOf(stored));

    /// <summary>Warns of each group that includes the name of a new copy.</summary>
    /// <returns>True if there is one, so that the copy should stay off.</returns>
    public bool WarnOfMemberships(string copy)
    {
        string[] joined = [.. Present().Where(g => Includes(g, copy)).Select(g => g.Name)];
        foreach (string group in joined)
        {
            notes.Warn($"the name '{copy}' makes the clone a member of firewall group '{group}': it has the permissions of the group, and gets its clients");
        }

        return joined.Length > 0;
    }

    /// <summary>Returns some groups, and those that their rules name.</summary>
    internal static ImmutableArray<CreateGroupRequest> Needed(
        ImmutableArray<CreateGroupRequest> all, ImmutableArray<CreateGroupRequest> own)
    {
        HashSet<string> named = [.. own.SelectMany(g => (g.Allow ?? []).Concat(g.Outgoing ?? [])).Select(rule => rule.Split(':')[0])];
        return [.. all.Where(g => own.Contains(g) || named.Contains(g.Name))];
    }

    /// <summary>Whether a rule of a group names a guest. In a rule, a group of the same name takes its place.</summary>
    private static bool NamesGuest(CreateGroupRequest group, string guest, ImmutableArray<CreateGroupRequest> all) =>
        all.All(other => other.Name != guest)
        && (group.Allow ?? []).Concat(group.Outgoing ?? [])
            .Any(rule => rule.Split(':')[0].Equals(guest, StringComparison.OrdinalIgnoreCase));

    private static GroupedGuest GuestOf(StoredVm stored) => new(stored.NameInGroups, GroupList.Read(stored.Request.InheritedGroups));

    private static ImmutableArray<CreateGroupRequest> GroupsOf(StoredVm stored) => [.. stored.Manifests.OfType<Manifest.Group>().Select(g => g.Request)];

    private ImmutableArray<CreateGroupRequest> Present() => [.. context.Client.ListGroups().Value.Select(g => g.Spec)];

    /// <param name="own">The groups of the backup that must exist.</param>
    /// <param name="original">The present name of the VM of the backup. Null if it has none.</param>
    private GroupChoice Choose(StoredVm stored, ImmutableArray<CreateGroupRequest> own, string? original, string name)
    {
        CreateMissing(stored, Needed(GroupsOf(stored), own));
        GroupedGuest? now = original is null ? null : new GroupedGuest(original, InheritedBy(original));
        var choice = GroupChoice.Of(GroupsOf(stored), GuestOf(stored), Present(), now, name);
        foreach (string group in choice.Lost.Intersect(Present().Select(g => g.Name), StringComparer.Ordinal))
        {
            notes.Warn($"firewall group '{group}' no longer limits what it did; {BackupFolder.ManifestOf(stored.Backup)} has its rules");
        }

        return choice;
    }

    /// <summary>Asks for the NICs, because the node of the VM may be dead.</summary>
    private ImmutableArray<string> InheritedBy(string vm) =>
        [.. context.Client.ListNics().Value.Where(nic => GuestPattern.IsNicOf(nic.Name, vm)).SelectMany(nic => nic.InheritedGroups ?? [])];

    private void CreateMissing(StoredVm stored, ImmutableArray<CreateGroupRequest> wanted)
    {
        ImmutableArray<CreateGroupRequest> present = Present();
        CreateGroupRequest[] missing = [.. wanted.Where(g => present.All(p => p.Name != g.Name))];
        ImmutableArray<NicInfo> nics = missing.Length == 0 ? [] : context.Client.ListNics().Value;
        foreach (CreateGroupRequest group in missing)
        {
            NicInfo? other = nics.FirstOrDefault(nic => Includes(group, nic.Name))
                ?? nics.FirstOrDefault(nic => nic.InheritedGroups?.Contains(group.Name) == true);
            string? obstacle = other is null ? TryCreate(group) : $"it would also apply to '{other.Name}'";
            if (obstacle is not null)
            {
                notes.Warn($"firewall group '{group.Name}' is not restored, because {obstacle}; {BackupFolder.ManifestOf(stored.Backup)} has its rules");
            }
        }
    }

    /// <returns>Why the daemon refuses. Null if the group was created.</returns>
    private string? TryCreate(CreateGroupRequest group)
    {
        try
        {
            // The daemon warns of rules that name a missing group, which may be the next one to return.
            notes.Changed(context.Client.CreateGroup(group).Value with { Warnings = null });
            return null;
        }
        catch (ProblemException failure) when (failure.IsRefusal)
        {
            return failure.Problem.Message;
        }
    }
}
