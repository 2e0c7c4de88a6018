using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Lets protected guests run on when a daemon stops in order. The guests of this node go on without their replicas, so that they need neither the daemon nor
/// the log. Other nodes do the same if their guests depend on this node. A VM that is off keeps its replica.
/// </summary>
internal sealed class ProtectionEnd(
    LocalNode self, ICatalog catalog, IQuorum quorum, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, Fencing fencing,
    ReplicaChecks checks, StoppingNodes stopping, IReplicaHost replicas, TimeProvider time)
{
    /// <summary>The daemon has 10 s for its whole stop.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(7);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private IEnumerable<VmRecord> Protected => table.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection: not null });

    public async Task StoppingAsync()
    {
        vms.BeginDaemonStop();
        Task[] cancelled = [.. Protected.Select(vm => jobs.CancelAsync(vm.Name, Job.Replicate))];
        await TimeLimit.TryAsync(
            token => Task.WhenAll(
            [
                Task.WhenAll(cancelled).WaitAsync(token), ReleasedAsync(_ => true, token), .. Dependents().Select(node => TellAsync(node, token)),
                .. Protected.Where(vm => !Runs(vm)).GroupBy(vm => vm.Protection!.Peer).Select(off => checks.RunAsync(off.Key, [.. off], token)),
            ]),
            Timeout,
            time,
            CancellationToken.None);
        fencing.RevokeLeases();
    }

    /// <summary>Serves <see cref="IReplicaHost.NoteStopAsync"/>.</summary>
    public async Task NoteStopAsync(NodeId node, CancellationToken token)
    {
        stopping.Note(node);

        // A guest that is paused for the end of a synchronization would wait for that node.
        Task cancelled =
            Task.WhenAll(Protected.Where(vm => vm.Protection!.Peer == node).Select(vm => jobs.CancelAsync(vm.Name, Job.Replicate)));
        await TimeLimit.TryAsync(
            t => Task.WhenAll(cancelled.WaitAsync(t), ReleasedAsync(vm => !vm.Protection!.IsDegraded && stopping.Endanger(vm.Protection.Peer), t)),
            Timeout,
            time,
            token);
    }

    /// <summary>Returns the nodes that have replicas of this node's VMs, or whose VMs need this node for their replica or for the quorum.</summary>
    private IEnumerable<NodeId> Dependents()
    {
        CatalogSnapshot now = catalog.Current.Current;
        CatalogView view = now.View;
        bool votes = quorum.Current.Voters.Any(v => v.Node == self.Id);
        return view.Protections.Values
            .Where(row => row.Ending == Catalog.Facts.ReplicationEnd.None && (row.Owner == self.Id || row.Copy == self.Id || votes))
            .Select(row => row.Owner == self.Id ? row.Copy : row.Owner)
            .Distinct()
            .Where(node => now.Gossip.Members.Find(node) is { Status: MemberStatus.Alive or MemberStatus.Suspect })
            .Order();
    }

    private async Task TellAsync(NodeId node, CancellationToken token)
    {
        try
        {
            await replicas.NoteStopAsync(node, token);
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            // The node then treats the stop as a failure.
        }
    }

    /// <summary>
    /// Waits until <see cref="ProtectionLoop"/> has released these guests. If a disk is lost, the VM must fail over instead.
    /// </summary>
    private async Task ReleasedAsync(Func<VmRecord, bool> isAffected, CancellationToken token)
    {
        VmRecord[] affected = [.. Protected.Where(isAffected)];
        while (Protected.Any(vm => affected.Any(a => a.Id == vm.Id) && IsHeld(vm, vms.Of(vm))))
        {
            await Task.Delay(PollInterval, time, token);
        }

        bool IsHeld(VmRecord vm, ProtectedVm known) => vm.Protection!.IsDegraded ? known.IsMirroring : known.DiskFault is null && Runs(vm);
    }

    private bool Runs(VmRecord vm) => locals.Of(vm).Status.Current.Process is { IsAlive: true };
}
