using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Describes the schedules and their backups for users, and finds what is wrong with them.</summary>
internal sealed class BackupReports(BackupSchedules schedules, LocalNode self, TimeProvider time) : IFindingSource
{
    /// <summary>How long a backup may be missing. A node can need hours for all VMs.</summary>
    private static readonly TimeSpan Late = TimeSpan.FromHours(12);

    public IEnumerable<Finding> Findings => Finding.ClusterWide(schedules.Current.SelectMany(s => FindingsOf(s, self.Name, time.GetUtcNow())));

    public ImmutableArray<BackupSummary> List() =>
        [.. schedules.Current.Select(s => Summarise(s) with { TimeZone = HostZone.TextOf(s.Schedule.ZoneOr(schedules.Zone), time.GetUtcNow()) })];

    public BackupCoverage Coverage() => new([.. schedules.Current.Select(Summarise)], time.GetUtcNow());

    /// <returns>Null if there are no schedules.</returns>
    public ImmutableArray<ScheduleStatus>? Status() => schedules.Current is { IsEmpty: false } states
        ? [.. states.Select(s => new ScheduleStatus(s.Schedule.Name, s.LastSuccess, s.Schedule.Repository is not null, s.LastCopy))]
        : null;

    internal static IEnumerable<Finding> FindingsOf(ScheduleState state, string self, DateTimeOffset now)
    {
        string name = state.Schedule.Name;
        foreach (IGrouping<string, BackupFact> node in state.Failures.GroupBy(f => f.Node, StringComparer.Ordinal))
        {
            // Always the same one, because each new text is an event.
            BackupFact first = node.MinBy(f => f.Vm, StringComparer.Ordinal)!;
            string others = node.Count() == 1 ? "" : $" and {node.Count() - 1} more";
            yield return FindingKinds.BackupFailed.For(
                $"{name}@{node.Key}",
                $"schedule '{name}': the backup of VM '{first.Vm}'{others} failed on node {node.Key}: {first.Failure}",
                (node.Key == self ? RemedyOf(first) : null) ?? Remedy.ShowSchedule(name)) with
            {
                Severity = state.Vms.Any(v => v.Missing is not null && node.Any(f => f.Vm == v.Vm)) ? Severity.Failure : Severity.Warning,
                Vms = [.. node.Select(f => f.Vm).Order(StringComparer.Ordinal)],
            };
        }

        foreach (Finding finding in PlaceFindings.Of(state, now))
        {
            yield return finding;
        }

        if (!state.HasNode)
        {
            yield return FindingKinds.ScheduleWithoutNode.For(
                name,
                $"schedule '{name}' makes no backups, because none of its nodes is up: {string.Join(", ", state.Schedule.Nodes)}",
                Remedy.Run($"kctl set schedule {name} --node {self}")).WithNodes(state.Schedule.Nodes);
        }

        if (state.Vms.Where(v => now - v.Overdue > Late).ToArray() is [var oldest, ..] late)
        {
            string age = oldest.Latest?.Made is { } made ? $"whose latest backup is of {TextOf(made)}" : "which has no backup";
            yield return FindingKinds.BackupsLate.For(
                name,
                $"schedule '{name}' is late for {late.Length} of {state.Vms.Count(v => v.Exists)} VMs, such as '{oldest.Vm}', {age}",
                Remedy.ShowSchedule(name)).WithGuests(oldest.Vm) with
            {
                Vms = [.. late.Select(v => v.Vm)],
            };
        }

        if (state.Schedule.Spec.Vms is { } named && !state.Vms.Any(v => v.Exists && named.Contains(v.Vm)) && now - state.Schedule.Since > Late)
        {
            yield return FindingKinds.ScheduleWithoutVms.For(
                name, $"schedule '{name}' backs nothing up, because none of its VMs exists", Remedy.ShowSchedule(name));
        }

        if (state.Schedule.Spec.TimeZone is { } zone && state.Schedule.Nodes.Contains(self) && HostZone.Find(zone) is null)
        {
            yield return FindingKinds.UnknownZone.For(
                name,
                $"schedule '{name}' uses the time of node {self}, which does not know the zone {zone}",
                Remedy.Run("apt-get install tzdata"));
        }

        if (CopyFindingOf(state, now) is { } copy)
        {
            yield return FindingKinds.OffsiteCopyMissing.For(name, $"schedule '{name}': {copy}", Remedy.ShowSchedule(name));
        }

        if (state.CopyWarning is { } warning)
        {
            yield return FindingKinds.OffsiteCopyWarning.For(name, $"schedule '{name}': {warning}", Remedy.ShowEvents);
        }
    }

