using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Attaches one disk of a backup read-only to a VM.</summary>
/// <param name="Vm">Null if the origin names one VM.</param>
public sealed record DiskRestoreJob(BackupOrigin Origin, string? Vm)
{
    /// <inheritdoc cref="RestoreBackupRequest.Backup"/>
    public string? Backup { get; init; }

    /// <summary>Null means the disk whose file the origin names, or else the boot disk.</summary>
    public string? Disk { get; init; }

    /// <summary>Null means the VM of the backup.</summary>
    public string? AttachTo { get; init; }

    /// <summary>Bytes per second. Null is no limit.</summary>
    public long? Limit { get; init; }

    /// <exception cref="ProblemException">The disk was not attached.</exception>
    public Reply<DiskInfo> Run(TransferContext context)
    {
        using var place = new BackupPlace(context, Origin);
        string name = Vm ?? (place.HasOneVm ? place.Folders()[0] : throw ProblemException.Invalid("name is required", Remedy.ListVms));
        VmIdentity[] present = [.. context.Client.ListVms().Value.Select(vm => new VmIdentity(vm.Name, vm.InstanceId))];
        string folder = place.Find(Array.Find(present, vm => vm.Name == name) ?? new VmIdentity(name, null));

        // The choice decides which offsite copy is downloaded.
        _ = place.Choose(folder, Backup);
        using IDisposable? held = place.Hold(folder);
        var stored =
            StoredVm.Open(place, folder, place.Choose(folder, Backup), from => Remedy.Declare($"kctl restore disk {name} {from}"));
        string disk = stored.Disks.FirstOrDefault(d => Disk is null ? BackupFolder.DiskOf(stored.Backup, d) == place.Path : d == Disk)
            ?? stored.Disks.FirstOrDefault(d => d.Equals(Disk ?? NbdClient.BootDisk, StringComparison.OrdinalIgnoreCase))
            ?? throw ProblemException.Instead($"the backup has no disk '{Disk}'", Disk!, stored.Disks[^1], $"it has {string.Join(", ", stored.Disks)}");
        VmIdentity? own = Array.Find(present, vm => vm.Name == name) ?? Array.Find(present, stored.Identity.IsSameAs);
        return Attach(context, stored, disk, AttachTo ?? own?.Name ?? stored.Request.Name);
    }

    /// <summary>The disk arrives as a detached one, so that an interruption leaves nothing that <c>kctl get disks</c> does not show.</summary>
    private Reply<DiskInfo> Attach(TransferContext context, StoredVm stored, string disk, string vm)
    {
        const string Restored = BackupDescription.RestoredDisk;
        VmDetail present = context.Client.GetVm(vm).Value;
        string name = Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? Restored : $"{Restored}-{i}").First(n => present.Disks.All(d => d.Name != n));
        string kept = new DiskTransfer(context, stored, vm, Limit).ToKeptDisk(disk, name);
        return context.Client.AttachDisk(vm, new AttachDiskRequest { Name = name, From = kept, ReadOnly = true });
    }
}
