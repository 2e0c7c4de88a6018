using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Ledger.State;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms;

/// <summary>
/// Makes the copy of a protected VM the VM at the request of a user, because the disk on this node is lost or unreadable. This node claims the VM in the
/// name of the other one, which then takes it over as after a failure.
/// </summary>
internal sealed class VmFailover(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, VmOwnership ownership, VmReports reports,
    ICopyHost copies,
    TimeProvider time)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    /// <param name="vm">A VM that is ready.</param>
    /// <param name="force">Whether the copy may lack the latest writes.</param>
    /// <exception cref="RefusedException">The VM is still on this node.</exception>
    public async Task<VmReceipt> RunAsync(VmRecord vm, bool force)
    {
        if (vm.Protection?.Peer is not { } peer)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition, $"VM '{vm.Name}' has no copy on another node", ["a backup can replace its disks"], "kctl restore vm --help");
        }

        using RunningJob job = jobs.Begin(vm.Name, Job.Failover, CancellationToken.None);

        // The takeover goes on without the client.
        using var limit = new TimeLimit(Timeout, time, CancellationToken.None);
        string name = catalog.Current.Current.NameOf(peer);
        try
        {
            await YieldAsync(vm, peer, force, limit.Token);
            await table.Current.WhenAsync(s => s.Find(vm.Name) is not { IsHere: true }, limit.Token);
            HostedVm? There(CatalogSnapshot s) =>
                s.View.Vms.FirstOrDefault(v => v.Node == peer && v.Fact.Id == vm.Id && v.Fact.State is VmState.Running or VmState.Stopped or VmState.Failed);
            VmFact fact = There(await catalog.Current.WhenAsync(s => There(s) is not null, limit.Token))!.Fact;
            return new VmReceipt("failed over", reports.Summarise(vm) with { Node = name, State = fact.State.ToString(), Reason = fact.Reason }, [], []);
        }
        catch (OperationCanceledException) when (limit.IsOver)
        {
            throw new RefusedException(
                ErrorCode.Unavailable, $"node {name} has not taken VM '{vm.Name}' over within {Timeout.TotalSeconds:0} s", ["its copy stays"],
                $"kctl describe vm {vm.Name}");
        }
    }

    private async Task YieldAsync(VmRecord vm, NodeId peer, bool force, CancellationToken token)
    {
        CatalogSnapshot now = await ownership.ReadAsync(token);
        if (now.View.Protections.GetValueOrDefault(vm.Id) is not { Ending: CopyEnding.None } row || (row.Owner, row.Copy) != (self.Id, peer))
        {
            throw new RefusedException(ErrorCode.FailedPrecondition, $"the cluster's log knows no copy of VM '{vm.Name}' on node {now.NameOf(peer)}",
                next: $"kctl describe vm {vm.Name}");
        }

        if (!(row.IsComplete && await TryReportAsync(vm, peer, CopyNews.Unchanged, token)))
        {
            await CheckOutdatedAsync(vm, peer, force, token);

            // If the takeover fails, this copy must not count.
            vms.Of(vm).Loss = "its copy is out of date";
            if (!await TryReportAsync(vm, peer, CopyNews.Chosen, token))
            {
                throw NeverComplete(vm, peer);
            }
        }

        if (locals.Edit(vm, v => v.Protection is { } p ? v with { Protection = p with { IsAlone = false } } : v).Protection is null)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition, $"another command has switched off the protection of VM '{vm.Name}'", next: $"kctl get vm {vm.Name}");
        }

        LocalVm local = locals.Of(vm);
        local.Status.Current.Process?.EndAtOnce();
        await ownership.ProposeAsync(new LedgerCommand.PutProtection(row with { IsComplete = true, IsClaimed = true }, row.ChangedIndex), token);
        local.Event("VmClaimed", $" is about to go to node {now.NameOf(peer)} with its copy, on request");
    }

    /// <summary>Refuses a copy that may lack writes, unless the user accepts this.</summary>
    private async Task CheckOutdatedAsync(VmRecord vm, NodeId peer, bool force, CancellationToken token)
    {
        DateTimeOffset flushed = (await copies.AskAsync(peer, vm.Id, token)).FlushedAt ?? throw NeverComplete(vm, peer);
        if (!force)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"the copy of VM '{vm.Name}' on node {catalog.Current.Current.NameOf(peer)} may lack what the guest wrote after "
                    + flushed.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture),
                [$"--force uses it nevertheless, and keeps what is left of the disk on node {self.Name}"],
                $"kctl failover vm {vm.Name} --force");
        }
    }

    private async Task<bool> TryReportAsync(VmRecord vm, NodeId peer, CopyNews news, CancellationToken token)
    {
        try
        {
            await copies.ReportAsync(peer, vm, CopySource.ReportOf(vm, news, history: null, stamps: null), token);
            return true;
        }
        catch (RefusedException e) when (e.Problem.Code == ErrorCode.NotFound)
        {
            return false;
        }
    }

    private RefusedException NeverComplete(VmRecord vm, NodeId peer) => new(
        ErrorCode.FailedPrecondition,
        $"node {catalog.Current.Current.NameOf(peer)} has no copy of all disks of VM '{vm.Name}' that was ever complete",
        ["a backup can replace its disks"],
        "kctl restore vm --help");
}
