using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Ctl.Client;

namespace Kcore.Ctl.Output;

internal static class BackupText
{
    private static readonly ImmutableArray<Column> Schedules = [new("NAME"), new("STATE"), new("TO"), new("AT"), new("NODES"), new("NEXT"), new("LAST SUCCESS")];
    private static readonly ImmutableArray<Column> Vms = [new("BACKUP"), new("VM"), new("STATE"), new("LATEST"), new("COUNT", Right: true), new("SIZE"), new("FAILURE")];

    public static void WriteList(TextWriter output, ImmutableArray<BackupSummary> backups, TimeText times)
    {
        if (backups.IsEmpty)
        {
            output.WriteLine("There are no backup schedules. Create one: kctl create backup nightly --to DIRECTORY");
            return;
        }

        Table.Write(output, Schedules, backups.Select(b => ImmutableArray.Create(
            b.Name, b.State, b.Spec.To ?? "", b.Spec.At ?? "", string.Join(',', b.Spec.Nodes ?? []), times.In(b.Next), times.Of(b.LastSuccess))));
        if (backups.Any(b => !b.Vms.IsDefaultOrEmpty))
        {
            output.WriteLine();
            Table.Write(output, Vms, backups.SelectMany(b => b.Vms.OrEmpty().Select(v => Row(b.Name, v, times))));
        }
    }

    public static void WriteSingle(TextWriter output, ImmutableArray<SingleBackup> backups, bool isWide) => Table.Write(
        output,
        [new("VM"), new("BACKUP"), new("TIME"), new("SIZE", Right: true), new("SERIES"), new("STATE"),
         .. isWide ? [new("DISKS"), new("FILE")] : Array.Empty<Column>()],
        backups.Select(b => ImmutableArray.Create(
        [
            b.Vm, b.Name, EventText.Time(b.Time), ByteSize.Text(b.Bytes), b.Series ?? "",
            b.Damage is not null ? $"Damaged{(isWide ? $": {b.Damage}" : "")}" : b.SignOfLife is { } sign ? $"ok, {sign}" : "ok",
            .. isWide ? [string.Join(',', b.Disks), b.File] : Array.Empty<string>(),
        ])));

    public static void WriteDetail(TextWriter output, BackupSummary backup, TimeText times)
    {
        CreateBackupRequest spec = backup.Spec;
        (int? Count, string Period)[] periods = [(spec.KeepDaily, "days"), (spec.KeepWeekly, "weeks"), (spec.KeepMonthly, "months")];
        string[] kept = [.. periods.Where(p => p.Count > 0).Select(p => $"{p.Count} {p.Period}")];
        new Labels()
            .Add("Name", backup.Name)
            .Add("State", backup.State)
            .Add("To", spec.To)
            .Add("At", spec.At)
            .Add("Nodes", string.Join(", ", spec.Nodes ?? []))
            .Add("VMs", spec.Vms is { } some ? string.Join(", ", some) : "all")
            .Add("Keeps", kept.Length == 0 ? "all backups" : $"the last backup of {string.Join(", ", kept)}")
            .Add("Limit", spec.Limit)
            .Add("Check", spec.Boot == true ? "reads the backups, and starts the latest one" : spec.Check == true ? "reads the backups" : null)
            .Add("Next", EventText.Time(backup.Next))
            .Add("Last success", backup.LastSuccess is { } last ? EventText.Time(last) : "-")
            .Write(output);
        if (!backup.Vms.IsDefaultOrEmpty)
        {
            output.WriteLine();
            Table.Write(output, Vms, backup.Vms.Select(v => Row(backup.Name, v, times)));
        }

        foreach (BackupFailure failure in backup.Vms.OrEmpty().Select(v => v.Failure).OfType<BackupFailure>().DistinctBy(f => (f.Node, f.Reason)))
        {
            output.WriteLine();
            output.WriteLine(Printable.Of($"{failure.Node}: {failure.Reason}"));
            if (failure.Next is { } next)
            {
                output.WriteLine(Printable.Of($"Next, on {failure.Node}: {next}"));
            }
        }
    }

    private static ImmutableArray<string> Row(string schedule, VmBackups vm, TimeText times) =>
    [
        schedule, vm.Vm, vm.State, times.Of(vm.Latest), vm.Backups == 0 ? "" : $"{vm.Backups}", vm.TotalBytes == 0 ? "" : ByteSize.Text(vm.TotalBytes), vm.Failure is { } failure ? $"{failure.Node}: {failure.Reason}" : "",
    ];
}
