using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Vms;

/// <summary>Finds the backup with which a VM of a dead node can continue on another one. Pure.</summary>
internal static class RestoreAdvice
{
    /// <summary>Returns the command that restores the latest scheduled backup of a VM. Null if no schedule has made one.</summary>
    /// <remarks>The command lacks <c>--owner-is-off</c>, so that its refusal explains the risk first.</remarks>
    public static Remedy? CommandFor(VmFact vm, CatalogView view) =>
        ScheduleOf(vm, view)?.Spec.To is { } directory ? Remedy.Run($"kctl restore vm {vm.Name} --from {ShellWord.Of(directory)}") : null;

    /// <summary>As <see cref="CommandFor"/>, but the cluster does the work, so the command also works for operators and on other computers.</summary>
    public static Remedy? ScheduleCommandFor(VmFact vm, CatalogView view) =>
        ScheduleOf(vm, view) is { } schedule ? Remedy.Restore(vm.Name, schedule.Name) : null;

    private static BackupSchedule? ScheduleOf(VmFact vm, CatalogView view) => BackupOrder.Latest(
        from backup in view.Backups
        where backup.Instance is null || vm.Instance is null ? backup.Vm == vm.Name : backup.Instance == vm.Instance
        where BackupSchedule.Find(view, backup.Schedule) is not null
        select backup) is { } latest ? BackupSchedule.Find(view, latest.Schedule) : null;
}
