using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Says how all schedules together cover each VM. Pure.</summary>
internal sealed class BackupCoverage(ImmutableArray<BackupSummary> schedules, DateTimeOffset now)
{
    /// <summary>The longest interval of a schedule is a day, and a run can take hours.</summary>
    private static readonly TimeSpan Recent = TimeSpan.FromHours(36);

    private readonly ILookup<string, (BackupSummary Schedule, VmBackups Own)> _byVm =
        schedules.SelectMany(schedule => schedule.Vms, (schedule, own) => (schedule, own))
            .ToLookup(one => one.own.Vm, StringComparer.Ordinal);

    /// <returns>Null for the temporary VM of a boot check, which needs no backup.</returns>
    public VmCoverage? Of(string vm)
    {
        if (vm.StartsWith(BootCheckNames.Prefix, StringComparison.Ordinal))
        {
            return null;
        }

        (BackupSummary Schedule, VmBackups Own)[] all = [.. _byVm[vm]];
        BackupSummary[] covering = [.. all.Where(one => one.Own.IsScheduled == true).Select(one => one.Schedule)];
        (BackupSummary? latestBy, VmBackups? latest) = all.Where(one => one.Own.Latest is not null)
            .OrderByDescending(one => ClockSkew.Rank(one.Own.Latest, now)).FirstOrDefault();
        return new VmCoverage(
            [.. covering.Select(schedule => schedule.Name)],
            [.. all.Where(one => one.Own.HasFailed == true).Select(one => one.Schedule.Name)],
            IsRecent: now - latest?.Latest <= Recent && !ClockSkew.IsFuture(latest?.Latest, now))
        {
            Latest = latest?.Latest,
            LatestBy = latestBy?.Name,
            Next = covering.Min(schedule => (DateTimeOffset?)schedule.Next),
        };
    }
}