    private static Remedy? RemedyOf(BackupFact failure) =>
        failure.Remedy is null ? null : StoredRemedy.Read(failure.Remedy, failure.Action) ?? Remedy.Run(failure.Remedy);

    private static string? CopyFindingOf(ScheduleState state, DateTimeOffset now)
    {
        string age = state.LastCopy is { } last ? $"the last complete offsite copy is of {TextOf(last)}" : "there is no complete offsite copy";
        return state.Vms.Select(v => v.Copy.Failure).OfType<BackupFact>().FirstOrDefault() is { } failed
            ? $"the offsite copy to {state.Schedule.Spec.CopyTo} failed on node {failed.Node}, and {age}: {failed.CopyFailure}"
            : state.Vms.Any(v => now - v.Copy.Missing > 2 * Late) ? $"the offsite copy to {state.Schedule.Spec.CopyTo} is late, and {age}"
            : null;
    }

    private static string TextOf(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);

    internal static BackupSummary Summarise(ScheduleState state)
    {
        var failures = state.Failures.GroupBy(f => f.Vm, StringComparer.Ordinal).ToDictionary(f => f.Key, f => f.MaxBy(a => a.Failed), StringComparer.Ordinal);
        ImmutableArray<VmBackups> vms =
        [
            .. from vm in state.Vms
               where vm.Exists || vm.Latest is null || (vm.Reach.Latest ?? vm.Reach.Unreachable) is not null
               let summary = Summarise(vm, failures.GetValueOrDefault(vm.Vm))
               select summary with { HasFailed = HasFailed(summary) },
        ];
        return new BackupSummary(
            state.Schedule.Name,
            !state.HasNode || state.Vms.Any(v => v is { Missing: not null, Node: null }) ? "Failed"
                : state.Vms.Any(v => v.Missing is not null) ? "Running"
                : vms.Any(vm => vm.HasFailed == true) ? "Degraded" : "Ready",
            state.Next,
            state.LastSuccess,
            state.Schedule.Spec,
            vms)
        {
            LastCopy = state.LastCopy,
            FreeBytes =
                state.Vms.SelectMany(vm => vm.Reach.Readers).Select(reader => reader.Sight?.FreeBytes).Where(free => free > 0).Min(),
        };
    }

    private static bool HasFailed(VmBackups vm) =>
        vm.State == "Failed" || (vm.Failure ?? vm.CopyFailure) is not null || vm.Unreachable is not null;

    private static VmBackups Summarise(VmBackupState vm, BackupFact? failure) => new(
        vm.Vm,
        vm switch
        {
            { Exists: false, Latest: null } => "Missing",
            { Exists: false } => "Deleted",
            { Missing: not null, Node: null } => "Failed",
            { Missing: not null } => "Running",
            { Reach: { Latest: null, Unreachable: not null } } => "Unreachable",
            { IsScheduled: false } => "Unscheduled",
            { Reach.Latest: null } or { Overdue: not null } => "Waiting",
            _ => "Ready",
        },
        vm.Reach.Latest?.Made,
        vm.Reach.Latest?.Node,
        vm.Reach.Latest?.Count ?? 0,
        vm.Reach.Latest?.Bytes ?? 0,
        vm.Reach.Latest?.TotalBytes ?? 0,
        failure is { Failed: { } failed, Remedy: var next } ? new BackupFailure(failure.Node, failed, failure.Failure ?? "unknown", next) : null)
    {
        IsScheduled = vm is { Exists: true, IsScheduled: true },
        Unreachable = vm.Reach.Unreachable?.Made,
        Copied = vm.Copy.Copied,
        CopyFailure = vm.Copy.Failure is { CopyFailed: { } at } copy ? new BackupFailure(copy.Node, at, copy.CopyFailure ?? "unknown", null) : null,
    };
}
