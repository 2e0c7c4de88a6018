using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Gives up a VM of a dead node, so that a restore can use its name and its addresses. <see cref="AbandonRules"/> decides.</summary>
internal sealed class VmAbandonment(LocalNode self, ICatalog catalog, IConfirmedCatalog log, IQuorum quorum, VmOwnership ownership, EventLog events)
{
    /// <summary>Idempotent. Returns when the catalog of this node shows the result.</summary>
    /// <param name="text"><c>NAME</c> or <c>NAME@NODE</c>.</param>
    /// <exception cref="RefusedException">No dead node has the VM, a replica can replace it, or there is no quorum.</exception>
    public async Task<ChangeReceipt> RunAsync(string text, bool dryRun, CancellationToken token)
    {
        // A restore also asks for VMs that the cluster never had. That answer needs no quorum.
        string name = AbandonRules.Find(text, catalog.Current.Current).Fact.Name;
        CatalogSnapshot now = await ReadAsync(name, token);
        HostedVm vm = AbandonRules.Find(text, now);
        await CheckHoldersAsync(vm, now, token);
        string node = now.NameOf(vm.Node);
        while (!dryRun && AbandonRules.Next(vm, self.Id, now) is { } command)
        {
            // The client may be gone, but a row that is half changed would give wrong advice.
            await ownership.ProposeAsync(command, CancellationToken.None);
            if (command is ConsensusCommand.EndReplication)
            {
                events.Add(
                    EventTypes.VmAbandoned, $"VM {name} of the dead node {node} was abandoned for a restore", self.Id.ToString(), null,
                    ("vm", name));
            }

            // The node may have returned and taken its row back. Then the VM stays there.
            now = await ReadAsync(name, CancellationToken.None);
            vm = now.View.Protections.GetValueOrDefault(vm.Fact.Id) is { IsDeleted: true } ? vm : AbandonRules.Find($"{name}@{vm.Node}", now);
        }

        return new ChangeReceipt(dryRun ? "would abandon" : "abandoned", "VM", name, node);
    }

    /// <summary>Refuses while a live node has the VM or a usable replica. A node that does not answer may have one.</summary>
    private async Task CheckHoldersAsync(HostedVm vm, CatalogSnapshot now, CancellationToken token)
    {
        string name = vm.Fact.Name;
        foreach (NodeId node in AbandonRules.Holders(vm, now))
        {
            VmHolding? there = node == self.Id ? ownership.HoldingOf(vm.Fact.Id) : await ownership.AskAsync(node, vm.Fact.Id, token);
            if (now.View.Protections[vm.Fact.Id].Owner == node && there is not { Phase: null })
            {
                throw Errors.Precondition($"VM '{name}' has failed over to node {now.NameOf(node)}", Remedy.ListVms);
            }

            if (there is not { FlushedAt: null })
            {
                throw Errors.Precondition(
                    $"VM '{name}' has a replica on node {now.NameOf(node)}",
                    Remedy.FailOver(now.View.Protections[vm.Fact.Id].Name),
                    "if a backup is newer than the replica, it can be restored with --replace after the failover");
            }
        }
    }

    private async Task<CatalogSnapshot> ReadAsync(string vm, CancellationToken token) => await log.ReadAsync(ConfirmedCatalog.Timeout, token) switch
    {
        { Doubt: { } doubt } => throw quorum.NoQuorum($"VM '{vm}' cannot be abandoned, because the Raft log must record it", doubt),
        var confirmed => confirmed.Snapshot,
    };
}
