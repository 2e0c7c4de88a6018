using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tasks;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Lists and restores the backups in a directory of this node. The directory decides what exists.</summary>
internal sealed class BackupRestore(CatalogHub catalog, TaskBoard tasks, TransferWorkers workers)
{
    /// <summary>Checks the name of a VM, or that of the folder of an earlier VM whose name is taken.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static string CheckVm(string? text) =>
        text is not null && ObjectName.IsValid(BackupDirectory.VmOf(text)) ? text : ObjectName.Check(text, "VM");

    /// <summary>Checks a request, and returns its job.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static WorkerOrder OrderOf(BackupOrigin origin, RestoreBackupRequest request)
    {
        string vm = CheckVm(request.Vm);
        string? backup = Name(request.Backup, "backup"), clone = Name(request.As, "VM"), disk = Name(request.Disk, "disk");
        string? node = Text(request.TargetNode), network = Text(request.Network), attachTo = Name(request.AttachTo, "VM");
        long? limit = Text(request.Limit) is not { } text ? null : TransferRate.Read(text) is >= ByteSize.MiB and var rate ? rate
            : throw Errors.Invalid($"the limit '{text}' is not a rate of at least 1 MiB/s", TransferRate.Examples);
        string? storage = Text(request.StorageName);
        bool?[] flags = [request.Stopped, request.Replace, request.Force, request.OtherMachine, request.OwnerIsOff];
        bool isForVm = (clone ?? node ?? network ?? storage) is not null || flags.Contains(true);
        if (disk is null ? attachTo is not null || request.ReadOnly == true : isForVm)
        {
            throw Errors.Invalid(
                disk is null ? "attachTo and readOnly need a disk" : "the restore of a disk has only backup, attachTo, readOnly and limit");
        }

        return disk is not null
            ? new WorkerOrder
            {
                DiskRestore = new DiskRestoreJob(origin, vm)
                {
                    Backup = backup,
                    Disk = disk,
                    AttachTo = attachTo,
                    Limit = limit,
                    IsInPlace = request.ReadOnly == true,
                },
            }
            : new WorkerOrder
            {
                Restore = new RestoreJob(origin, [vm])
                {
                    As = clone,
                    Backup = backup,
                    IsStopped = request.Stopped == true,
                    TargetNode = node,
                    Networks = network is null ? [] : [network],
                    Limit = limit,
                    Replaces = request.Replace == true,
                    Forces = request.Force == true,
                    AcceptsOtherMachine = request.OtherMachine == true,
                    Storage = storage,
                    OwnerIsOff = request.OwnerIsOff == true,
                },
            };
    }

    /// <exception cref="RefusedException">The directory cannot be read, or has no backup of the VM.</exception>
    public async Task<ImmutableArray<SingleBackup>> ListAsync(string directory, string vm, CancellationToken token)
    {
        var identity = new VmIdentity(vm, new Machines(catalog.Current.Current.View).Find(vm)?.Instance);
        var order = new WorkerOrder { List = new ListJob(new BackupOrigin(directory), [identity]) };
        return (await workers.RunAsync(order, JobGrant.OfDaemon, task: null, token)).List!.Value;
    }

    /// <summary>Begins to restore a VM or a disk, on behalf of <see cref="EventActors.Current"/>.</summary>
    /// <exception cref="RefusedException">InvalidArgument or ResourceExhausted.</exception>
    public DaemonTask Start(BackupOrigin origin, RestoreBackupRequest request)
    {
        WorkerOrder order = OrderOf(origin, request);
        string vm = request.Vm.Trim(), target = order.Restore?.As ?? order.DiskRestore?.AttachTo ?? vm;
        string text = order.DiskRestore is { Disk: var disk } ? $"restore disk {disk} of VM {vm}" : $"restore VM {vm}{(target == vm ? "" : $" as {target}")}";
        var grant = new JobGrant(EventActors.Current, [target]) { ChangesNetworks = Text(request.Network) is not null };
        return tasks.Start(new TaskPlan("restore", target, text, async (task, token) =>
        {
            task.Keep(new VmProgress { State = "Restoring" });
            WorkerLine result = await workers.RunAsync(order, grant, task, token);
            task.Keep(new VmProgress { Vm = result.Vm, Disk = result.Disk });
        }));
    }

    private static string? Text(string? text) => string.IsNullOrWhiteSpace(text) ? null : text.Trim();

    private static string? Name(string? text, string kind) => Text(text) is { } name ? ObjectName.Check(name, kind) : null;
}
