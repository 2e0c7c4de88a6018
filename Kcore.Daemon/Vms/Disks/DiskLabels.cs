using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Reads and writes the labels of all disks of a VM. Each directory with disks has its own label, because the file systems of two storages can go back in
/// time separately.
/// </summary>
internal sealed class DiskLabels(VmDirectories directories)
{
    /// <summary>Several loops change the labels of one VM. The locks are shared by a few VMs, so that a hanging disk does not stop all of them.</summary>
    private static readonly Lock[] Turns = [.. Enumerable.Range(0, 64).Select(_ => new Lock())];

    private readonly DiskStore _store = new(directories);

    /// <summary>Returns the label of the boot disk. Null if there is none, or if it names another VM.</summary>
    public DiskLabel? Of(VmRecord vm) => DiskLabel.Read(directories.Of(vm).Label) is { } label && label.IsOf(vm.Id) ? label : null;

    /// <summary>Returns the labels of the VM in its storages.</summary>
    public IEnumerable<DiskLabel> InStorages(VmRecord vm) => _store.LabelsOf(vm).Select(DiskLabel.Read).OfType<DiskLabel>().Where(l => l.IsOf(vm.Id));

    /// <summary>Whether each directory of the VM has a label of the VM that meets a condition. After a power cut, the labels can differ.</summary>
    public bool AllInStorages(VmRecord vm, Func<DiskLabel, bool> condition) =>
        _store.LabelsOf(vm).Select(DiskLabel.Read).All(label => label is not null && label.IsOf(vm.Id) && condition(label));

    /// <summary>Returns the label that all directories of the VM have. Null if one of them has another label or none.</summary>
    public DiskLabel? Common(VmRecord vm) => Of(vm) is { } label && _store.LabelsOf(vm).All(p => label.IsSame(DiskLabel.Read(p))) ? label : null;

    /// <summary>Writes a label to all directories of the VM, and creates these if necessary. Skips those of another node.</summary>
    public void Write(VmRecord vm, DiskLabel label)
    {
        // The label of the boot disk is written last.
        IEnumerable<string?> storages = _store.StoragesOf(vm).OrderBy(s => s == vm.Storage);
        foreach (string path in storages.Where(s => !directories.Sharing.IsForeign(vm.Name, s)).Select(s => _store.LabelOf(vm, s)))
        {
            if (!Host.Files.DirectoryExists(Path.GetDirectoryName(path)!))
            {
                VmDisks.MakeDirectory(Path.GetDirectoryName(path)!);
            }

            Write(path, label, vm);
        }
    }

    /// <summary>Labels the disks as those of the VM itself. Disks without a history get a new one. Skips directories that are not there.</summary>
    /// <param name="change">Receives the present history. Null keeps it.</param>
    /// <param name="hasStopped">Whether the present epoch becomes <see cref="DiskLabel.StoppedIn"/>.</param>
    /// <returns>The history in the labels.</returns>
    public DiskHistory Own(VmRecord vm, Func<DiskHistory, DiskHistory>? change = null, bool hasStopped = false)
    {
        lock (TurnOf(vm))
        {
            DiskLabel? known = Of(vm);
            DiskHistory history = known?.History ?? DiskHistory.New();
            DiskLabel? own = known?.Role == DiskRole.Disk ? known : null;
            long? stoppedIn = hasStopped ? history.Last.Id : own?.StoppedIn;
            history = change?.Invoke(history) ?? history;
            DiskLabel label = DiskLabel.Of(vm) with { Role = DiskRole.Disk, History = history, Error = own?.Error, StoppedIn = stoppedIn };

            // The label of the boot disk is written last, because it is the one that other nodes get.
            IEnumerable<string> others = _store.LabelsOf(vm).Where(p => Host.Files.DirectoryExists(Path.GetDirectoryName(p)!));
            foreach (string path in label == known ? others : others.Append(directories.Of(vm).Label))
            {
                Write(path, label, vm);
            }

            return history;
        }
    }

    /// <summary>
    /// Records that the disks of a VM have lost data. Without their history, they prove nothing about any replica. So a replica is kept,
    /// and not overwritten or deleted, in whichever way the VM gets whole disks again.
    /// </summary>
    public void ForgetHistory(VmRecord vm)
    {
        if (Of(vm)?.Role == DiskRole.Disk)
        {
            Own(vm, _ => DiskHistory.New());
        }
    }

    /// <summary>
    /// Stores <see cref="DiskLabel.Error"/>. Only the label of the boot disk changes, because the drive of a storage may be the failed
    /// one.
    /// </summary>
    /// <exception cref="IOException">The label is missing, or cannot be written.</exception>
    public void Mark(VmRecord vm, string? error)
    {
        lock (TurnOf(vm))
        {
            DiskLabel known = Of(vm) ?? throw new IOException($"the disk of VM '{vm.Name}' has no label");
            if (known.Role == DiskRole.Disk)
            {
                Write(directories.Of(vm).Label, known with { Error = error }, vm);
            }
        }
    }

    private static Lock TurnOf(VmRecord vm) => Turns[(int)(vm.Id % (uint)Turns.Length)];

    private static void Write(string path, DiskLabel label, VmRecord vm)
    {
        if (!label.IsSame(DiskLabel.Read(path)))
        {
            label.Write(path, hasSpare: vm.Protection is not null);
        }
    }
}
