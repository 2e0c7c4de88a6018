using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>Protects VMs of this node at the request of users. <see cref="ProtectionLoop"/> makes the replicas.</summary>
internal sealed class ProtectionService(
    LocalNode self, VmTable table, LocalVms locals, VmJobs jobs, ProtectedVms vms, ICatalog catalog, OwnerView view,
    VmDirectories directories, TimeProvider time) : IFindingSource
{
    /// <summary>How long the log may take to confirm that a replica does not count any more.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>How long a command waits until other nodes know its change. It usually takes one round trip.</summary>
    private static readonly TimeSpan NewsTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Slow = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    public IEnumerable<Finding> Findings => table.Current.Current.Records.Values
        .Where(vm => vm is { IsHere: true, Protection: not null, Phase: not (VmPhase.Creating or VmPhase.Deleting) })
        .SelectMany(vm => new[] { ReplicaFinding(vm), DelayFinding(vm) })
        .OfType<Finding>();

    /// <summary>Returns what the record of a new VM needs. Null if the VM is not to be protected.</summary>
    /// <param name="isProtected">The VM has high availability already, so its replica may be at another site.</param>
    /// <exception cref="RefusedException">The VM cannot be protected.</exception>
    public VmProtection? Begin(
        string vm, IEnumerable<string> networks, IEnumerable<VmDisk> disks, bool? protect, string? copyOn, bool isProtected = false)
    {
        if (protect == false || (protect is null && copyOn is null))
        {
            return null;
        }

        CatalogSnapshot now = catalog.Current.Current;
        ReplicaPlacement.Check(vm, networks, self.Id, now);
        if (copyOn is null && !isProtected)
        {
            ReplicaPlacement.CheckSite(vm, self.Id, now);
        }

        // The log has no row of this VM, or one whose replica does not count.
        NodeId? chosen = copyOn is null ? null : ReplicaPlacement.Named(copyOn, vm, disks, self.Id, now);
        return new VmProtection(chosen, Uid.NewRandom()) { IsDegraded = true, IsChosen = copyOn is not null };
    }

    /// <summary>Changes the disks of a VM. If it is protected, its replica does not count meanwhile.</summary>
    /// <param name="change">Receives the present record and returns the new one.</param>
    /// <param name="tell">Tells the guest about the change.</param>
    /// <exception cref="RefusedException">As for <see cref="WithoutReplicaAsync"/>.</exception>
    public Task ChangeDisksAsync(
        VmRecord vm, Func<VmRecord, VmRecord> change, Func<Task> tell, CancellationToken token) => WithoutReplicaAsync(
        vm,
        () =>
        {
            locals.Edit(vm, v => v.Protection is not { IsDegraded: false } ? change(v) : throw Errors.Unavailable(
                $"another command has changed the disks of VM '{vm.Name}' meanwhile",
                Remedy.ListDisksOf(vm.Name), "the command can be repeated"));
            return tell();
        },
        token);

    /// <summary>Protects a VM, chooses another node for its replica, or ends the protection.</summary>
    /// <returns>The names of the changed fields.</returns>
    /// <exception cref="RefusedException">The VM cannot be protected, or the log does not answer.</exception>
    public async Task<ImmutableArray<string>> ChangeAsync(
        VmRecord vm, bool? protect, string? copyOn, bool dryRun, CancellationToken token)
    {
        bool isProtected = vm.Protection is not null;
        VmProtection? wanted = protect == false
            ? null
            : Begin(vm.Name, vm.Nics.Select(n => n.Network), vm.Disks, protect ?? (isProtected ? true : null), copyOn, isProtected);
        bool isSame = (wanted is null) == (vm.Protection is null) && (copyOn is null || vm.Protection?.Chosen == wanted?.Peer);
        if (isSame || (protect is null && copyOn is null))
        {
            return [];
        }

        // The target of a move has the record from the beginning of the move, so a later change would be lost.
        locals.CheckStays(vm);
        if (wanted is not null)
        {
            foreach (string? storage in new DiskStore(directories).StoragesOf(vm.Replicated()))
            {
                directories.Sharing.CheckOwn(storage);
            }
        }

        if (!dryRun && !TryChooseNext(vm, wanted?.Peer))
        {
            ProtectedVm known = vms.Of(vm);
            known.IsUnprotecting = wanted is null;
            try
            {
                await WithoutReplicaAsync(
                    vm, () => Task.FromResult(locals.EditUnlessLeaving(vm, v => v with { Protection = wanted })), token);
            }
            finally
            {
                known.IsUnprotecting = false;
            }
        }

        if (!dryRun && wanted is null)
        {
            // Until then, the survivors of this node would offer the outdated replica, and refuse a restore.
            await catalog.Current.WhenAsync(now => !AwaitsEnd(vm, now), NewsTimeout, time, token);
        }

        return copyOn is null ? ["protect"] : ["copyOn"];
    }

    /// <summary>Waits until a failover would keep the present settings of a VM. Call this before a command reports a change.</summary>
    /// <returns>A warning if the node of the replica does not answer in time.</returns>
    public async Task<ImmutableArray<string>> UntilReplicaKnowsAsync(VmRecord vm, CancellationToken token)
    {
        long start = time.GetTimestamp();
        while (table.Current.Current.Find(vm.Id) is { } present && ReplicaSource.NeedsAnnouncement(present, vms.Of(present)))
        {
            if (time.GetElapsedTime(start) >= NewsTimeout)
            {
                string node = catalog.Current.Current.NameOf(present.Protection!.Peer!.Value);
                return [$"node {node} with the replica of VM '{vm.Name}' does not know this change yet, so a failover would undo it"];
            }

            await Task.Delay(PollInterval, time, token);
        }

        return [];
    }

    /// <summary>
    /// Changes the disk, or the protection itself, while the replica does not count. Afterwards, the replica is made equal again.
    /// </summary>
    /// <exception cref="RefusedException">Unavailable: the log does not answer, so the replica still counts.</exception>
    public async Task WithoutReplicaAsync(VmRecord vm, Func<Task> change, CancellationToken token)
    {
        CheckMayLoseReplica(vm);
        using RunningJob job = await jobs.BeginAsync(vm.Name, Job.Change, token);
        if (!await TimeLimit.TryAsync(t => ReleasedAsync(vm, vms.Of(vm), t), Timeout, time, token))
        {
            // A disk may have failed meanwhile.
            CheckMayLoseReplica(vm);
            throw MayWaitForMirror(vm)
                ? Errors.Unavailable(
                    $"the hypervisor of VM '{vm.Name}' does not answer, so it may still use its replica",
                    Remedy.ShowStatus, "the command can be repeated when it answers, or when the VM is off")
                : Errors.Unavailable(
                    $"VM '{vm.Name}' is protected, and the Raft log does not confirm that it may change its disk without the replica",
                    Remedy.ShowVoters, "nothing was changed");
        }

        await change();
    }

    private void CheckMayLoseReplica(VmRecord vm)
    {
        if (!vms.Of(vm).IsUnprotecting)
        {
            locals.Of(locals.CheckNotWaiting(vm)).DiskMark.CheckNeedsNoReplica(vm);
        }
    }

    /// <summary>Whether <see cref="ProtectionLoop"/> is about to record that a VM without high availability needs no replica.</summary>
    private bool AwaitsEnd(VmRecord vm, CatalogSnapshot now) =>
        now.View.Protections.GetValueOrDefault(vm.Id) is { Ending: ReplicationEnd.None } row && row.Owner == self.Id;

    /// <summary>Names another node for a replica that counts. It keeps counting until <see cref="ReplicaSuccession"/> is done.</summary>
    /// <returns>False if the VM has no such replica.</returns>
    private bool TryChooseNext(VmRecord vm, NodeId? node)
    {
        if (node is null || vm.Protection is not { IsDegraded: false })
        {
            return false;
        }

        locals.Of(vm).DiskMark.CheckNeedsNoReplica(vm);
        VmRecord stored = locals.EditUnlessLeaving(vm, v => v.Protection switch
        {
            { IsDegraded: false } p when p.Peer == node => v with { Protection = p with { IsChosen = true, Next = null } },
            { IsDegraded: false } p => v with { Protection = p with { Next = node } },
            _ => v,
        });
        return stored.Protection?.Chosen == node;
    }

    private async Task ReleasedAsync(VmRecord vm, ProtectedVm known, CancellationToken token)
    {
        await table.Current.WhenAsync(s => s.Find(vm.Name)?.Protection is null or { IsDegraded: true }, token);
        while (jobs.Has(vm.Name, Job.Replicate) || known.IsMirroring || MayWaitForMirror(vm))
        {
            await Task.Delay(PollInterval, time, token);
        }
    }

    /// <summary>
    /// Only <see cref="ProtectionLoop"/> frees such a hypervisor, so the VM must keep its protection until then. A stop ends it anyway.
    /// </summary>
    private bool MayWaitForMirror(VmRecord vm) =>
        table.Current.Current.Find(vm.Id) is { Protection: not null } present
        && locals.Of(vm) is { Status.Current: { Process.IsAlive: true, State: not VmState.Stopping } } local
        && ReplicaSource.IsBlocked(present, local, vms.Of(vm));

    /// <summary>
    /// Returns where the replica of a VM is, and whether the VM would survive the loss of this node now. Null if the VM is not to be
    /// protected.
    /// </summary>
    public VmCopyInfo? Describe(VmRecord vm)
    {
        if (vm.Protection is not { } protection)
        {
            return null;
        }

        ProtectedVm known = vms.Of(vm);
        HaStatus status = view.StatusOf(vm);
        string? name = protection.Peer is { } peer ? catalog.Current.Current.NameOf(peer) : null;
        var described = new VmCopyInfo(name, status.State == HaState.Protected, status.Cause?.Text);
        if (!protection.IsDegraded)
        {
            NodeId? next = protection.Next ?? known.Successor.Current.Node;
            return next is null
                ? described
                : described with { NextNode = catalog.Current.Current.NameOf(next.Value), Progress = known.Succession.Progress };
        }

        // The first cause of a degraded VM is in its state. This is what keeps it from getting a replica now.
        string? obstacle = vm.Phase == VmPhase.Leaving ? "it is being moved" : known.DiskFault ?? known.ProblemOf(vm);
        return described with { Reason = obstacle, Progress = known.Synchronization.Progress };
    }

    /// <summary>Returns the state of a VM. Null if the VM is not to be protected.</summary>
    public HaStatus? StatusOf(VmRecord vm) => vm.Protection is null ? null : view.StatusOf(vm);

    private Finding? ReplicaFinding(VmRecord vm) => Describe(vm) is not { IsComplete: false } copy ? null : FindingKinds.VmUnprotected.For(
        vm.Name,
        $"VM {vm.Name} is not protected: {copy.Reason ?? "its replica is not complete yet"}",
        RemedyFor(vm, copy.Reason)) with
    {
        // A replica that is being made needs nobody.
        Nature = copy is { Progress: null } or { NextNode: not null } ? FindingNature.Problem : FindingNature.Note,
    };

    private Remedy RemedyFor(VmRecord vm, string? reason) =>
        vms.Of(vm).Recovery.NewerDisk is not null ? Remedy.ListDisks
        : reason == HaCause.UnknownToLog.Text ? Remedy.Unprotect(vm.Name)
        : Remedy.ShowVm(vm.Name);

    private Finding? DelayFinding(VmRecord vm) => vm.Protection is not { IsDegraded: false, Peer: { } peer } || !(vms.Of(vm).Disk?.LongestDelay >= Slow) ? null
        : FindingKinds.VmSlowedDown.For(
            vm.Name,
            $"VM {vm.Name} is slowed down: its writes wait more than {Slow.TotalSeconds:0} s for the replica on node {catalog.Current.Current.NameOf(peer)}",
            Remedy.ShowNodeUsage);
}
