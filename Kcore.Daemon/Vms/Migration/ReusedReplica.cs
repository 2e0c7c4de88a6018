using System.Collections.Concurrent;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Replication;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>
/// Lets a move use a <see cref="HeldCopy"/>, so that only the differences are sent. The source node updates the copy as protection does, and the disks that
/// arrive are hard links to its files. If the move fails, only the links are deleted.
/// </summary>
internal sealed class ReusedReplica(VmDirectories directories, VmDisks disks, TimeProvider time)
{
    private readonly DiskStore _store = new(directories);
    private readonly DiskLabels _labels = new(directories);
    private readonly ConcurrentDictionary<UInt128, ReplicationAccess> _accesses = [];

    /// <summary>Several disks are updated at the same time, and have one label.</summary>
    private readonly Lock _relabelling = new();

    /// <summary>Lets the source node write the copy, until <see cref="CloseAsync"/>.</summary>
    /// <returns>Null if this node has no copy that the move can use.</returns>
    public async Task<CopyBases?> OfferAsync(VmRecord vm)
    {
        await CloseAsync(vm.Id);
        if (LabelOf(vm) is not { } label || !CopiesOf(vm).All(CanLink))
        {
            return null;
        }

        // A file that another program has changed loses its base, so the move compares it.
        DiskLabel checkedLabel = CopyLabels.Checked(label, CopiesOf(vm));
        Relabel(vm, _ => checkedLabel);
        _accesses.TryAdd(vm.Id, new ReplicationAccess());
        return CopyBases.Of(checkedLabel.Bases ?? [], checkedLabel);
    }

    /// <summary>Ends all connections, and waits for their last writes. Idempotent.</summary>
    public Task CloseAsync(UInt128 id) => _accesses.TryRemove(id, out ReplicationAccess? access) ? access.EndAsync() : Task.CompletedTask;

    /// <summary>Serves the copy of a disk until the source node disconnects.</summary>
    /// <returns>False if the copy is not offered.</returns>
    public async Task<bool> TryServeAsync(VmRecord vm, string name, Func<Task<Stream>> accept, CancellationToken token) =>
        CopiesOf(vm).FirstOrDefault(d => d.Name == name) is { } disk && _accesses.TryGetValue(vm.Id, out ReplicationAccess? access) && await access.TryUseAsync(
            name,
            async ended =>
            {
                await using Stream client = await accept();
                var kept = new KeptBlocks(_store.Kept, vm.Name, disk, time.GetUtcNow() + KeptBlocks.QuietFor);
                await new ReplicaFile(disk, change => Relabel(vm, change)) { Kept = kept }.ServeAsync(client, ended);
            },
            token);

    /// <summary>Makes the files of the copy the pending disks of the move.</summary>
    /// <param name="stamps">The state that each disk must have. Empty if the guest runs, because its disks are updated afterwards.</param>
    /// <exception cref="IOException">The copy is not what the source node assumes.</exception>
    public void Link(VmRecord vm, IReadOnlyDictionary<string, string> stamps, NewDisks fresh)
    {
        DiskLabel label = LabelOf(vm) ?? throw Changed(vm);
        foreach ((Disk disk, Disk copy) in _store.AttachedOf(vm).Zip(CopiesOf(vm)))
        {
            if (!CopyLabels.IsIntact(label, copy)
                || (vm.Move?.IsLive != true && (!stamps.TryGetValue(disk.Name, out string? stamp) || stamp != label.Bases?.GetValueOrDefault(disk.Name))))
            {
                throw Changed(vm);
            }
        }

        // Receiving sets the length and the time of the files, which would look like the write of another program.
        Relabel(vm, l => l with { Files = null });
        foreach ((Disk disk, Disk copy) in _store.AttachedOf(vm).Zip(CopiesOf(vm)))
        {
            fresh.Link(disk, copy.Path);
        }
    }

    /// <summary>Returns for each disk of a VM the data that this node has of it, and that needs no further space.</summary>
    /// <param name="copy">The record of the copy, under its present name.</param>
    public IEnumerable<long> DataBytesOf(VmRecord copy) =>
        _store.Of(copy).Select(d => d.Exists && Host.Files.LengthOf(d.Path) == d.Spec.Bytes ? d.DataBytes() : 0);

    private static IOException Changed(VmRecord vm) => new($"the replica of VM '{vm.Name}' has changed during the move");

    private static bool CanLink(Disk copy)
    {
        OwnFiles.Delete(copy.Pending);
        bool isLinked = Host.Files.TryLink(copy.Path, copy.Pending);
        OwnFiles.Delete(copy.Pending);
        return isLinked;
    }

    private DiskSet CopiesOf(VmRecord vm) => _store.AttachedOf(HeldCopy.Aside(vm));

    /// <summary>Returns the label of a copy that has all disks of the VM, and that the disks of the move may overwrite.</summary>
    private DiskLabel? LabelOf(VmRecord vm) =>
        vm.Move?.History is { } history && _labels.Common(HeldCopy.Aside(vm)) is { Role: DiskRole.Copy or DiskRole.OutdatedCopy } label
        && disks.Permit(HeldCopy.Aside(vm), new DiskWarrant.Newer(history))
        && CopiesOf(vm).All(d => d.Exists && Host.Files.LengthOf(d.Path) == d.Spec.Bytes) ? label : null;

    private void Relabel(VmRecord vm, Func<DiskLabel, DiskLabel> change)
    {
        lock (_relabelling)
        {
            _labels.Write(HeldCopy.Aside(vm), change(LabelOf(vm) ?? throw Changed(vm)));
        }
    }
}
