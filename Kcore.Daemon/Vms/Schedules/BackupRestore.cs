using System.Collections.Immutable;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Lists and restores the backups of a schedule.</summary>
internal sealed class BackupRestore(BackupSchedules schedules, OwnKctl kctl)
{
    /// <summary>Returns the node that made the latest backup of a VM, and its directory there.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public (string Node, string Directory) Find(string schedule, string vm)
    {
        ScheduleState found = schedules.Current.FirstOrDefault(s => s.Schedule.Name == schedule)
            ?? throw new RefusedException(ErrorCode.NotFound, $"backup '{schedule}' does not exist", next: "kctl get backups");
        return found.Vms.FirstOrDefault(v => v.Vm == vm)?.Latest is { } latest
            ? (latest.Node, found.Schedule.Spec.To!)
            : throw new RefusedException(ErrorCode.NotFound, $"backup '{schedule}' has no VM '{vm}'", next: $"kctl describe backup {schedule}");
    }

    /// <summary>Returns the backups of a VM in a directory of this node.</summary>
    /// <exception cref="RefusedException">The problem that kctl reports.</exception>
    public Task<ImmutableArray<SingleBackup>> ListAsync(string directory, string vm, CancellationToken token) =>
        RunAsync(["backup", "list", vm, "--from", directory], ApiJson.Default.ImmutableArraySingleBackup, token);

    /// <summary>Restores a VM or a disk from a directory of this node.</summary>
    /// <returns>The last line of the answer.</returns>
    /// <exception cref="RefusedException">The problem that kctl reports.</exception>
    public async Task<VmProgress> RunAsync(string directory, RestoreBackupRequest request, CancellationToken token) => request.Disk is null
        ? new VmProgress { Vm = await RunAsync(CommandOf(directory, request), ApiJson.Default.VmReceipt, token) }
        : new VmProgress { Disk = await RunAsync(CommandOf(directory, request), ApiJson.Default.DiskInfo, token) };

    /// <summary>Each value is in one word with its option, so that kctl cannot take it for another option.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    internal static string[] CommandOf(string directory, RestoreBackupRequest request)
    {
        string from = request.Backup is { } backup ? Path.Combine(directory, request.Vm, ObjectName.Check(backup, "backup") + ".qcow2") : directory;
        return
        [
            "restore", request.Disk is null ? "vm" : "disk", request.Vm, "--from", from,
            .. Option("--as", request.As is { } name ? ObjectName.Check(name, "VM") : null),
            .. Option("--target-node", request.TargetNode),
            .. Option("--network", request.Network),
            .. Option("--limit", request.Limit),
            .. Option("--disk", request.Disk),
            .. Option("--attach-to", request.AttachTo),
            .. Flag("--stopped", request.Stopped),
            .. Flag("--replace", request.Replace),
            .. Flag("--force", request.Force),
        ];
    }

    private static string[] Option(string name, string? value) => string.IsNullOrWhiteSpace(value) ? [] : [$"{name}={value.Trim()}"];

    private static string[] Flag(string name, bool? isSet) => isSet == true ? [name] : [];

    private async Task<T> RunAsync<T>(string[] words, JsonTypeInfo<T> type, CancellationToken token) => (await kctl.RunAsync(words, token)).Read(type);
}
