using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>What a schedule has done, and which node has to do what now. Nodes with the same facts agree about it.</summary>
/// <param name="Failures">Failed attempts after which the same node has made no backup, or the VM has none.</param>
internal sealed record ScheduleState(BackupSchedule Schedule, DateTimeOffset Next, ImmutableArray<VmBackupState> Vms, ImmutableArray<BackupFact> Failures)
{
    /// <summary>After a failure, the other nodes of the schedule have a turn. The node tries again after this time.</summary>
    public static readonly TimeSpan Retry = TimeSpan.FromHours(1);

    /// <summary>A time of a node that is further ahead than this comes from a wrong clock.</summary>
    private static readonly TimeSpan ClockError = TimeSpan.FromDays(1);

    /// <summary>Each VM has a backup that is at least as new. Null if a VM has none, or if none is due yet.</summary>
    public DateTimeOffset? LastSuccess => Present.Any(v => v.Latest is null) ? null : Present.Min(v => v.Latest?.Made);

    /// <summary>The VMs that should have a backup.</summary>
    public IEnumerable<VmBackupState> Present => Vms.Where(v => v.Exists && (v.Latest is not null || v.Missing is not null));

    /// <param name="live">Names of the nodes that are up and know schedules.</param>
    /// <param name="zone">The time zone of this host.</param>
    public static ScheduleState Of(BackupSchedule schedule, CatalogView view, IReadOnlySet<string> live, DateTimeOffset now, TimeZoneInfo zone)
    {
        (DateTimeOffset last, DateTimeOffset next) = schedule.Around(now, zone);
        BackupFact[] facts = [.. view.Backups.Where(b => b.Schedule == schedule.Name)];
        ILookup<string, BackupFact> byVm = facts.ToLookup(b => b.Vm, StringComparer.Ordinal);
        Dictionary<string, DateTimeOffset> created = view.Vms.GroupBy(v => v.Fact.Name, v => v.Fact.CreatedAt, StringComparer.Ordinal)
            .ToDictionary(v => v.Key, v => DateTimeOffset.FromUnixTimeMilliseconds(v.Min()), StringComparer.Ordinal);
        IEnumerable<string> covered = schedule.Spec.Vms ?? [.. created.Keys.Where(vm => !vm.StartsWith(BootCheckNames.Prefix, StringComparison.Ordinal))];
        var scheduled = covered.ToHashSet(StringComparer.Ordinal);
        ImmutableArray<VmBackupState> vms = [.. scheduled.Union(byVm.Select(b => b.Key)).Order(StringComparer.Ordinal).Select(StateOf)];
        Dictionary<string, DateTimeOffset?> latest = vms.ToDictionary(v => v.Vm, v => v.Latest?.Made, StringComparer.Ordinal);
        Dictionary<string, DateTimeOffset?> byNode = facts.GroupBy(f => f.Node, StringComparer.Ordinal).ToDictionary(n => n.Key, n => n.Max(f => f.Made), StringComparer.Ordinal);
        return new ScheduleState(
            schedule,
            next,
            vms,
            [.. facts.Where(f => f.Failed is { } failed && created.ContainsKey(f.Vm) && schedule.Nodes.Contains(f.Node) && !(failed <= latest[f.Vm] && failed <= byNode[f.Node]))]);

        VmBackupState StateOf(string vm)
        {
            // Until a wrong clock is right again, its backups would count as newer than all that are due.
            BackupFact? made = byVm[vm].Where(b => b.Made is not null).MaxBy(b => (b.Made <= now + ClockError, b.Made));
            bool exists = created.TryGetValue(vm, out DateTimeOffset creation);
            DateTimeOffset? regular = scheduled.Contains(vm) && last > schedule.Since && last > creation ? last : null;

            // A request from a node whose clock is ahead waits. Otherwise each backup would be older than the request, and would be repeated.
            DateTimeOffset? due = byVm[vm].Select(b => b.Requested).Where(r => r <= now).Append(regular).Max();
            bool IsMissing(DateTimeOffset? time) => time is not null && !(time <= made?.Made && made?.Made <= now + ClockError);
            if (!exists || !IsMissing(due))
            {
                return new VmBackupState(vm, exists, made, null, null);
            }

            bool HasFailed(string node) => byVm[vm].Any(b => b.Node == node && b.Failed >= due && (now - b.Failed)?.Duration() < Retry);
            return new VmBackupState(vm, exists, made, due, schedule.Nodes.FirstOrDefault(node => live.Contains(node) && !HasFailed(node)))
            {
                IsByHand = !IsMissing(regular),
            };
        }
    }
}

/// <param name="Exists">Whether the VM exists. Its backups remain after its deletion.</param>
/// <param name="Latest">The latest backup of all nodes.</param>
/// <param name="Missing">Since when another backup is due. Null if none is missing.</param>
/// <param name="Node">The node that makes the missing backup now. Null if no node can.</param>
internal sealed record VmBackupState(string Vm, bool Exists, BackupFact? Latest, DateTimeOffset? Missing, string? Node)
{
    /// <summary>Whether the backup is missing only because a user has requested it.</summary>
    public bool IsByHand { get; init; }
}
