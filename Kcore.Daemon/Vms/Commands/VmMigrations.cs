using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Moves VMs of this node at the request of users. <see cref="VmDeparture"/> does the work, which continues if the user disconnects.</summary>
internal sealed class VmMigrations(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmDeparture departure, IVmDestination destination, VmReports reports,
    CopyLimit limit)
{
    /// <summary>
    /// Starts a move and waits for its end. Idempotent: a repeated call waits for the move in progress. A call that names the current node cancels a move in
    /// progress.
    /// </summary>
    /// <exception cref="RefusedException">The VM is still on this node.</exception>
    public async Task MoveAsync(VmRecord vm, MoveVmRequest request, Func<VmProgress, Task> report, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        NodeId to = MoveCheck.FindNode(request.To, now);
        LocalVm local = locals.Of(vm);
        VmMove? begun = vm.Phase == VmPhase.Leaving ? vm.Move : null;
        if (to == self.Id)
        {
            await StayAsync(vm, local, begun, token);
            await report(new VmProgress { Vm = new VmReceipt("unchanged", reports.Summarise(table.Current.Current.Find(vm.Name) ?? vm), [], []) });
            return;
        }

        CheckTarget(vm, begun, to, request, now);
        UInt128 attempt = begun?.Attempt ?? Begin(vm, Planned(vm, to, request, local.Status.Current, now));
        VmStatus status = await local.FollowAsync(s => s.MoveEnd?.Attempt == attempt, p => report(p with { State = nameof(VmState.Moving) }), token);
        VmMoveEnd end = status.MoveEnd!;
        if (end.Problem is { } problem)
        {
            // Any other reason is that of one request of the move.
            string? reason = problem.Reason == Reasons.Cancelled ? Reasons.Cancelled : null;
            ImmutableArray<string> details = [.. problem.Details, $"VM '{vm.Name}' is still on node {self.Name}"];
            throw new RefusedException(new Problem(problem.Code, problem.Message, details, problem.Remedy) { Reason = reason });
        }

        await report(new VmProgress
        {
            Vm = end.Receipt ?? new VmReceipt("moved", reports.Summarise(vm) with { Node = now.NameOf(to), State = nameof(VmState.Stopped), Reason = null }, [], []),
        });
    }

    /// <summary>Makes all checks of a move, also those of the other node, and changes nothing.</summary>
    /// <exception cref="RefusedException">The VM cannot move.</exception>
    public async Task<VmReceipt> TryAsync(VmRecord vm, NodeId to, MoveVmRequest request, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        VmMove? begun = vm.Phase == VmPhase.Leaving ? vm.Move : null;
        if (to != self.Id)
        {
            CheckTarget(vm, begun, to, request, now);
        }

        if (to != self.Id && begun is null)
        {
            await departure.AnnounceAsync(vm, Planned(vm, to, request, locals.Of(vm).Status.Current, now) with { Attempt = 0 }, token);
            await destination.ForgetAsync(to, vm.Id, token);
        }

        return new VmReceipt(to == self.Id ? "unchanged" : "moved", reports.Summarise(vm) with { Node = now.NameOf(to) }, [], []);
    }

    /// <summary>Asks a node whether it accepts the VM. Only the node itself knows its processor, its hypervisor and its disk. It forgets the VM if no move follows.</summary>
    /// <exception cref="RefusedException">It does not.</exception>
    public Task AnnounceAsync(VmRecord vm, NodeId to, bool isOffline, CancellationToken token)
    {
        bool isLive = !isOffline && locals.Of(vm).Status.Current.Process is not null;
        if (isLive)
        {
            CheckLive(vm, to, catalog.Current.Current);
        }

        return departure.AnnounceAsync(vm, new VmMove(0, to, MoveStage.Copying) { IsLive = isLive }, token);
    }

    /// <summary>Waits until this node manages a VM that it has just taken over. Does not wait for one that moves on already.</summary>
    public async Task<VmReceipt> TakeOverAsync(VmRecord vm, CancellationToken token)
    {
        if (vm.Phase == VmPhase.Ready)
        {
            await locals.Of(vm).Status.WhenAsync(s => s.State != VmState.Moving, token);
        }

        return new VmReceipt("moved", reports.Summarise(vm), [], []);
    }

    private void CheckTarget(VmRecord vm, VmMove? begun, NodeId to, MoveVmRequest request, CatalogSnapshot now)
    {
        if (begun is not null && (begun.Peer != to || (request.StorageName ?? begun.Storage) != begun.Storage))
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' is being moved to node {now.NameOf(begun.Peer)}",
                Remedy.Migrate(vm.Name, self.Name), $"--to {self.Name} cancels that move");
        }
    }

    /// <exception cref="RefusedException">This node knows a reason against the move.</exception>
    private VmMove Planned(VmRecord vm, NodeId to, MoveVmRequest request, VmStatus status, CatalogSnapshot now)
    {
        bool isLive = request.Offline != true && status.Process is not null;
        if (vm.Phase != VmPhase.Ready || !(vm.IsWanted ? status.State is VmState.Running or VmState.Paused or VmState.Failed : status.State == VmState.Stopped))
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' is {status.State}", Remedy.ShowVm(vm.Name), "the command can be repeated when it runs or is off");
        }

        if (isLive)
        {
            CheckLive(vm, to, now);
        }

        VmPlacement.Check(vm, self.Id, to, now);
        departure.CheckDisks(vm);
        string? storage = string.IsNullOrWhiteSpace(request.StorageName) ? null : request.StorageName;
        return new VmMove(Uid.NewRandom(), to, MoveStage.Copying)
        {
            IsLive = isLive,
            Storage = storage,
            DrainedFrom = request.Draining == true ? VmPlacement.Origin(vm, self.Id, now) : null,
            Limits = MoveLimits.Of(request with { BytesPerSecond = request.BytesPerSecond ?? limit.BytesPerSecond }),
        };
    }

    private UInt128 Begin(VmRecord vm, VmMove move)
    {
        VmRecord leaving = locals.BeginPhase(vm, v =>
            v.IsWanted == vm.IsWanted && v.Storage == vm.Storage && v.Disks == vm.Disks
            && v.Isos.SequenceEqual(vm.Isos) && v.Nics.SequenceEqual(vm.Nics)
                ? v with { Phase = VmPhase.Leaving, Move = move }
                : v);
        return leaving.Move == move ? move.Attempt : throw Errors.Precondition(
            $"another command has changed VM '{vm.Name}' before its move began", Remedy.ShowState(vm.Name));
    }

    /// <summary>Refuses what only stopped VMs can do.</summary>
    private static void CheckLive(VmRecord vm, NodeId to, CatalogSnapshot now)
    {
        if (vm.Hypervisor == HypervisorKind.CloudHypervisor)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot be live-migrated: it runs with Cloud Hypervisor",
                Remedy.MigrateOffline(vm.Name, now.NameOf(to)), "--offline stops the VM first and starts it there");
        }
    }

    private async Task StayAsync(VmRecord vm, LocalVm local, VmMove? begun, CancellationToken token)
    {
        if (begun is null)
        {
            return;
        }

        if (!departure.TryCancel(vm))
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' is already failing over to node {catalog.Current.Current.NameOf(begun.Peer)}", Remedy.ShowState(vm.Name));
        }

        await local.Status.WhenAsync(s => s.MoveEnd?.Attempt == begun.Attempt, token);
    }
}
