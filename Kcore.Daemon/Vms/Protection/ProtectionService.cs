using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Protection;

/// <summary>Protects VMs of this node at the request of users. <see cref="ProtectionLoop"/> makes the copies.</summary>
internal sealed class ProtectionService(LocalNode self, VmTable table, ProtectedVms vms, CatalogHub catalog, TimeProvider time) : IFindingSource
{
    /// <summary>How long the log may take to confirm that a copy does not count any more.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(20);

    public IEnumerable<Finding> Findings =>
        from vm in table.Current.Current.Records.Values
        where vm is { IsHere: true, Protection: not null }
        let problem = vms.Of(vm).ProblemOf(vm)
        where problem is not null
        select new Finding("vms", Severity.Warning, $"VM {vm.Name} is not protected: {problem}", $"kctl describe vm {vm.Name}");

    /// <summary>Returns what the record of a new VM needs. Null if the VM is not to be protected.</summary>
    /// <exception cref="RefusedException">The VM cannot be protected.</exception>
    public VmProtection? Begin(string vm, IEnumerable<string> networks, bool? protect, string? copyOn, bool hasFurtherDisks)
    {
        if (protect == false || (protect is null && copyOn is null))
        {
            return null;
        }

        CatalogSnapshot now = catalog.Current.Current;
        CopyPlacement.Check(vm, networks, self.Id, now);
        CopyPlacement.CheckVersions(vm, hasFurtherDisks, now);

        // The log has no row of this VM, or one whose copy does not count.
        return new VmProtection(copyOn is null ? null : NodeFor(vm, copyOn, now), Uid.NewRandom()) { IsAlone = true, IsChosen = copyOn is not null };
    }

    /// <summary>Refuses to attach a disk to a protected VM while a node of the cluster is too old to copy it.</summary>
    /// <exception cref="RefusedException">The error names the node.</exception>
    public void CheckFurtherDisks(VmRecord vm)
    {
        if (vm.Protection is not null)
        {
            CopyPlacement.CheckVersions(vm.Name, hasFurtherDisks: true, catalog.Current.Current);
        }
    }

    /// <summary>Changes the further disks of a VM. If it is protected, its copy does not count meanwhile.</summary>
    /// <param name="change">Receives the present record and returns the new one.</param>
    /// <param name="tell">Tells the guest about the change.</param>
    /// <exception cref="RefusedException">As for <see cref="WithoutCopyAsync"/>.</exception>
    public Task ChangeDisksAsync(VmRecord vm, Func<VmRecord, VmRecord> change, Func<Task> tell, CancellationToken token) => WithoutCopyAsync(
        vm,
        () =>
        {
            table.Change(vm, v => v.Protection is not { IsAlone: false } ? change(v) : throw new RefusedException(
                ErrorCode.Unavailable, $"another command has changed the disks of VM '{vm.Name}' meanwhile", ["the command can be repeated"], $"kctl get disks {vm.Name}"));
            return tell();
        },
        token);

    /// <summary>Protects a VM, chooses another node for its copy, or ends the protection.</summary>
    /// <returns>The names of the changed fields.</returns>
    /// <exception cref="RefusedException">The VM cannot be protected, or the log does not answer.</exception>
    public async Task<ImmutableArray<string>> ChangeAsync(VmRecord vm, bool? protect, string? copyOn, CancellationToken token, bool dryRun = false)
    {
        VmProtection? wanted = protect == false ? null : Begin(vm.Name, vm.Nics.Select(n => n.Network), protect ?? (vm.Protection is null ? null : true), copyOn, hasFurtherDisks: !vm.Disks.IsEmpty);
        bool isSame = (wanted is null) == (vm.Protection is null) && (copyOn is null || vm.Protection is { IsChosen: true } p && p.Peer == wanted?.Peer);
        if (isSame || (protect is null && copyOn is null))
        {
            return [];
        }

        if (!dryRun)
        {
            await WithoutCopyAsync(vm, () => Task.FromResult(table.Change(vm, v => v with { Protection = wanted })), token);
        }

        return copyOn is null ? ["protect"] : ["copyOn"];
    }

    /// <summary>Changes the disk, or the protection itself, while the copy does not count. Afterwards, the copy is made equal again.</summary>
    /// <exception cref="RefusedException">Unavailable: the log does not answer, so the copy still counts.</exception>
    public async Task WithoutCopyAsync(VmRecord vm, Func<Task> change, CancellationToken token)
    {
        ProtectedVm known = vms.Of(vm);
        try
        {
            await known.SuspendAsync();
            if (!await TimeLimit.TryAsync(t => ReleasedAsync(vm, known, t), Patience, time, token))
            {
                throw new RefusedException(
                    ErrorCode.Unavailable, $"VM '{vm.Name}' is protected, and the cluster's log does not confirm that it may change its disk without the copy", ["nothing was changed"], "kctl cluster status");
            }

            await change();
        }
        finally
        {
            known.IsSuspended = false;
        }
    }

    private async Task ReleasedAsync(VmRecord vm, ProtectedVm known, CancellationToken token)
    {
        await table.Current.WhenAsync(s => s.Find(vm.Name)?.Protection is null or { IsAlone: true }, token);
        while (known.IsMirroring)
        {
            await Task.Delay(Look, time, token);
        }
    }

    /// <summary>Returns where the copy of a VM is, and whether it counts. Null if the VM is not protected.</summary>
    public VmCopyInfo? Describe(VmRecord vm)
    {
        if (vm.Protection is not { } protection)
        {
            return null;
        }

        ProtectedVm known = vms.Of(vm);
        return new VmCopyInfo(protection.Peer is { } peer ? catalog.Current.Current.NameOf(peer) : null, !protection.IsAlone, protection.IsAlone ? known.ProblemOf(vm) : null) { Progress = known.Progress };
    }

    private NodeId NodeFor(string vm, string copyOn, CatalogSnapshot now)
    {
        NodeId node = MoveCheck.FindNode(copyOn, now);
        return node != self.Id ? node : throw new RefusedException(
            ErrorCode.InvalidArgument, $"VM '{vm}' is on node {self.Name} itself, so its copy has to be on another one", ["without --copy-on, Kcore chooses the node"], "kctl get nodes");
    }
}
