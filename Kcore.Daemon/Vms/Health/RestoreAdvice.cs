using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Vms.Health;

/// <summary>Finds the backup with which a VM of a dead node can continue on another one. Pure.</summary>
internal static class RestoreAdvice
{
    /// <summary>Returns the command that restores the latest reachable backup of all schedules, or else an offsite copy.</summary>
    /// <remarks>The command lacks <c>--owner-is-off</c> and a password. Its refusals explain both.</remarks>
    /// <param name="replaces">Whether the VM stays on its node, and only gets the disks.</param>
    /// <returns>Null if there is neither.</returns>
    public static Remedy? CommandFor(VmFact vm, CatalogSnapshot now, bool replaces = false)
    {
        HashSet<string> live = BackupSchedules.Live(now);
        BackupFact[] own =
            [.. now.View.Backups.Where(f => f.Instance is null || vm.Instance is null ? f.Vm == vm.Name : f.Instance == vm.Instance)];

        // A date after that of the latest backup comes from a wrong clock.
        DateTimeOffset? last = BackupOrder.Latest(own)?.Made;
        (BackupSchedule Schedule, BackupFact? Reachable, DateTimeOffset? Copied)[] all =
        [
            .. from fact in own
               group fact by fact.Schedule into facts
               let schedule = BackupSchedule.Find(now.View, facts.Key)
               where schedule is not null
               let reach = BackupReach.Of(schedule, [.. facts], BackupOrder.Latest(facts), BackupReach.NodesOf(schedule, live), live)
               let copies = facts.Where(f => f.Repository == schedule.Repository).Select(f => f.Copied)
               select (schedule, reach.Latest, copies.MaxBy(date => ClockSkew.Rank(date, last))),
        ];
        string? repository = all.Where(s => s.Copied is not null)
            .OrderBy(s => ClockSkew.Rank(s.Copied, last)).Select(s => s.Schedule.Spec.CopyTo).LastOrDefault();
        if (BackupOrder.Latest(all.Select(s => s.Reachable).OfType<BackupFact>(), last) is { Schedule: var name })
        {
            return replaces ? Remedy.Run($"kctl restore vm {vm.Name} --schedule {name} --replace") : Remedy.Restore(vm.Name, name);
        }

        return repository is null ? null
            : replaces ? Remedy.Run($"kctl restore vm {vm.Name} --from {ShellWord.Of(repository)} --replace")
            : Remedy.Run($"kctl restore vm {vm.Name} --from {ShellWord.Of(repository)}");
    }
}
