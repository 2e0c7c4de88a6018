using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Storage.Events;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>
/// Makes the backups for which this node is responsible (<see cref="ScheduleState"/>), one VM after the other, with <c>kctl backup vm</c>. A failure is published, so
/// that another node takes over. If the daemon ends during a backup, kctl loses its connection and ends too. The next one waits for it, because kctl locks the directory
/// of the VM.
/// </summary>
internal sealed class BackupLoop(
    OwnKctl kctl, LocalNode self, ClusterLoop cluster, CatalogHub catalog, BackupSchedules schedules, EventLog events, TimeProvider time, ILogger logger)
    : Upkeep<BackupStep>("backups", time, logger)
{
    /// <summary>The time of day and the end of another node send no notification.</summary>
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(10);

    /// <summary>For how long the backups of a deleted VM are listed.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromDays(90);

    protected override IEnumerable<BackupStep> Due(Watch read)
    {
        CatalogSnapshot now = read.Read(catalog.Current, s => (s.View.Settings, s.View.Backups));
        if (read.Read(cluster.State, s => s.Phase).Phase != ClusterPhase.Member || (now.View.Backups.IsEmpty && BackupSchedule.All(now.View).IsEmpty))
        {
            return [];
        }

        read.Within(Look);
        ImmutableArray<ScheduleState> states = schedules.StatesOf(now);
        DateTimeOffset oldest = Time.GetUtcNow() - Memory;
        var listed = states.SelectMany(s => s.Vms.Where(v => v.Exists || v.Latest?.Made > oldest).Select(v => FactKeys.Backup(s.Schedule.Name, v.Vm))).ToHashSet(StringComparer.Ordinal);
        return
        [
            .. states.SelectMany(s => s.Vms.Where(v => v.Node == self.Name).Select(v => new BackupStep.Make(s.Schedule, v))),
            .. schedules.Own(now).Select(f => FactKeys.Backup(f.Schedule, f.Vm)).Where(key => !listed.Contains(key)).Select(key => new BackupStep.Forget(key)),
        ];
    }

    protected override object KeyOf(BackupStep step) => step is BackupStep.Make make ? (make.Schedule.Name, make.State.Vm) : step;

    protected override async Task<StepFailure?> DoAsync(BackupStep step, CancellationToken token)
    {
        switch (step)
        {
            case BackupStep.Make(var schedule, var state):
                DateTimeOffset begun = Time.GetUtcNow();
                KctlEnd end = await kctl.RunAsync(CommandOf(schedule, state), token);

                // The result is published after the check. If the daemon ends meanwhile, the next one repeats both, and so removes the temporary VM.
                KctlEnd? check = end.Code == 0 && CheckOf(schedule, state) is { } words ? await kctl.RunAsync(words, token) : null;
                await schedules.UpdateAsync(schedule.Name, [state.Vm], ResultOf(end, begun, Time.GetUtcNow(), check), token);
                string result = end.Code == 0 ? $"was backed up to {schedule.Spec.To}" : $"was not backed up: {end.Problem.Message}";
                events.Add(end.Code == 0 ? "VmBackedUp" : "VmBackupFailed", $"VM {state.Vm} {result}", self.Id.ToString(), null, ("vm", state.Vm));
                break;
            case BackupStep.Forget(var key):
                await cluster.PutAsync([LocalWrite.Remove(key, (ushort)FactKind.Backup)], token);
                break;
        }

        return null;
    }

    /// <summary>Returns the changes of the published fact that the result of kctl causes.</summary>
    /// <param name="check">The result of <see cref="CheckOf"/>. Null if the schedule has no check.</param>
    internal static Func<BackupFact, BackupFact> ResultOf(KctlEnd end, DateTimeOffset begun, DateTimeOffset ended, KctlEnd? check = null)
    {
        try
        {
            if (end.Code == 0 && JsonNode.Parse(end.Output) is JsonArray and [JsonObject made])
            {
                Problem? failed = check is { Code: not 0 } ? check.Problem : null;
                string? warning = failed is not null ? $"the backup was made, but its check has failed: {failed.Message}"
                    : (string?)made["damaged"] is { } damaged ? $"the new backup is whole, but older ones are damaged: {damaged}"
                    : (string?)made["notMerged"] is { } notMerged ? $"older backups are not merged yet: {notMerged}"
                    : null;
                return fact => fact with
                {
                    Made = begun,
                    Bytes = (long?)made["bytes"] ?? 0,
                    Count = (int?)made["backups"] ?? 0,
                    TotalBytes = (long?)made["totalBytes"] ?? 0,
                    Failed = warning is null ? null : ended,
                    Failure = warning is null ? null : FactText.Shortened(warning),
                    Remedy = RemedyOf(failed),
                };
            }
        }
        catch (JsonException)
        {
            // Reported below, as every other unexpected answer.
        }

        Problem problem = end.Problem;
        return fact => fact with { Failed = ended, Failure = FactText.Shortened(problem.Message), Remedy = RemedyOf(problem) };
    }

    /// <summary>Returns the command that follows a backup. Null if there is none.</summary>
    internal static string[]? CheckOf(BackupSchedule schedule, VmBackupState state) => schedule.Spec.Check != true ? null
        : ["backup", "check", state.Vm, "--from", schedule.Spec.To!, .. schedule.Spec.Boot == true ? ["--boot"] : Array.Empty<string>()];

    /// <summary>
    /// A backup by hand belongs to no series, so it neither merges others nor is merged. Users often request it when the guest is already broken.
    /// </summary>
    internal static string[] CommandOf(BackupSchedule schedule, VmBackupState state)
    {
        string[] command =
            ["backup", "vm", state.Vm, "--to", schedule.Spec.To!, .. schedule.Spec.Limit is { } rate ? ["--limit", rate] : Array.Empty<string>()];
        return state.IsByHand ? command :
        [
            .. command,
            "--series", schedule.Name,
            .. Keep("--keep-daily", schedule.Spec.KeepDaily),
            .. Keep("--keep-weekly", schedule.Spec.KeepWeekly),
            .. Keep("--keep-monthly", schedule.Spec.KeepMonthly),
        ];
    }

    private static string? RemedyOf(Problem? problem) => problem?.Next is { Length: <= 120 } next ? next : null;

    private static string[] Keep(string option, int? count) => count is { } number ? [option, number.ToString(CultureInfo.InvariantCulture)] : [];
}

internal abstract record BackupStep
{
    private BackupStep()
    {
    }

    internal sealed record Make(BackupSchedule Schedule, VmBackupState State) : BackupStep;

    /// <summary>Withdraws what this node has published about a schedule or a VM that is gone.</summary>
    internal sealed record Forget(string Key) : BackupStep;
}
