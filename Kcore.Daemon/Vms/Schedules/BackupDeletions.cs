using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Records;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Deletes backups in the directory of a schedule on this node, and lets all nodes read it again.</summary>
internal sealed class BackupDeletions(
    LocalNode self, BackupSchedules schedules, BackupSurveys surveys, TaskBoard tasks, TransferWorkers workers, VmTable vms,
    EventLog events)
{
    /// <summary>Checks a request, and returns its job.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static DeleteJob JobOf(ScheduleState state, DeleteBackupsRequest request)
    {
        string vm = BackupRestore.CheckVm(request.Vm);
        if (request.All == true ? request.Backup is not null : string.IsNullOrWhiteSpace(request.Backup))
        {
            throw Errors.Invalid("the request needs either backup or all");
        }

        var origin = new BackupOrigin(state.Schedule.Spec.To!) { Schedule = state.Schedule.Name };
        return new DeleteJob(origin, new VmIdentity(vm, state.Vms.FirstOrDefault(v => v.Vm == vm)?.Instance), request.Backup?.Trim())
        {
            IsCopied = state.Schedule.Spec.CopyTo is not null,
        };
    }

    /// <exception cref="RefusedException">ResourceExhausted.</exception>
    public DaemonTask Start(ScheduleState state, DeleteJob job)
    {
        (string vm, string what) = (job.Vm.Name, job.Backup is null ? "all backups" : $"backup {job.Backup}");
        BackupReach reach = state.Vms.FirstOrDefault(v => v.Vm == vm)?.Reach ?? BackupReach.None;
        BackupReader? own = reach.Readers.FirstOrDefault(reader => reader.Node == self.Name);
        string[] elsewhere =
        [
            .. from reader in reach.Readers
               where job.Backup is null && reader is { Latest: not null, Sight: not null }
               where reader.Sight!.Directory != own?.Sight?.Directory
               select $"node {reader.Node} has further backups of VM '{vm}' in a directory of its own; another deletion removes them",
        ];
        return tasks.Start(new TaskPlan("prune", vm, $"delete {what} of VM {vm}", async (task, token) =>
        {
            task.Keep(new VmProgress { State = "Deleting" });
            DeletedBackups deleted = await DeleteAsync(job, task, token);
            events.Add(EventTypes.VmBackupsDeleted, $"VM {vm}: {what} deleted in {job.Origin.From}", self.Id.ToString(), null, ("vm", vm));
            await schedules.UpdateAsync(state.Schedule.Name, [job.Vm], Note, token);
            await surveys.RunAsync(state.Schedule.Name, token);
            task.Keep(new VmProgress { Deleted = deleted with { Warnings = [.. deleted.Warnings, .. elsewhere] } });

            BackupFact Note(BackupFact fact) => fact with
            {
                Deletions = fact.Deletions + 1,
                Deleted = state.Vms.FirstOrDefault(v => v.Vm == vm)?.Latest?.Made is { } made
                    && made == own?.Latest?.Made && !BackupReach.Covers(deleted.Latest, made) ? made : fact.Deleted,
            };
        }));
    }

    /// <summary>The lock on the backups names only a process, so the refusal gets the disk of this node that may hold it.</summary>
    private async Task<DeletedBackups> DeleteAsync(DeleteJob job, DaemonTask task, CancellationToken token)
    {
        try
        {
            return (await workers.RunAsync(new WorkerOrder { Deletion = job }, JobGrant.OfDaemon, task, token)).Deleted!;
        }
        catch (RefusedException e) when (ReadersOf(job.Vm.Name) is [var (vm, disk), ..])
        {
            throw Errors.Precondition(
                $"VM '{vm}' reads a backup of VM '{job.Vm.Name}' as its disk {disk}", Remedy.DetachDisk(vm, disk), e.Problem.Message);
        }
    }

    private (string Vm, string Disk)[] ReadersOf(string backedUp) =>
    [
        .. from vm in vms.Current.Current.Records.Values
           from disk in vm.Disks
           where disk.BackupFile?.Contains($"/{backedUp}/", StringComparison.Ordinal) == true
           select (vm.Name, disk.Name),
    ];
}
