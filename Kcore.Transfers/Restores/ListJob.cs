using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Lists single backups, and finds missing and truncated files. It needs no daemon.</summary>
/// <param name="Vms">Empty means all.</param>
public sealed record ListJob(BackupOrigin Origin, ImmutableArray<VmIdentity> Vms)
{
    /// <exception cref="ProblemException">The place cannot be read, or a VM has no backups.</exception>
    public ImmutableArray<SingleBackup> Run(TransferContext context)
    {
        using var place = new BackupPlace(context, Origin);
        (string Name, string Folder)[] chosen = Chosen(place, Vms);
        if (!place.IsRemote)
        {
            Array.ForEach(chosen, vm => BackupFiles.Repair(context, place.DirectoryOf(vm.Folder)));
        }

        return
        [
            .. from vm in chosen
               let present = place.IsRemote
                   ? place.Of(vm.Folder).Select(backup => Describe(context, vm.Name, backup, () => null))
                   : InDirectory(context, place, vm.Name, vm.Folder)
               from backup in (place.MirrorOf(vm.Folder)?.Earlier(vm.Name) ?? []).Concat(present)
               select backup,
        ];
    }

    /// <summary>Returns the names of the backups of a VM in a local directory. Unlike <see cref="Run"/>, it repairs nothing.</summary>
    public static ImmutableArray<string> NamesIn(string directory, string vm) =>
        [.. BackupFolder.All(directory, vm).Values.Select(backup => Path.GetFileNameWithoutExtension(backup))];

    /// <summary>Returns the folders of VMs, each with the name by which the user knows the VM.</summary>
    internal static (string Name, string Folder)[] Chosen(BackupPlace place, ImmutableArray<VmIdentity> vms) =>
        vms.IsEmpty ? [.. place.Folders().Select(folder => (folder, folder))] : [.. vms.Select(vm => (vm.Name, place.Find(vm)))];

    internal static SingleBackup Describe(TransferContext context, string vm, string backup, Func<string?> check)
    {
        DateTimeOffset time = BackupFolder.TimeOf(backup) ?? new DateTimeOffset(File.GetLastWriteTimeUtc(backup));
        var found = new SingleBackup(vm, Path.GetFileNameWithoutExtension(backup), time, 0, [], backup);
        context.Report.Activity($"reading the backups of VM '{vm}'");
        try
        {
            found = found with { Damage = check() };
            var stored = StoredVm.Read(backup);
            FileInfo[] files = [.. stored.Disks.Select(disk => new FileInfo(BackupFolder.DiskOf(backup, disk)))];
            return found with
            {
                Time = BackupFolder.TimeOf(stored.Record.Clock ?? "") ?? time,
                Bytes = files.Where(f => f.Exists).Sum(f => f.Length),
                Disks = stored.Disks,
                Consistency = stored.Record.Consistency,
                Series = stored.Record.Series,
                Damage = found.Damage ?? (Array.Find(files, f => !f.Exists) is { } missing ? $"{missing.FullName} is missing" : null),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ProblemException { Problem.Code: ErrorCode.InvalidArgument })
        {
            return found with { Damage = found.Damage ?? e.Message };
        }
    }

    private static IEnumerable<SingleBackup> InDirectory(TransferContext context, BackupPlace place, string vm, string folder)
    {
        (BackupDamage damage, ReadHistory history) = (new(), new(place.DirectoryOf(folder)));
        foreach (string backup in place.Of(folder))
        {
            DateTimeOffset? readAt = null;
            SingleBackup described = Describe(context, vm, backup, () =>
            {
                string? found = damage.KnownOf(backup);
                readAt = found is null ? history.Of(backup) : null;
                return found;
            });
            yield return described with { ReadAt = readAt };
        }
    }
}
