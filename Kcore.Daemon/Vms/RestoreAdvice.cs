using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Vms;

/// <summary>Finds the backup with which a VM of a dead node can continue on another one. Pure.</summary>
internal static class RestoreAdvice
{
    /// <summary>Returns the command that restores the latest reachable backup of all schedules, or else an offsite copy.</summary>
    /// <remarks>The command lacks <c>--owner-is-off</c> and a password. Its refusals explain both.</remarks>
    /// <returns>Null if there is neither.</returns>
    public static Remedy? CommandFor(VmFact vm, CatalogSnapshot now)
    {
        HashSet<string> live = BackupSchedules.Live(now);
        (BackupSchedule Schedule, BackupFact? Reachable, DateTimeOffset? Copied)[] all =
        [
            .. from fact in now.View.Backups
               where fact.Instance is null || vm.Instance is null ? fact.Vm == vm.Name : fact.Instance == vm.Instance
               group fact by fact.Schedule into facts
               let schedule = BackupSchedule.Find(now.View, facts.Key)
               where schedule is not null
               let reach = BackupReach.Of(schedule, [.. facts], BackupOrder.Latest(facts), BackupReach.NodesOf(schedule, live), live)
               select (schedule, reach.Latest, facts.Where(f => f.Repository == schedule.Repository).Max(f => f.Copied)),
        ];
        string? repository =
            all.Where(s => s.Copied is not null).OrderBy(s => s.Copied).Select(s => s.Schedule.Spec.CopyTo).LastOrDefault();
        return BackupOrder.Latest(all.Select(s => s.Reachable).OfType<BackupFact>()) is { } latest
            ? Remedy.Restore(vm.Name, latest.Schedule)
            : repository is null ? null : Remedy.Run($"kctl restore vm {vm.Name} --from {ShellWord.Of(repository)}");
    }
}
