using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Owns the VMs of this node. Commands change a record only here, so the check of its phase and the change are one step. Only the loops of the phases
/// write to <see cref="VmTable"/> themselves.
/// </summary>
internal sealed class LocalVms(VmTable table, VmJobs jobs, ICatalog catalog, LocalNode self, EventLog events, TimeProvider time, ILogger logger)
{
    private readonly Lock _turn = new();
    private ImmutableDictionary<(UInt128 Id, string Name), LocalVm> _vms = ImmutableDictionary<(UInt128, string), LocalVm>.Empty;

    /// <summary>Returns the state of a VM. It is not kept for a VM that is not in the table, for example that of a dry run, because nothing would remove it.</summary>
    public LocalVm Of(VmRecord record)
    {
        lock (_turn)
        {
            if (!_vms.TryGetValue((record.Id, record.Name), out LocalVm? vm))
            {
                vm = new LocalVm(record, table, self, events, time, logger);
                if (table.Current.Current.Find(record.Name)?.Id == record.Id)
                {
                    _vms = _vms.Add((record.Id, record.Name), vm);
                }
            }

            return vm;
        }
    }

    /// <summary>Removes the state of a VM whose record is gone.</summary>
    public void Forget(LocalVm vm)
    {
        lock (_turn)
        {
            _vms = _vms.Remove((vm.First.Id, vm.First.Name));
        }
    }

    /// <summary>Stores a new VM. Returns null if its name is taken.</summary>
    public VmRecord? TryAdd(string name, Func<VmRecord> create) => table.Change(now => now.Find(name) is null ? create() : null);

    /// <summary>Changes a VM that is ready, and returns the stored record.</summary>
    /// <inheritdoc cref="FindReady"/>
    public VmRecord Edit(VmRecord vm, Func<VmRecord, VmRecord> change) => table.Change(vm, v => change(CheckReady(v))) ?? throw Gone(vm.Name);

    /// <summary>Changes the files of a VM while no move, rename or deletion can begin. Does nothing unless the VM is ready.</summary>
    public void WhileReady(VmRecord vm, Action change) => table.Change(now =>
    {
        VmRecord? present = now.Find(vm.Name);
        if (present?.Phase == VmPhase.Ready && present.Id == vm.Id)
        {
            change();
        }

        return null;
    });

    /// <summary>For a deletion and for <c>--protect</c>, which are also possible while the VM is created.</summary>
    /// <exception cref="RefusedException">The VM does not exist, or is being moved.</exception>
    public VmRecord EditUnlessLeaving(VmRecord vm, Func<VmRecord, VmRecord> change) => table.Change(vm, v => change(CheckStays(v))) ?? throw Gone(vm.Name);

    /// <summary>Begins a move or a roll back, unless another command changes the disks at this moment.</summary>
    /// <inheritdoc cref="FindReady"/>
    public VmRecord BeginPhase(VmRecord vm, Func<VmRecord, VmRecord> change)
    {
        using RunningJob job = jobs.Begin(vm.Name, Job.BeginPhase, CancellationToken.None);
        Of(vm).DiskMark.CheckNeedsNoReplica(vm);
        return Edit(CheckNotWaiting(vm), change);
    }

    /// <summary>Returns a VM that can be changed.</summary>
    /// <exception cref="RefusedException">It does not exist, is being created, moved, rolled back or deleted, or waits.</exception>
    public VmRecord FindReady(string name) => CheckNotWaiting(CheckReady(Find(name)));

    /// <summary>Refuses a command that would let a VM go on with a disk that may be the older one.</summary>
    public VmRecord CheckNotWaiting(VmRecord vm) => Of(vm).RecoveryWait is { } reason && vm.Protection is { IsDegraded: false }
        ? throw Errors.Precondition($"VM '{vm.Name}' waits: {reason}", Remedy.ListDisks)
        : vm;

    public VmRecord Find(string name) => table.Current.Current.Find(name) ?? throw Gone(name);

    /// <inheritdoc cref="FindReady"/>
    public VmRecord CheckReady(VmRecord vm) => CheckStays(vm).Phase == VmPhase.Ready
        ? vm
        : throw Errors.Precondition(
            $"VM '{vm.Name}' is not ready: {Of(vm).Status.Current.State}",
            Remedy.ShowVm(vm.Name), "the command can be repeated when it is");

    /// <summary>Refuses to change a VM that is moving, because the change would be lost, or whose files have two names.</summary>
    public VmRecord CheckStays(VmRecord vm) => vm is { Phase: VmPhase.Leaving, Move: { } move }
        ? throw Errors.Precondition(
            $"VM '{vm.Name}' is being moved to node {catalog.Current.Current.NameOf(move.Peer)}",
            Remedy.ShowVm(vm.Name), "the command can be repeated after the move", $"kctl move vm {vm.Name} --to {self.Name} cancels it")
        : vm.Phase == VmPhase.Renaming ? throw Errors.Precondition(
            $"VM '{vm.Name}' is being renamed to {vm.NewName}", Remedy.ShowVm(vm.Name))
        : vm.Phase == VmPhase.Relocating ? throw Errors.Precondition(
            $"VM '{vm.Name}' is being moved to another storage", Remedy.ShowVm(vm.Name))
        : vm;

    private static RefusedException Gone(string name) => Errors.NotFound($"VM '{name}' does not exist", Remedy.ListVms);
}
