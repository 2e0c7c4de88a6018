using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Changes the references to a renamed VM with the services that also serve users, on the nodes that keep the objects.</summary>
internal sealed class VmReferences(
    LocalNode self, ICatalog catalog, VmTable table, GroupService groups, NetworkChanges networks, BackupSchedules schedules, VmChanges vms, NodeProxy proxy,
    TimeProvider time) : IVmReferences
{
    /// <summary>The limit for each change. All changes run at the same time.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(15);

    public async Task RenameAsync(VmRecord vm, CancellationToken token)
    {
        // After a crash, the stored catalog may not be loaded yet, and gossip may not have met the other nodes.
        CatalogSnapshot now = await catalog.Current.WhenAsync(
            s => s.View.Nodes.ContainsKey(self.Id) && s.Missing.All(m => !m.IsActive), Limit, time, token);
        string newName = vm.NewName!;
        var rules = new ReferenceRules(vm, newName, self.Id, now);
        if (rules.IsNameTaken)
        {
            return;
        }

        // The catalog shows the VMs of this node a moment later than the table.
        IEnumerable<VmRecord> own = table.Current.Current.Records.Values.Where(v => v.IsHere && v.Spec.After?.Vm == vm.Name);
        IEnumerable<HostedVm> others = rules.Waiting.Where(v => v.Node != self.Id && now.MemberOf(v.Node) is { IsActive: true });
        var order = new SetVmRequest { After = newName };
        await Task.WhenAll(
        [
            .. rules.Groups.Select(
                group => TryAsync(t => groups.CreateAsync(group, updates: true, isDry: false, isAdmin: true, t), token)),
            .. rules.Networks.Select(ports => TryAsync(t => networks.ChangeAsync(ports.Network, target: null, ports.Change, caller: null, t), token)),
            TryAsync(t => schedules.RenameVmAsync(vm.Name, newName, t), token),
            .. own.Select(other => ReorderAsync(other.Id, t => vms.SetAsync(other.Name, order, caller: null, t))),
            .. others.Select(other => ReorderAsync(other.Fact.Id, t => proxy.SendAsync(
                other.Node, HttpMethod.Patch, $"{Routes.Vms}/{other.Fact.Name}", order, ApiJson.Default.SetVmRequest, ApiJson.Default.VmReceipt, null, t))),
        ]);

        Task ReorderAsync(UInt128 id, Func<CancellationToken, Task> set) => TryAsync(
            async t =>
            {
                await set(t);
                await catalog.Current.WhenAsync(s => !s.View.Vms.Any(v => v.Fact.Id == id && v.Fact.After == vm.Name), t);
            },
            token);
    }

    private async Task TryAsync(Func<CancellationToken, Task> change, CancellationToken token)
    {
        try
        {
            await TimeLimit.TryAsync(change, Limit, time, token);
        }
        catch (RefusedException)
        {
            // The rename warns about each object that has the old name afterwards.
        }
    }
}
