using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Manifests;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Creates the groups of a backup, and names the differences between the groups that a VM had and those that it gets.</summary>
internal sealed class GroupReturn(TransferContext context, ReceiptWarnings notes)
{
    /// <summary>Creates the missing groups of a VM. Never changes a group that exists, or the rules of another guest.</summary>
    /// <returns>False if a group of the VM was refused, so that the VM should stay off.</returns>
    public bool Create(StoredVm stored)
    {
        string vm = stored.Request.Name;
        ImmutableArray<CreateGroupRequest> was = GroupsOf(stored), present = Present();
        bool isComplete = CreateMissing(stored, Needed(was, vm), present).All(g => !Includes(g, vm) || g is { Allow: null, Outgoing: null });
        foreach (CreateGroupRequest old in was.Where(g => Includes(g, vm) && present.Any(p => p.Name == g.Name && !Includes(p, vm))))
        {
            notes.Warn($"VM '{vm}' is no longer a member of firewall group '{old.Name}', so the rules of this group do not apply to it");
        }

        return isComplete;
    }

    /// <summary>Creates all missing groups of a cluster.</summary>
    public void CreateAll(StoredVm stored) => CreateMissing(stored, GroupsOf(stored), Present());

    /// <summary>Compares the groups of a copy with those of its original.</summary>
    /// <returns>False if the copy is a member of a group, so that it should stay off.</returns>
    public bool Compare(StoredVm stored, string copy)
    {
        string vm = stored.Request.Name;
        ImmutableArray<CreateGroupRequest> present = Present();
        string[] joined = [.. present.Where(g => Includes(g, copy)).Select(g => g.Name)];
        foreach (string group in joined)
        {
            notes.Warn($"the name '{copy}' makes the clone a member of firewall group '{group}': it has the permissions of the group, and gets its clients");
        }

        IEnumerable<CreateGroupRequest> limiting = present.Concat(GroupsOf(stored)).Where(g => Includes(g, vm) && g is not { Allow: null, Outgoing: null });
        foreach (string group in limiting.Select(g => g.Name).Except(joined, StringComparer.Ordinal))
        {
            notes.Warn($"the rules of firewall group '{group}' apply to VM '{vm}', but not to its clone '{copy}'");
        }

        return joined.Length == 0;
    }

    /// <summary>Returns the groups of a VM, and those that their rules name.</summary>
    internal static ImmutableArray<CreateGroupRequest> Needed(ImmutableArray<CreateGroupRequest> groups, string vm)
    {
        CreateGroupRequest[] own = [.. groups.Where(g => Includes(g, vm))];
        HashSet<string> named = [.. own.SelectMany(g => (g.Allow ?? []).Concat(g.Outgoing ?? [])).Select(rule => rule.Split(':')[0])];
        return [.. groups.Where(g => own.Contains(g) || named.Contains(g.Name))];
    }

    private static bool Includes(CreateGroupRequest group, string nic) => (group.Members ?? []).Any(member => GuestPattern.Matches(member, nic));

    private static ImmutableArray<CreateGroupRequest> GroupsOf(StoredVm stored) => [.. stored.Manifests.OfType<Manifest.Group>().Select(g => g.Request)];

    private ImmutableArray<CreateGroupRequest> Present() => [.. context.Client.ListGroups().Value.Select(g => g.Spec)];

    /// <returns>The groups that were refused.</returns>
    private List<CreateGroupRequest> CreateMissing(StoredVm stored, ImmutableArray<CreateGroupRequest> wanted, ImmutableArray<CreateGroupRequest> present)
    {
        CreateGroupRequest[] missing = [.. wanted.Where(g => present.All(p => p.Name != g.Name))];
        string[] guests = missing.Length == 0 ? [] : [.. context.Client.ListNics().Value.Select(nic => nic.Name)];
        List<CreateGroupRequest> refused = [];
        foreach (CreateGroupRequest group in missing)
        {
            string? obstacle = Array.Find(guests, nic => Includes(group, nic)) is { } other ? $"it would also apply to '{other}'" : TryCreate(group);
            if (obstacle is not null)
            {
                notes.Warn($"firewall group '{group.Name}' is not restored, because {obstacle}; {BackupFolder.ManifestOf(stored.Backup)} has its rules");
                refused.Add(group);
            }
        }

        return refused;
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
