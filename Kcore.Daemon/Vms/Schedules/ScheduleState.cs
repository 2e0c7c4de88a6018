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

    /// <summary>For this long, the last backup of a VM is still copied after the VM was deleted. Later, a user may have removed its folder.</summary>
    private static readonly TimeSpan CopyAfterDeletion = TimeSpan.FromDays(1);

    /// <summary>Longer than the time between two runs, so that a warning that each copy repeats causes only one alert.</summary>
    private static readonly TimeSpan WarningLasts = TimeSpan.FromHours(36);

    /// <summary>The latest recent warning of an offsite copy.</summary>
    public string? CopyWarning { get; init; }

    /// <summary>Whether one of the nodes of the schedule is up.</summary>
    public bool HasNode { get; init; } = true;

    /// <summary>Each VM has a reachable backup that is at least as new. Null if a VM has none, or if none is due yet.</summary>
    public DateTimeOffset? LastSuccess => Present.Any(v => v.Reach.Latest is null) ? null : Present.Min(v => v.Reach.Latest?.Made);

    /// <summary>Each VM has a backup at the other site that is at least as new. Null if a VM has none there.</summary>
    public DateTimeOffset? LastCopy => Present.Any(v => v.Copy.Copied is null) ? null : Present.Min(v => v.Copy.Copied);

    /// <summary>The VMs that should have a backup.</summary>
    public IEnumerable<VmBackupState> Present =>
        Vms.Where(v => v is { Exists: true, IsScheduled: true } && (v.Latest is not null || v.Missing is not null || v.Overdue is not null));

    /// <param name="live">Names of the nodes that are up and know schedules.</param>
    /// <param name="zone">The time zone of this host.</param>
    public static ScheduleState Of(BackupSchedule schedule, CatalogView view, IReadOnlySet<string> live, DateTimeOffset now, TimeZoneInfo zone)
    {
        var machines = new Machines(view);
        ILookup<string, BackupFact> byVm = (
            from fact in view.Backups
            where fact.Schedule == schedule.Name
            let name = machines.NameOf(fact.Vm, fact.Instance)
            where name is not null
            select (Name: name, Fact: fact)).ToLookup(f => f.Name, f => f.Fact, StringComparer.Ordinal);
        HashSet<string> scheduled = [.. schedule.Spec.Vms ?? machines.Names.Where(schedule.Covers)];
        DateTimeOffset? last = schedule.DueAt(now, zone);
        DateTimeOffset since = ClockSkew.IsFuture(schedule.Since, now) ? DateTimeOffset.MinValue : schedule.Since;
        string[] readers = BackupReach.NodesOf(schedule, live);
        ImmutableArray<VmBackupState> vms =
        [
            .. from vm in scheduled.Union(byVm.Select(b => b.Key)).Order(StringComparer.Ordinal).Select(StateOf)
               select vm with { Reach = BackupReach.Of(schedule, [.. byVm[vm.Vm]], vm.Latest, readers, live) },
        ];
        Dictionary<string, DateTimeOffset?> byNode = byVm.SelectMany(facts => facts)
            .GroupBy(f => f.Node, StringComparer.Ordinal)
            .ToDictionary(n => n.Key, n => BackupOrder.Latest(n, now)?.Made, StringComparer.Ordinal);
        return new ScheduleState(
            schedule,
            schedule.Around(now, zone).Next,
            vms,
            [
                .. from vm in vms
                   from fact in byVm[vm.Vm]
                   where fact.Failed is not null && vm.Exists && schedule.Nodes.Contains(fact.Node)
                   where !BackupOrder.IsSince(vm.Latest?.Made, fact.Failed, now)
                       || !BackupOrder.IsSince(byNode[fact.Node], fact.Failed, now)
                   select fact with { Vm = vm.Vm },
            ])
        {
            HasNode = schedule.Nodes.Any(live.Contains),
            CopyWarning = byVm.SelectMany(facts => facts)
                .Where(f => (now - f.CopyWarned)?.Duration() < WarningLasts).MaxBy(f => f.CopyWarned)?.CopyWarning,
        };

        VmBackupState StateOf(string vm)
        {
            BackupFact? made = BackupOrder.Latest(byVm[vm], now);
            if (machines.Find(vm) is not { } machine)
            {
                return new VmBackupState(vm, Exists: false, made, null, null) { Instance = made?.Instance, Copy = CopyOf(vm, made, null) };
            }

            DateTimeOffset creation = DateTimeOffset.FromUnixTimeMilliseconds(machine.CreatedAt);
            bool isOverdue = scheduled.Contains(vm) && last is not null
                && !BackupOrder.IsSince(creation, last, now) && !BackupOrder.IsSince(made?.Made, last, now);
            DateTimeOffset? regular = isOverdue && !byVm[vm].Any(b => BackupOrder.IsSince(b.Cancelled, last, now)) ? last : null;
            DateTimeOffset? due = BackupOrder.OpenRequests([.. byVm[vm]], now).Append(regular).Max();

            // The cause may have been the node of the VM, so a failover or a restore ends the pause.
            string host = machines.HostOf(machine);
            bool HasMoved(BackupFact fact) => (fact.FailedOn ?? host) != host && machine.State is VmState.Running or VmState.Stopped;
            bool HasFailed(string node) => byVm[vm].Any(
                b => b.Node == node && !HasMoved(b) && (b.Failed >= due || due > now) && (now - b.Failed)?.Duration() < Retry);
            string? worker = due is null ? null : schedule.Nodes.FirstOrDefault(node => live.Contains(node) && !HasFailed(node));
            return new VmBackupState(vm, Exists: true, made, due, worker)
            {
                Instance = machine.Instance,
                Host = host,
                IsScheduled = scheduled.Contains(vm),
                IsByHand = due is not null && !isOverdue,
                Overdue = isOverdue ? FirstAfter(made?.Made ?? creation, last!.Value) : null,
                Copy = CopyOf(vm, made, creation),
            };
        }

        // Returns the first time after a moment for which the schedule has wanted a backup. The present times say nothing about those before a change.
        DateTimeOffset FirstAfter(DateTimeOffset moment, DateTimeOffset atMost) => moment < schedule.Owed && schedule.Owed <= now
            ? schedule.Owed.Value
            : schedule.Around(moment > since ? moment : since, zone).Next is var next && next < atMost ? next : atMost;

        // Facts have whole milliseconds. A time in the future comes from a wrong clock.
        bool IsAfter(DateTimeOffset failed, DateTimeOffset change) => change.ToUnixTimeMilliseconds() > failed.ToUnixTimeMilliseconds() && change <= now;

        VmCopyState CopyOf(string vm, BackupFact? made, DateTimeOffset? creation)
        {
            BackupFact[] facts = [.. byVm[vm].Where(f => f.Repository is not null && f.Repository == schedule.Repository)];
            BackupFact? copy = facts.Where(f => f.Copied is not null)
                .MaxBy(f => (f.Copied == made?.Made, !ClockSkew.IsFuture(f.Copied, now), f.Copied));
            creation ??= made?.Made > since && now - made.Made < CopyAfterDeletion ? made.Made : null;

            // A backup with a serial number is the latest one for certain, so a copy with a later date is that of an earlier backup.
            bool isCopied = made?.Made == copy?.Copied || (made?.MadeSerial == 0 && BackupOrder.IsSince(copy?.Copied, made.Made, now));
            if (schedule.Repository is null || creation is null || made?.Made is not { } time || isCopied
                || byVm[vm].Any(f => f.Deleted == time))
            {
                return new VmCopyState(copy, null, null, null);
            }

            // The node that made the backup has it for certain. A new backup or a change of the schedule ends the pause after a failure.
            BackupFact? failure = facts.Where(f => f.CopyFailed is not null && schedule.Nodes.Contains(f.Node)).MaxBy(f => f.CopyFailed);
            bool rests = failure?.CopyFailed is { } failed && (now - failed).Duration() < Retry && !IsAfter(failed, schedule.Since) && !IsAfter(failed, time);
            string? node = rests ? null : schedule.Nodes.Where(live.Contains).OrderBy(n => n != made.Node).FirstOrDefault();
            return new VmCopyState(copy, FirstAfter(copy?.Copied ?? creation.Value, time > since ? time : since), node, failure);
        }
    }
}

