using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class BackupText
{
    private static readonly ImmutableArray<Column> Schedules =
        [new("NAME"), new("STATE"), new("TO"), new("AT"), new("ZONE"), new("NODES"), new("NEXT"), new("LAST SUCCESS")];

    private static readonly ImmutableArray<Column> Copies = [new("COPY TO"), new("LAST COPY")];
    private static readonly ImmutableArray<Column> Vms = [new("SCHEDULE"), new("VM"), new("STATE"), new("LATEST"), new("COUNT", Right: true), new("SIZE")];

    public static void WriteList(TextWriter output, ImmutableArray<BackupSummary> backups, TimeText times)
    {
        if (backups.IsEmpty)
        {
            output.WriteLine("There are no backup schedules. Create one: kctl create schedule nightly --to DIRECTORY");
            return;
        }

        Table.Write(output, Schedules.AddRange(HasCopy(backups) ? Copies : []), backups.Select(b => ImmutableArray.Create(
        [
            b.Name, b.State, b.Spec.To ?? "", ShortTimes(b.Spec.At), b.TimeZone ?? "", string.Join(',', b.Spec.Nodes ?? []), times.In(b.Next),
            times.Of(b.LastSuccess), .. HasCopy(backups) ? [b.Spec.CopyTo ?? "", times.Of(b.LastCopy)] : Array.Empty<string>(),
        ])));
        if (backups.Any(b => !b.Vms.IsDefaultOrEmpty))
        {
            output.WriteLine();
            WriteVms(output, backups, times);
        }
    }

    /// <summary>Says when a schedule runs.</summary>
    public static void WriteTimes(TextWriter output, BackupSummary schedule, TimeText times) =>
        output.WriteLine(Printable.Of($"It runs at {TimesOf(schedule)}; next: {times.In(schedule.Next)}"));

    public static void WriteSingle(TextWriter output, ImmutableArray<SingleBackup> backups, bool isWide) => Table.Write(
        output,
        [new("VM"), new("BACKUP"), new("TIME"), new("SIZE", Right: true), new("SERIES"), new("LAST READ"), new("STATE"),
         .. isWide ? [new("DISKS"), new("FILE")] : Array.Empty<Column>()],
        backups.Select(b => ImmutableArray.Create(
        [
            b.Vm, b.Name, EventText.Time(b.Time), ByteSize.Text(b.Bytes), b.Series ?? "", b.ReadAt is { } at ? EventText.Time(at) : "-",
            b.Damage is not null ? $"Damaged{(isWide ? $": {b.Damage}" : "")}" : b.SignOfLife is { } sign ? $"ok, {sign}" : "ok",
            .. isWide ? [string.Join(',', b.Disks), b.File] : Array.Empty<string>(),
        ])));

    public static void WriteDetail(TextWriter output, BackupSummary backup, TimeText times)
    {
        CreateBackupRequest spec = backup.Spec;
        (int? Count, string Period)[] periods = [(spec.KeepDaily, "days"), (spec.KeepWeekly, "weeks"), (spec.KeepMonthly, "months")];
        string[] kept = [.. periods.Where(p => p.Count > 0).Select(p => $"{p.Count} {p.Period}")];
        Labels lines = new Labels()
            .Add("Name", backup.Name)
            .Add("State", backup.State)
            .Add("To", spec.To)
            .Add("Free", backup.FreeBytes is null ? "not known yet" : ByteSize.Text(backup.FreeBytes.Value))
            .Add("At", TimesOf(backup))
            .Add("Nodes", string.Join(", ", spec.Nodes ?? []))
            .Add("VMs", spec.Vms is { } some ? string.Join(", ", some) : "all")
            .Add("Retention", (kept.Length, spec.KeepLast ?? 0) switch
            {
                (0, 0) => "all backups",
                (0, var count) => $"the latest {count} backups",
                (_, var count) => $"the last backup of {string.Join(", ", kept)}{(count > 0 ? $", and the latest {count} backups" : "")}",
            })
            .Add("Space", SpaceOf(backup.Vms.OrEmpty()))
            .Add("Limit", spec.Limit)
            .Add("Check", spec.Boot == true ? "reads the backups, and starts the latest one" : spec.Check == true ? "reads the backups" : null)
            .Add("Next", EventText.Time(backup.Next))
            .Add("Last success", backup.LastSuccess is { } last ? EventText.Time(last) : "-");
        if (spec.CopyTo is not null)
        {
            lines
                .Add("Offsite copy", spec.CopyTo)
                .Add("Copy keeps", spec.CopyKeepDays is { } days ? $"{days} days" : "all copies")
                .Add("Last copy", backup.LastCopy is { } copy ? $"{EventText.Time(copy)} ({TimeText.Ago(copy, times.Now)})" : "-");
        }

        lines.Write(output);
        if (!backup.Vms.IsDefaultOrEmpty)
        {
            output.WriteLine();
            WriteVms(output, [backup], times);
        }

        IEnumerable<BackupFailure?> failures = backup.Vms.OrEmpty().SelectMany(v => (BackupFailure?[])[v.Failure, v.CopyFailure]);
        foreach (BackupFailure failure in failures.OfType<BackupFailure>().DistinctBy(f => (f.Node, f.Reason)))
        {
            output.WriteLine();
            output.WriteLine(Printable.Of($"{failure.Node}: {failure.Reason}"));
            if (failure.Next is { } next)
            {
                output.WriteLine(Printable.Of(Remedy.Run(next).Line($"Next, on {failure.Node}")));
            }
        }
    }

    private static string? SpaceOf(ImmutableArray<VmBackups> vms) =>
        (vms.Sum(vm => vm.TotalBytes), vms.Where(vm => vm.State == "Deleted").Sum(vm => vm.TotalBytes)) switch
        {
            (0, _) => null,
            (var all, 0) => ByteSize.Text(all),
            var (all, deleted) => $"{ByteSize.Text(all)}, including {ByteSize.Text(deleted)} of deleted VMs (kctl backup delete)",
        };

    private static bool HasCopy(ImmutableArray<BackupSummary> schedules) => schedules.Any(schedule => schedule.Spec.CopyTo is not null);

    private static string TimesOf(BackupSummary schedule) =>
        $"{schedule.Spec.At?.Replace(",", ", ", StringComparison.Ordinal)}{(schedule.TimeZone is { } zone ? $" ({zone})" : "")}";

    /// <summary>A schedule can have 48 times, which would push the other columns out of the table.</summary>
    private static string ShortTimes(string? at) => at?.Split(',') is { Length: > 4 } all ? $"{all[0]},{all[1]},... ({all.Length})" : at ?? "";

    private static void WriteVms(TextWriter output, ImmutableArray<BackupSummary> schedules, TimeText times) => Table.Write(
        output,
        [.. Vms, .. HasCopy(schedules) ? [new("COPIED")] : Array.Empty<Column>(), new("FAILURE")],
        schedules.SelectMany(schedule => schedule.Vms.OrEmpty().Select(vm => ImmutableArray.Create(
        [
            schedule.Name, vm.Vm, vm.State, times.Of(vm.Latest), vm.Backups == 0 ? "" : $"{vm.Backups}",
            vm.TotalBytes == 0 ? "" : ByteSize.Text(vm.TotalBytes),
            .. HasCopy(schedules) ? [times.Of(vm.Copied)] : Array.Empty<string>(),
            vm.Failure is { } failure ? $"{failure.Node}: {failure.Reason}"
                : vm.Unreachable is { } lost ? $"no live node finds the backup of {EventText.Time(lost)}"
                : vm.CopyFailure is { } copy ? $"offsite copy, {copy.Node}: {copy.Reason}" : "",
        ]))));
}
