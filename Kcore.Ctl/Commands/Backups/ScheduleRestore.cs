using System.CommandLine;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Vms;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>
/// <c>kctl restore --schedule</c>. A node that has the directory of the schedule does the work in a task, so it needs neither the files nor the role admin.
/// </summary>
internal static class ScheduleRestore
{
    public static Option<string?> Option() =>
        new("--schedule") { Description = "instead of --from: let the cluster restore from the directory of this backup schedule", HelpName = "NAME" };

    /// <param name="excluded">The options that are only for <c>--from</c>.</param>
    /// <returns>Null if no schedule is given.</returns>
    public static string? NameIn(ParseResult parsed, Option<string?> schedule, params Option[] excluded) => parsed.GetValue(schedule) is null ? null
        : excluded.FirstOrDefault(option => parsed.GetResult(option) is { Implicit: false }) is { } other
            ? throw CommandFailure.Invalid($"--schedule and {other.Name} exclude each other", parsed.HelpCommand())
        : parsed.Required(schedule);

    public static string? TextOf(long? bytesPerSecond) =>
        bytesPerSecond is { } rate ? string.Create(CultureInfo.InvariantCulture, $"{rate / 1024}K") : null;

    /// <param name="request">Has the options for all VMs.</param>
    public static ExitCode Vms(Session session, string schedule, string[]? names, string[]? networks, RestoreBackupRequest request)
    {
        if (networks is { Length: > 1 } || (request.As is not null && names is { Length: > 1 }))
        {
            throw CommandFailure.Invalid(
                "with --schedule, --network can be given once, and --as needs a single VM", Remedy.Run("kctl help restore vm"));
        }

        request = request with { Network = networks?.FirstOrDefault()?.Trim() };
        return new SeveralVms(session, Restore) { IsOneAtATime = true }.Change(names);

        Reply<VmReceipt> Restore(string vm) => Run(session, schedule, request with { Vm = vm }).Member("vm", Replies.Json.VmReceipt);
    }

    public static Reply<DiskInfo> Disk(Session session, string schedule, RestoreBackupRequest request) =>
        Run(session, schedule, request).Member("disk", Replies.Json.DiskInfo);

    private static Reply<VmProgress> Run(Session session, string schedule, RestoreBackupRequest request) => LongRequest.Run(
        session,
        $"VM '{request.Vm}'",
        ($"the task that restores VM '{request.Vm}' goes on", Next: Remedy.ListTasks),
        show => session.Client.RestoreBackup(schedule, request, show));
}
