using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Removes disks that no VM of this node needs any more. They are deleted if <see cref="DiskRules"/> permits it. Otherwise they become kept disks, with an
/// event and with a finding that lasts until a user has dealt with them.
/// </summary>
internal sealed class DiskDisposal(LocalNode self, VmDirectories directories, VmDisks disks, EventLog events) : IFindingSource
{
    private readonly DiskStore _files = new(directories);

    /// <summary>The labels of the disks that have left their directory and have no note yet, by the name of that directory.</summary>
    private readonly ConcurrentDictionary<string, DiskLabel?> _unnoted = [];

    public IEnumerable<Finding> Findings
    {
        get
        {
            try
            {
                return
                [
                    .. from disk in _files.Kept.All()
                       let note = KeptNote.Read(disk)
                       where note is { ExpiresAt: null }
                       orderby disk.Name
                       group disk.Name by (note.Vm, note.Reason) into kept
                       select FindingKinds.DetachedDisk.For(
                           kept.Key.Vm, $"VM {kept.Key.Vm}{Text(kept.Key.Reason, kept)}", Remedy.ListDisks),
                ];
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The VMs that need this directory report the problem.
                return [];
            }
        }
    }

    /// <summary>Returns the labels of the detached disks of a VM, also of those that are being detached now. Thread-safe.</summary>
    public DiskLabel[] LabelsOf(UInt128 vm)
    {
        // The order matters, because a label leaves the first place only when it is in the second.
        DiskLabel?[] labels = [.. _unnoted.Values, .. _files.Kept.All().Select(disk => KeptNote.Read(disk)?.Label)];
        return [.. labels.OfType<DiskLabel>().Where(label => label.IsOf(vm))];
    }

    /// <summary>Removes all files of a VM that another node has, or that was deleted there. Idempotent.</summary>
    /// <param name="warrant">Null if there is none.</param>
    /// <param name="reason">Why the disks are kept if the warrant is not sufficient.</param>
    public void Discard(VmRecord vm, DiskWarrant? warrant, string reason)
    {
        if (warrant is not null && disks.Permit(vm, warrant))
        {
            disks.RemoveCopy(vm, warrant);
        }
        else
        {
            Keep(directories.Of(vm), reason, () => disks.Remove(vm with { KeepDisk = true }));
        }
    }

    /// <summary>Keeps whatever is in the directories of a VM, because the VM or its copy arrives from another node.</summary>
    /// <exception cref="RefusedException">The files cannot be read or moved.</exception>
    public void SetAside(VmRecord vm) => SetAside(vm.Name, vm.Id);

    /// <inheritdoc cref="SetAside(VmRecord)"/>
    public void SetAside(string vm, UInt128 id) =>
        Keep(directories.Of(vm), "the disk that arrived from another node does not provably descend from it", () => disks.SetAside(vm, id));

    private void Keep(VmFiles files, string reason, Action keep)
    {
        var note = new KeptNote(files.Name.Split('.')[0], reason, DiskLabel.Read(files.Label));
        ImmutableArray<DiskFile> before = _files.Kept.All();
        _unnoted[files.Name] = note.Label;
        keep();
        DiskFile[] kept = [.. _files.Kept.All().Except(before)];
        if (kept.Length > 0)
        {
            events.Add(
                EventTypes.VmCopyKept, $"VM {note.Vm}{Text(reason, kept.Select(k => k.Path))}", self.Id.ToString(), null,
                ("vm", note.Vm));
            Array.ForEach(kept, note.Write);
        }

        _unnoted.TryRemove(files.Name, out _);
    }

    private string Text(string reason, IEnumerable<string> kept) =>
        $" has a detached disk on node {self.Name} that may have the only copy of some data, because {reason}: {string.Join(", ", kept)}";
}
