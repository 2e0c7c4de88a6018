using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Copies the own directory of a stopped VM to another storage. The copy waits beside the directories of the VM until the record names its
/// storage. Data disks are not part of it.
/// </summary>
internal sealed class VmCopy(VmDirectories directories, VmRecord vm, Relocation way)
{
    private readonly DiskStore _store = new(directories);
    private readonly VmFiles _source = directories.In(way.From, vm.Name);
    private readonly VmFiles _target = directories.In(way.To, vm.Name);

    /// <summary>Names of VMs have no dots.</summary>
    private readonly VmFiles _waiting = directories.In(way.To, vm.Name + ".moving");

    /// <param name="following">The data disks that move afterwards.</param>
    /// <exception cref="Catalog.RefusedException">The target lacks the space.</exception>
    public void CheckSpace(IEnumerable<VmDisk> following)
    {
        long bytes = Originals().Concat(following.Select(disk => _store.PathOf(vm.Name, disk))).Sum(Host.Files.UsedBytes);
        DiskSpace.Check([(_target.Root, bytes)], $"VM '{vm.Name}' with its snapshots", isForGuests: true);
    }

    /// <summary>Writes and flushes the copy.</summary>
    /// <exception cref="IOException">A file cannot be copied.</exception>
    public async Task CreateAsync(Action<TransferProgress> report, CancellationToken token)
    {
        DiskLabel label = DiskLabel.Read(_source.Label) ?? throw new IOException($"{_source.Label} is missing");
        Discard();
        _store.CreateSignOfVms(way.To);
        VmDisks.MakeDirectory(_waiting);
        (label with { Role = DiskRole.Arriving }).Write(_waiting.Label);

        var originals = new DiskSet(Originals().Select(path => new Disk(VmDisk.ForBoot(Host.Files.LengthOf(path)), path)));
        var copies = new DiskSet(originals.Select(original => CopyOf(original, _waiting)));
        using (var pairs = new DiskPairs())
        {
            pairs.Open(originals, copies);
            await pairs.CopyIdleAsync(report, token);
            pairs.Flush();
        }

        // The time of a file is the time of its snapshot. It also tells backups and replicas that a disk is unchanged.
        foreach ((Disk original, Disk copy) in originals.Zip(copies))
        {
            SnapshotFiles.Date(copy.Path, new DateTimeOffset(Host.Files.LastWriteOf(original.Path)));
        }

        Host.Files.FlushDirectory(_waiting.Directory);
    }

    /// <summary>Deletes a copy that the record does not name. Idempotent.</summary>
    public void Discard() => OwnFiles.Delete(_waiting, vm.Id, DiskWarrant.Unused);

    /// <summary>Makes the copy the directory of the VM, and deletes the original. The record must name its storage. Idempotent.</summary>
    /// <exception cref="IOException">The copy is missing, so the original stays.</exception>
    public void Complete()
    {
        if (DiskLabel.Read(_waiting.Label) is { } label)
        {
            VmDisks.MakeDirectory(_target);
            (label with { Role = DiskRole.Disk }).Write(_target.Label);
            foreach (string file in Host.Files.FilesIn(_waiting.Directory).Where(file => file != _waiting.Label))
            {
                Host.Files.Move(file, Path.Combine(_target.Directory, Path.GetFileName(file)), overwrite: true);
            }

            Host.Files.FlushDirectory(_target.Directory);
            Host.Files.FlushDirectory(_waiting.Directory);
        }

        if (!Host.Files.Exists(_target.Disk) || !_store.IsClaimed(vm, vm.BootDisk))
        {
            throw new IOException($"{_target.Disk} is missing, so its file system is probably not mounted; the move continues when it is");
        }

        Discard();
        OwnFiles.Delete(_store.DataLabelOf(vm.Name, way.To));
        DiskHistory history = new DiskLabels(directories).Own(vm);
        OwnFiles.DeleteMoved(_source, vm.Id, new DiskWarrant.Moved(history));
        if (Host.Files.DirectoryExists(_source.Directory))
        {
            Host.Files.FlushDirectory(_source.Directory);
        }
    }

    private static Disk CopyOf(Disk original, VmFiles files)
    {
        string path = Path.Combine(files.Directory, Path.GetFileName(original.Path));
        return new Disk(original.Spec, path) { Pending = path };
    }

    private string[] Originals()
    {
        IEnumerable<string> isos = vm.Isos.Select(iso => iso.Sha256).OfType<string>().Select(_source.Iso);
        IEnumerable<string> snapshots = SnapshotFiles.Of(_source).SelectMany(s => (string[])[s.Disk, s.List, .. s.Firmware.All]);
        string[] optional = [_source.FirmwareVariables, _source.Start, .. _source.Others, .. isos, .. snapshots];
        return [_source.Disk, .. optional.Distinct(StringComparer.Ordinal).Where(Host.Files.Exists)];
    }
}
