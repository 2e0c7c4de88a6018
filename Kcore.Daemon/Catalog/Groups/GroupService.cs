using System.Collections.Immutable;
using System.Net;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>Creates, changes and deletes groups.</summary>
internal sealed class GroupService(LocalNode self, ClusterLoop cluster, CatalogHub catalog, EventLog events) : IDisposable
{
    // Serializes the changes on this node. Otherwise one could undo another.
    private readonly SemaphoreSlim _turn = new(1, 1);

    /// <param name="updates">Whether a group with this name is changed. Otherwise it is an error, unless it is the same.</param>
    /// <param name="isDry">Changes nothing.</param>
    /// <param name="isAdmin">False for an operator, who may not open the hosts to guests.</param>
    /// <exception cref="RefusedException">InvalidArgument, AlreadyExists, or FailedPrecondition if a node would not apply the rules.</exception>
    public async Task<ChangeReceipt> CreateAsync(
        CreateGroupRequest request, bool updates, bool isDry, bool isAdmin, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        return await ApplyAsync(request, updates, isDry, isAdmin, token);
    }

    /// <inheritdoc cref="Group.With" path="/exception"/>
    public async Task<ChangeReceipt> ChangeAsync(string name, SetGroupRequest changes, bool isDry, bool isAdmin, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogView view = catalog.Current.Current.View;
        Group present = view.FindGroup(name.Trim());
        CreateGroupRequest changed = present.With(changes);
        ChangeReceipt receipt = await ApplyAsync(changed, updates: true, isDry, isAdmin, token);
        if (!isDry)
        {
            return receipt;
        }

        // The user has been told about the rules and members that were there before.
        IEnumerable<string> effects =
            GroupEffects.Of(present, Group.Of(changed), [.. changes.RemoveAllow ?? [], .. changes.RemoveOutgoing ?? []], view);
        IEnumerable<string> unmatched = (receipt.Unmatched ?? []).Except(present.Spec.Members ?? []).Select(UnmatchedText);
        return receipt with
        {
            Warnings = [.. effects, .. unmatched, .. (receipt.Warnings ?? []).Except(GroupWarnings.Of(present, view, self.Id))],
        };
    }

    /// <summary>
    /// Deletes a group. Its rules no longer limit connections. Rules that name it then admit only a guest with this name.
    /// </summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public async Task<ChangeReceipt> DeleteAsync(string name, bool isDry, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogView view = catalog.Current.Current.View;
        Group group = view.FindGroup(name.Trim());
        if (isDry)
        {
            return new ChangeReceipt("would delete", "Group", group.Name, self.Name)
            {
                Warnings = [.. GroupEffects.Of(group, null, [], view)],
            };
        }

        await ClusterSetting.SetAsync(self, cluster, catalog, Group.SettingOf(group.Name), "", token);
        events.Add(EventTypes.GroupDeleted, $"firewall group '{group.Name}' deleted", self.Id.ToString(), group.Name);
        return new ChangeReceipt("deleted", "Group", group.Name, self.Name);
    }

    public void Dispose() => _turn.Dispose();

    /// <summary>An event would call a missing limit "none", which in a rule means the opposite.</summary>
    private static CreateGroupRequest InWords(CreateGroupRequest spec) => spec with
    {
        Allow = spec.Allow is [] ? ["none"] : spec.Allow ?? ["no limit"],
        Outgoing = spec.Outgoing is [] ? ["none"] : spec.Outgoing ?? ["no limit"],
    };

    private static string UnmatchedText(string member) => $"no guest matches {member} yet";

    private async Task<ChangeReceipt> ApplyAsync(
        CreateGroupRequest request, bool updates, bool isDry, bool isAdmin, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        var wanted = Group.Of(request);
        int bytes = Encoding.UTF8.GetByteCount(wanted.Text);
        if (bytes > SettingFact.ValueBytesMax)
        {
            throw Errors.Invalid(
                $"firewall group '{wanted.Name}' has too many members and rules: {bytes} of {SettingFact.ValueBytesMax} bytes",
                Remedy.ListGroups, "db-* stands for all names that begin with db-");
        }

        Group? present = now.View.Groups.FirstOrDefault(g => g.Name == wanted.Name);
        if (present == wanted)
        {
            return Receipt("unchanged", wanted, now);
        }

        GroupRule? opening = isAdmin ? null : wanted.Outgoing.FirstOrDefault(rule => OpensHosts(rule, now));
        if (opening is not null)
        {
            throw Errors.Denied(
                $"the outgoing rule {opening.Text} of firewall group '{wanted.Name}' gives access to the hosts or their credentials",
                "changing such a group needs the role admin");
        }

        if (present is null && GroupRule.IsKeyword(wanted.Name))
        {
            throw Errors.Invalid($"a firewall group cannot be called '{wanted.Name}', because this word has another meaning in rules");
        }

        if (present is null)
        {
            ObjectName.CheckNew(wanted.Name, "group");
        }
        else if (!updates)
        {
            throw Errors.Exists(
                $"firewall group '{wanted.Name}' exists already, with other members or rules",
                Remedy.ShowGroup(wanted.Name), "kctl apply and kctl set group change it");
        }

        if (!isDry)
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, Group.SettingOf(wanted.Name), wanted.Text, token);
            CreateGroupRequest before = present?.Spec ?? new CreateGroupRequest { Name = wanted.Name };
            string changes = ChangeText.Between(InWords(before), InWords(wanted.Spec), ApiJson.Default.CreateGroupRequest);
            events.Add(
                present is null ? EventTypes.GroupCreated : EventTypes.GroupChanged, $"firewall group '{wanted.Name}': {changes}",
                self.Id.ToString(), wanted.Name);
        }

        return Receipt((isDry, present) switch { (true, null) => "would create", (true, _) => "would update", (_, null) => "created", _ => "updated" }, wanted, now);
    }

    private bool OpensHosts(GroupRule rule, CatalogSnapshot now)
    {
        IPAddress? target = rule.Network?.BaseAddress;
        return rule.IsExplicit(now.View.Groups)
            && (target is null || CloudMetadata.Contains(target) || new RuleParties(now.View, self.Id).IsHost(target));
    }

    private ChangeReceipt Receipt(string verb, Group group, CatalogSnapshot now)
    {
        ImmutableArray<string> warnings = [.. GroupWarnings.Of(group, now.View, self.Id)];
        return new ChangeReceipt(verb, "Group", group.Name, self.Name)
        {
            Warnings = warnings.IsEmpty ? null : warnings,
            Unmatched = GuestPattern.Unmatched(group.Spec.Members ?? [], now.View.Nics.Select(n => n.Fact.Name)),
        };
    }
}
