using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Describes the schedules and their backups for users, and finds what is wrong with them.</summary>
internal sealed class BackupReports(BackupSchedules schedules, LocalNode self, TimeProvider time) : IFindingSource
{
    /// <summary>How long a backup may be missing. A node can need hours for all VMs.</summary>
    private static readonly TimeSpan Late = TimeSpan.FromHours(12);

    public IEnumerable<Finding> Findings => Finding.ClusterWide(schedules.Current.SelectMany(s => FindingsOf(s, self.Name, time.GetUtcNow())));

    public ImmutableArray<BackupSummary> List() => [.. schedules.Current.Select(Summarise)];

    internal static IEnumerable<Finding> FindingsOf(ScheduleState state, string self, DateTimeOffset now)
    {
        string name = state.Schedule.Name;
        foreach (IGrouping<string, BackupFact> node in state.Failures.GroupBy(f => f.Node, StringComparer.Ordinal))
        {
            // Always the same one, because each new text is an event.
            BackupFact first = node.MinBy(f => f.Vm, StringComparer.Ordinal)!;
            string others = node.Count() == 1 ? "" : $" and {node.Count() - 1} more";
            yield return new Finding(
                "backups",
                state.Vms.Any(v => v.Missing is not null && node.Any(f => f.Vm == v.Vm)) ? Severity.Failure : Severity.Warning,
                $"backup '{name}' of VM '{first.Vm}'{others} failed on node {node.Key}: {first.Failure}",
                node.Key == self && first is { Remedy: { } next } ? next : $"kctl describe backup {name}");
        }

        VmBackupState[] missing = [.. state.Vms.Where(v => v.Missing is not null)];
        if (missing.Length > 0 && state.Failures.IsEmpty && missing.All(v => v.Node is null))
        {
            yield return new Finding("backups", Severity.Warning, $"backup '{name}' is due, but none of its nodes is up: {string.Join(", ", state.Schedule.Nodes)}", "kctl get nodes");
        }
        else if (missing.Where(v => now - v.Missing > Late).ToArray() is [var first, ..] late)
        {
            yield return new Finding("backups", Severity.Warning, $"backup '{name}' is late for {late.Length} of {state.Vms.Length} VMs, such as '{first.Vm}'", $"kctl describe backup {name}");
        }
    }

    internal static BackupSummary Summarise(ScheduleState state)
    {
        var failures = state.Failures.GroupBy(f => f.Vm, StringComparer.Ordinal).ToDictionary(f => f.Key, f => f.MaxBy(a => a.Failed), StringComparer.Ordinal);
        return new BackupSummary(
            state.Schedule.Name,
            state.Vms.Any(v => v is { Missing: not null, Node: null }) ? "Failed" : state.Vms.Any(v => v.Missing is not null) ? "Running" : "Ready",
            state.Next,
            state.LastSuccess,
            state.Schedule.Spec,
            [.. state.Vms.Select(v => Summarise(v, failures.GetValueOrDefault(v.Vm)))]);
    }

    private static VmBackups Summarise(VmBackupState vm, BackupFact? failure) => new(
        vm.Vm,
        vm switch
        {
            { Exists: false } => "Deleted",
            { Missing: not null, Node: null } => "Failed",
            { Missing: not null } => "Running",
            { Latest: null } => "Waiting",
            _ => "Ready",
        },
        vm.Latest?.Made,
        vm.Latest?.Node,
        vm.Latest?.Count ?? 0,
        vm.Latest?.Bytes ?? 0,
        vm.Latest?.TotalBytes ?? 0,
        failure is { Failed: { } failed, Remedy: var next } ? new BackupFailure(failure.Node, failed, failure.Failure ?? "unknown", next) : null);
}
