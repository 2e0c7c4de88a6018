using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Monitoring;
using Kcore.Ctl.Output;
using Kcore.Transfers;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The command <c>kctl backup vm --schedule</c>, which asks a schedule for backups now.</summary>
internal static class ScheduleRun
{
    private static readonly TimeSpan Poll = TimeSpan.FromSeconds(1);

    /// <param name="vms">Null means the VMs of the schedule.</param>
    public static ExitCode Run(Session session, string schedule, ImmutableArray<string>? vms, bool waits)
    {
        Reply<ChangeReceipt> begun = session.Client.RunSchedule(schedule, new RunBackupRequest { Vms = vms });
        int? made = waits ? LocalJob.Run(session, context => Wait(context, begun.Value.Name, vms)) : null;
        session.Print(
            begun,
            (output, receipt) => output.WriteLine(Printable.Of(made switch
            {
                null => $"node {receipt.Node} begins now; {TaskCommands.List} shows the progress, and {ScheduleCommands.List} the result",
                0 => $"schedule '{receipt.Name}' has no VM to back up",
                _ => $"schedule '{receipt.Name}' has made the backups",
            })),
            receipt => receipt.Name);
        return ExitCode.Done;
    }

    /// <returns>The number of VMs that have a new backup.</returns>
    private static int Wait(TransferContext context, string schedule, ImmutableArray<string>? vms)
    {
        try
        {
            VmBackups[] states;
            while (Array.Exists(states = StatesOf(context.Client, schedule, vms), vm => vm.State == "Running"))
            {
                ShowTask(context, schedule);
                context.Pause(Poll);
                context.Token.ThrowIfCancellationRequested();
            }

            states = Array.FindAll(states, vm => vm.State is not ("Deleted" or "Missing") || vms is not null);
            if (Array.FindAll(states, vm => vm.State is "Failed" or "Deleted" or "Missing") is { Length: > 0 } failed)
            {
                throw new CommandFailure(
                    new Problem(
                        ErrorCode.FailedPrecondition,
                        $"{failed.Length} of {states.Length} VMs have no new backup",
                        [.. failed.Select(vm => $"VM '{vm.Vm}': {(vm.Failure is { } failure ? $"{failure.Node}: {failure.Reason}" : vm.State)}")],
                        Remedy.ShowSchedule(schedule)),
                    failed.Length < states.Length ? ExitCode.Partial : ExitCodes.Of(ErrorCode.FailedPrecondition));
            }

            return states.Length;
        }
        catch (OperationCanceledException)
        {
            throw ProblemException.Interrupted($"the backups of schedule '{schedule}' go on", next: Remedy.ListTasks);
        }
    }

    private static VmBackups[] StatesOf(KcoreClient client, string schedule, ImmutableArray<string>? vms) =>
        [.. ScheduleCommands.Find(client, schedule).Value.Vms.OrEmpty().Where(vm => vms?.Contains(vm.Vm, StringComparer.OrdinalIgnoreCase) != false)];

    private static void ShowTask(TransferContext context, string schedule)
    {
        TaskInfo? task = context.Client.ListTasks().Value.Tasks.OrEmpty()
            .LastOrDefault(t => t is { Kind: "backup", State: "running" } && t.Subject == schedule);
        context.Report.Relay($"schedule '{schedule}'", new VmProgress { Progress = task?.Progress, State = task?.Step ?? "waiting for its node" });
    }
}
