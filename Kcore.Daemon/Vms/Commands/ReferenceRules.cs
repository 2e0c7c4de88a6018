using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Finds the objects that refer to a VM by its old name. Pure.</summary>
/// <param name="vm">The record with the old name.</param>
/// <param name="self">The node of the VM.</param>
internal sealed class ReferenceRules(VmRecord vm, string newName, NodeId self, CatalogSnapshot now)
{
    /// <summary>Whether another VM has the old name, for example one that was restored while this host was off. The objects then belong to that VM.</summary>
    public bool IsNameTaken => now.View.Vms.Any(other => other.Fact.Name == vm.Name && other.Fact.Id != vm.Id);

    /// <summary>The groups that must change. A pattern stays, and so does a name that the NIC of another guest has too.</summary>
    public IEnumerable<CreateGroupRequest> Groups =>
        from known in now.View.Groups
        let changed = known.Spec with
        {
            Members = known.Includes(vm.Name) ? MembersOf(known) : known.Spec.Members,
            Allow = known.IsFiltered ? RulesOf(known.Rules) : null,
            Outgoing = known.IsLimited ? RulesOf(known.Outgoing) : null,
        }
        where Group.Of(changed) != known
        select changed;

    /// <summary>The networks whose forwarded ports must change.</summary>
    public IEnumerable<(string Network, ChangeNetworkRequest Change)> Networks =>
        from port in Ports
        group port.Rule by port.Network into rules
        select (rules.Key, new ChangeNetworkRequest { Unpublish = [.. rules.Select(r => r.ToString())], Publish = [.. rules.Select(Renamed)] });

    /// <summary>The VMs whose starts wait for the old name.</summary>
    public IEnumerable<HostedVm> Waiting => now.View.Vms.Where(other => other.Fact.After == vm.Name);

    /// <summary>Warnings for the groups that include only the new name. Ask before the groups have changed.</summary>
    public IEnumerable<string> NewGroups =>
        from known in now.View.Groups
        where !known.Includes(vm.Name) && known.Includes(newName)
        select $"the rules of firewall group '{known.Name}' apply to the VM from now on, because its members include the name '{newName}'";

    /// <summary>Warnings for the objects that apply to the VM only under its old name.</summary>
    public ImmutableArray<string> Stale =>
    [
        .. from left in now.View.Groups
           where left.Includes(vm.Name) && !left.Includes(newName)
           select $"the rules of firewall group '{left.Name}' no longer apply to the VM; they do after: kctl set group {left.Name} --member {newName}",
        .. from known in now.View.Groups
           from rule in known.Rules.Concat(known.Outgoing)
           where NamesVm(rule)
           select $"the rule {rule.Text} of firewall group '{known.Name}' no longer means the VM; "
               + $"kctl describe group {known.Name} shows it",
        .. from port in Ports
           select $"the forwarded port {port.Rule} has the old name; to change it: "
               + $"kctl unpublish {port.Rule.Port}/{port.Rule.ProtocolName} --network {port.Network}, then kctl publish {Renamed(port.Rule)}",
        .. from other in Waiting
           select $"VM '{other.Fact.Name}' waits for the old name when it starts; to change it: kctl set vm {other.Fact.Name} --after {newName}",
        .. from schedule in BackupSchedule.All(now.View)
           let named = schedule.Spec.Vms ?? []
           where named.Contains(vm.Name) && !named.Contains(newName)
           select $"schedule '{schedule.Name}' no longer includes the VM; it does after: "
               + $"kctl set schedule {schedule.Name} --vm {string.Join(" --vm ", named.Replace(vm.Name, newName, StringComparer.Ordinal))}",
    ];

    private IEnumerable<Network> OwnNetworks => now.View.AllNetworks.Where(n => (n.Home ?? self) == self && vm.Nics.Any(nic => nic.Network == n.Name));

    private IEnumerable<(string Network, PublishRule Rule)> Ports =>
        from network in OwnNetworks
        from rule in PortChecks.Named(network.Spec, now).Ports.Rules
        where GuestPattern.IsNicOf(rule.Nic, vm.Name)
        select (network.Name, rule);

    private bool IsShared =>
        now.View.Nics.Any(nic => nic.Fact.Name == vm.Name && OwnNetworks.All(network => network.Uid != nic.Fact.Network));

    private bool NamesVm(GroupRule rule) => vm.Name.Equals(rule.Name, StringComparison.OrdinalIgnoreCase) && IsOfGuest(rule.Name);

    /// <summary>In a rule, a firewall group or a keyword with the same name would take the place of the VM.</summary>
    private bool IsOfGuest(string name) => !GroupRule.IsKeyword(name) && now.View.Groups.All(known => known.Name != name);

    private ImmutableArray<string> RulesOf(ImmutableArray<GroupRule> rules)
    {
        IEnumerable<string> renamed = rules.Where(rule => NamesVm(rule) && IsOfGuest(newName)).Select(rule => rule.TextFor(newName));
        IEnumerable<string> kept = rules.Where(rule => !NamesVm(rule) || !IsOfGuest(newName) || IsShared).Select(rule => rule.Text);
        return [.. kept, .. renamed];
    }

    private string Renamed(PublishRule rule) => (rule with { Nic = newName + rule.Nic![vm.Name.Length..] }).ToString();

    private ImmutableArray<string> MembersOf(Group group)
    {
        ImmutableArray<string> members = group.Spec.Members ?? [];
        IEnumerable<string> renamed = members.Select(m => m == vm.Name ? newName : m).Distinct(StringComparer.Ordinal);
        return members.Contains(vm.Name) && !IsShared ? [.. renamed]
            : group.Includes(newName) ? members
            : members.Add(newName);
    }
}