/// <param name="Vm">The present name of the VM.</param>
/// <param name="Exists">Whether the VM exists. Its backups remain after its deletion.</param>
/// <param name="Latest">The latest backup of all nodes.</param>
/// <param name="Missing">Since when another backup is due. Null if none is missing, or if a user has cancelled it.</param>
/// <param name="Node">The node that makes the missing backup now. Null if no node can.</param>
internal sealed record VmBackupState(string Vm, bool Exists, BackupFact? Latest, DateTimeOffset? Missing, string? Node)
{
    /// <inheritdoc cref="VmFact.Instance"/>
    public string? Instance { get; init; }

    /// <summary>The id of the node that has the VM.</summary>
    public string? Host { get; init; }

    /// <summary>False if the schedule does not include the VM, so that it has only the backups that a user has requested.</summary>
    public bool IsScheduled { get; init; } = true;

    /// <summary>Whether the backup is missing only because a user has requested it.</summary>
    public bool IsByHand { get; init; }

    /// <summary>The first time of the schedule after the latest backup, if it has passed. It does not depend on the cause.</summary>
    public DateTimeOffset? Overdue { get; init; }

    public BackupReach Reach { get; init; } = BackupReach.None;

    public VmCopyState Copy { get; init; } = new(null, null, null, null);
}

/// <summary>The copy of a VM's backups at the other site.</summary>
/// <param name="Latest">The fact with the latest copy.</param>
/// <param name="Missing">Since when the other site lacks a backup. Null if it has the latest one.</param>
/// <param name="Node">The node that copies now. Null if no node should.</param>
/// <param name="Failure">The fact with the latest attempt that has failed. Null if no copy is missing.</param>
internal sealed record VmCopyState(BackupFact? Latest, DateTimeOffset? Missing, string? Node, BackupFact? Failure)
{
    public DateTimeOffset? Copied => Latest?.Copied;
}
