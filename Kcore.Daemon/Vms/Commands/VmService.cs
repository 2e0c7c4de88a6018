using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Creates and deletes the VMs of this node at the request of users.</summary>
internal sealed class VmService(
    LocalNode self, ICatalog catalog, VmTable table, LocalVms locals, VmReports reports, VmDisks disks, VmDirectories directories,
    VmRunner runner, TimeProvider time)
{
    private static readonly TimeSpan LongestRemoval = TimeSpan.FromSeconds(30);

    private readonly DiskStore _store = new(directories);

    /// <summary>Stores a planned VM, and waits until it is created. The creation continues if the caller disconnects.</summary>
    /// <param name="report">Gets the progress.</param>
    /// <exception cref="RefusedException">The name or a device was taken since the plan, or a step of the creation was refused.</exception>
    public async Task<VmReceipt> CommitAsync(VmPlan plan, Func<VmProgress, Task> report, CancellationToken token)
    {
        ImmutableArray<string> kept = [];
        VmRecord vm = locals.TryAdd(plan.Record.Name, () =>
        {
            (VmRecord settled, kept) = disks.Settle(plan.Requested);
            return plan.Complete(settled);
        }) ?? throw VmAdmission.Exists(plan.Record.Name, self.Name);
        LocalVm local = locals.Of(vm);
        VmStatus status = await local.FollowAsync(IsSettled, report, token);
        if (status.Refusal is { } refusal)
        {
            await GoneAsync(vm, token);
            throw new RefusedException(
                refusal.Code, refusal.Message, [.. refusal.Details, .. disks.Continues(vm.Name, vm.Image, vm.DiskBytes) ? [] : kept],
                refusal.Remedy);
        }

        return new VmReceipt("created", reports.Summarise(locals.Find(vm.Name)), [], [.. kept, .. plan.Warnings]);
    }

    public async Task<VmReceipt> DeleteAsync(string name, bool force, bool keepDisk, CancellationToken token)
    {
        VmRecord vm = locals.Find(name);
        LocalVm local = locals.Of(vm);
        bool isUnreadable = vm.Phase == VmPhase.Unreadable;
        bool runs = isUnreadable
            ? (await runner.LookAsync(vm, directories.Of(vm), token)).Process is not null
            : local.Status.Current.State is VmState.Running or VmState.Starting or VmState.Paused or VmState.Stopping;
        if (!force && runs)
        {
            throw Errors.Precondition(
                $"VM '{name}' runs",
                isUnreadable ? Remedy.Run($"systemctl stop {VmUnits.NameOf(name)}") : Remedy.Stop(name),
                "--force deletes it nevertheless");
        }

        int snapshots = SnapshotFiles.Of(directories.Of(vm)).Length;

        // The file of a disk that is read in a backup is empty, and is deleted.
        IEnumerable<DiskFile> files = _store.Of(name).Where(f => !vm.Disks.Any(d => d.Name == f.Name && d.BackupFile is not null));
        ImmutableArray<string> dataDisks = disks.Owns(vm) ? [.. files.Select(f => _store.Kept.NameFor(name, f.Name))] : [];
        bool hasStorage = _store.HasStorageOf(vm.BootDisk);
        VmReceipt receipt = reports.Receipt("deleted", vm, []) with
        {
            Warnings = [.. WarningsOfDeleting(vm)],
            KeptDisk = keepDisk && hasStorage ? disks.KeptPathOf(vm) : null,
            Snapshots = snapshots == 0 ? null : snapshots,
            KeptDisks = dataDisks.IsEmpty ? null : dataDisks,
        };
        locals.EditUnlessLeaving(vm, v => v with { Phase = VmPhase.Deleting, IsWanted = false, KeepDisk = keepDisk });
        if (!await GoneAsync(vm, token))
        {
            throw Errors.Unavailable(
                $"VM '{name}' is not removed yet; its deletion goes on by itself",
                Remedy.ListVms, local.Status.Current.Reason ?? "it takes longer than usual");
        }

        return receipt;
    }

    /// <summary>No text names another VM, which an operator may not see.</summary>
    private IEnumerable<string> WarningsOfDeleting(VmRecord vm)
    {
        if (!_store.HasStorageOf(vm.BootDisk))
        {
            yield return $"its files stay in storage '{vm.Storage}', which node {self.Name} no longer has";
        }

        if (catalog.Current.Current.View.Vms.Any(other => other.Fact.After == vm.Name))
        {
            yield return $"another VM has --after {vm.Name}, so each of its starts waits in vain";
        }
    }

    /// <summary>Waits until a VM and its NICs are removed, so that the caller can use the name again at once.</summary>
    /// <returns>False if it takes unusually long.</returns>
    private Task<bool> GoneAsync(VmRecord vm, CancellationToken token) => TimeLimit.TryAsync(
        async t =>
        {
            await table.Current.WhenAsync(s => s.Find(vm.Name)?.Id != vm.Id, t);
            await catalog.Current.WhenAsync(
                c => !c.View.Nics.Any(n => n.Node == self.Id
                    && vm.Nics.Any(v => n.Fact.Name == v.NameIn(vm.Name) && c.View.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == v.Network)),
                t);
        },
        LongestRemoval,
        time,
        token);

    private static bool IsSettled(VmStatus s) =>
        s.Refusal is not null || s.IsDelayed || s.State is VmState.Running or VmState.Stopped or VmState.Paused or VmState.Failed;
}
