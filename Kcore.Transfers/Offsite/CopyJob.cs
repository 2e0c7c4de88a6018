using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>Copies the backups of VMs from a directory to another site. The failure of one VM does not stop the others.</summary>
public sealed record CopyJob(string Directory, ImmutableArray<VmIdentity> Vms, ResticRepository Repository)
{
    /// <inheritdoc cref="CreateBackupRequest.CopyKeepDays"/>
    public int? KeepDays { get; init; }

    /// <summary>As <see cref="BackupSeries.Name"/>. <see cref="KeepDays"/> applies only to the copies of this series.</summary>
    public string? Series { get; init; }

    /// <exception cref="ProblemException">The repository cannot be opened.</exception>
    public ImmutableArray<CopiedVm> Run(TransferContext context)
    {
        var restic = new Restic(context, Repository);
        restic.Open(creates: true);
        List<CopyTags> done = [];
        ImmutableArray<CopiedVm> copies = [.. Vms.Select(vm => Copy(context, restic, vm, done))];
        try
        {
            // Without a VM, restic would prune all snapshots.
            if (KeepDays is { } days && done.Count > 0)
            {
                restic.Prune(done, days);
            }
        }
        catch (ProblemException failure)
        {
            context.Report.Warn(failure.Problem.Message);
        }

        return copies;
    }

    private CopiedVm Copy(TransferContext context, Restic restic, VmIdentity vm, List<CopyTags> done)
    {
        try
        {
            string name = BackupDirectory.FolderOf(Directory, vm) ?? vm.Name, folder = Path.Combine(Directory, name);
            using FileStream? held = BackupLocks.ForReading(context, folder);
            string? latest = BackupFolder.All(Directory, name).Values.LastOrDefault();
            if (latest is null || BackupRecord.Of(latest) is var record && !vm.IsSameAs(new VmIdentity(vm.Name, record.Instance)))
            {
                throw ProblemException.Invalid(
                    $"{Directory} has no backup of VM '{vm.Name}'", Remedy.Run($"kctl backup list --from {Directory}"));
            }

            // A restore takes the latest copy, so a damaged one would hide an intact one.
            if (new BackupDamage(heedsNotes: true).OfBackup(latest) is { } damage)
            {
                throw ProblemException.Invalid(
                    $"the latest backup of VM '{vm.Name}' is damaged: {damage}", Remedy.Run($"kctl backup vm {vm.Name} --to {Directory}"));
            }

            long bytes = new DirectoryInfo(folder).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length);
            var tags = CopyTags.Of(vm.Name, Directory, new BackupSeries(record.Cluster, record.Instance, Series));
            long added = restic.Save(Directory, name, vm, tags, bytes);
            done.Add(tags);
            context.Report.Note($"copied the backups of VM '{vm.Name}' to {Repository} ({ByteSize.Text(added)} new)");
            return new CopiedVm(vm.Name, BackupFolder.MadeAt(latest), added, null);
        }
        catch (ProblemException failure)
        {
            return new CopiedVm(vm.Name, null, 0, failure.Problem);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string message = $"the backups of VM '{vm.Name}' cannot be read: {e.Message}";
            return new CopiedVm(vm.Name, null, 0, new Problem(ErrorCode.Unavailable, message, [], Remedy.Run($"ls -l {Directory}")));
        }
    }
}

/// <param name="Latest">The time of the latest backup in the copy. Null if there is a problem.</param>
/// <param name="AddedBytes">The data that the repository did not have yet.</param>
public sealed record CopiedVm(string Vm, DateTimeOffset? Latest, long AddedBytes, Problem? Problem);
