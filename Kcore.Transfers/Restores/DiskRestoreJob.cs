using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Shares;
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

    /// <summary>Whether the VM reads the disk in the backup, instead of getting a copy.</summary>
    public bool IsInPlace { get; init; }

    /// <exception cref="ProblemException">The disk was not attached.</exception>
    public Reply<DiskInfo> Run(TransferContext context)
    {
        if (IsInPlace && (Origin.Repository is not null || Limit is not null))
        {
            throw ProblemException.Invalid(
                "--read-only reads a backup in a directory or on a share, and copies nothing", Remedy.Run("kctl help restore disk"),
                "an offsite copy and --limit need the command without --read-only");
        }

        VmIdentity[] present = [.. context.Client.ListVms().Value.Select(known => new VmIdentity(known.Name, known.InstanceId))];
        using var backup = OpenBackup.Of(context, Origin, Vm, Backup, present, Again);
        string disk = backup.FindDisk(Disk);
        VmIdentity? own = Array.Find(present, known => known.Name == backup.Vm) ?? Array.Find(present, backup.Stored.Identity.IsSameAs);
        string vm = AttachTo ?? own?.Name ?? backup.Stored.Request.Name;
        VmDetail target = context.Client.GetVm(vm).Value;
        var request = new AttachDiskRequest { Name = FreeName(target), ReadOnly = true };
        if (!IsInPlace)
        {
            // The disk arrives as a detached one, so that an interruption leaves nothing that kctl get disks does not show.
            string kept = new DiskTransfer(context, backup.Stored, vm, Limit).ToKeptDisk(disk, request.Name);
            return context.Client.AttachDisk(vm, request with { From = kept });
        }

        // The node may have to wake the share.
        string file = backup.FileOf(disk);
        return RemoteDisk.ForDisks(context)
            .AttachDisk(vm, request with { BackupFile = ShareAddress.UrlOf(file), SizeBytes = DiskLayer.Read(file).Bytes });
    }

    private static string FreeName(VmDetail vm)
    {
        const string Restored = BackupDescription.RestoredDisk;
        return Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? Restored : $"{Restored}-{i}")
            .First(name => vm.Disks.All(d => d.Name != name));
    }

    private Remedy Again(string vm, string from)
    {
        string options = (Disk is null ? "" : $" --disk {Disk}") + (AttachTo is null ? "" : $" --attach-to {AttachTo}")
            + (Limit is null ? "" : $" --limit {Limit / 1024}K") + (IsInPlace ? " --read-only" : "");
        return Remedy.Declare($"kctl restore disk {vm} {from}{options}");
    }
}
