using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>One backup of a VM, which no prune changes until this object is disposed.</summary>
internal sealed class OpenBackup(BackupPlace place, IDisposable? hold, StoredVm stored, string vm) : IDisposable
{
    public StoredVm Stored => stored;

    /// <summary>The name under which the backup was found.</summary>
    public string Vm => vm;

    /// <param name="vm">Null if the origin names one VM.</param>
    /// <param name="backup">As <see cref="SingleBackup.Name"/>. Null means the latest one.</param>
    /// <param name="present">The VMs of the cluster, by which the backups of a renamed one are found.</param>
    /// <param name="again">Returns the command for a VM, with other words that select its backup.</param>
    /// <exception cref="ProblemException">There is no such backup, or it is damaged.</exception>
    public static OpenBackup Of(
        TransferContext context, BackupOrigin origin, string? vm, string? backup, VmIdentity[] present, Func<string, string, Remedy> again)
    {
        OtherBackups OthersOf(string name) => new(context, origin, name, backup is not null, from => again(name, from));
        BackupPlace Open() => new(context, origin);
        BackupPlace place = vm is null ? Open() : OthersOf(vm).Reach(Open);
        IDisposable? hold = null;
        try
        {
            string name = vm ?? (place.HasOneVm ? place.Folders()[0] : throw ProblemException.Invalid("name is required", Remedy.ListVms));
            OtherBackups others = OthersOf(name);
            string folder = others.Reach(() => place.Find(Array.Find(present, known => known.Name == name) ?? new VmIdentity(name, null)));

            // The choice decides which offsite copy is downloaded.
            _ = place.Choose(folder, backup);
            hold = place.Hold(folder);
            return new OpenBackup(place, hold, StoredVm.Open(place, folder, place.Choose(folder, backup), others), name);
        }
        catch
        {
            hold?.Dispose();
            place.Dispose();
            throw;
        }
    }

    /// <param name="wanted">Null means the disk whose file the origin names, or else the boot disk.</param>
    /// <exception cref="ProblemException">The backup has no such disk.</exception>
    public string FindDisk(string? wanted) =>
        stored.Disks.FirstOrDefault(d => wanted is null ? FileOf(d) == place.Path : d == wanted)
        ?? stored.Disks.FirstOrDefault(d => d.Equals(wanted ?? NbdClient.BootDisk, StringComparison.OrdinalIgnoreCase))
        ?? throw ProblemException.Instead(
            $"the backup has no disk '{wanted}'", wanted!, stored.Disks[^1], $"it has {string.Join(", ", stored.Disks)}");

    public string FileOf(string disk) => BackupFolder.DiskOf(stored.Backup, disk);

    /// <inheritdoc cref="StoredDiskServer(TransferContext, string, string)" path="/param[@name='socket']"/>
    /// <exception cref="ProblemException">The disk cannot be read.</exception>
    public StoredDiskServer Serve(TransferContext context, string disk, string socket)
    {
        try
        {
            return new StoredDiskServer(context, FileOf(disk), socket);
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            throw Unreadable(e.Message);
        }
    }

    public ProblemException Unreadable(string cause) =>
        new(new Problem(ErrorCode.FailedPrecondition, $"the backup of VM '{vm}' cannot be read: {cause}", [], stored.CheckCommand));

    public void Dispose()
    {
        hold?.Dispose();
        place.Dispose();
    }
}
