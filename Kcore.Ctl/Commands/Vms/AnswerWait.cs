using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Waits until the guest of a VM answers a ping from its node. If the wait fails, the VM continues to run.</summary>
internal static class AnswerWait
{
    /// <summary>Enough time for the first boot on a host without KVM.</summary>
    public const string DefaultTimeout = "10m";

    /// <summary>The shortest time between two requests. While the guest has an address, the daemon itself waits for its answer.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>Maximum time to wait for the address of a running VM, if its node gives a reason why it will not learn it.</summary>
    private static readonly TimeSpan AddressMax = TimeSpan.FromSeconds(30);

    /// <returns>The address that has answered.</returns>
    public static string? Run(Session session, string vm, TimeSpan timeout) =>
        Run(session, vm, timeout, session.Surroundings.Time.GetTimestamp());

    /// <summary>Returns a wait for VMs that boot together. The timeout runs from its first call. Each VM is pinged at least once.</summary>
    public static Action<string> Sharing(Session session, TimeSpan timeout)
    {
        var start = new Lazy<long>(session.Surroundings.Time.GetTimestamp);
        return vm => Run(session, vm, timeout, start.Value);
    }

    private static string? Run(Session session, string vm, TimeSpan timeout, long start)
    {
        Surroundings surroundings = session.Surroundings;
        using var progress = new ProgressText(surroundings);
        string waitingFor = "kcored";
        long? unaddressed = null;
        while (true)
        {
            long asked = surroundings.Time.GetTimestamp();
            try
            {
                VmPing ping = session.Client.PingVm(vm).Value;
                if (ping.Answers)
                {
                    return ping.Address;
                }

                if (ping.State is "Failed" or "Stopped" or "Deleting")
                {
                    throw new CommandFailure(new Problem(
                        ErrorCode.FailedPrecondition, $"VM '{vm}' exists but does not run: {ping.Reason ?? ping.State}", [],
                        Remedy.ShowVm(vm)));
                }

                waitingFor = ping.Address is { } address ? $"an answer from {address}" : "its address";
                unaddressed = ping is { Address: null, State: "Running", Reason: not null }
                    ? unaddressed ?? surroundings.Time.GetTimestamp()
                    : null;
                if (unaddressed is { } since && surroundings.Time.GetElapsedTime(since) >= AddressMax)
                {
                    throw new CommandFailure(
                        new Problem(
                            ErrorCode.Unavailable,
                            $"VM '{vm}' runs, but its node cannot ping it: {ping.Reason}", [],
                            Remedy.OpenConsole(vm)),
                        ExitCode.TimedOut);
                }
            }
            catch (ProblemException failure) when (failure.ExitCode == ExitCode.NotReachable)
            {
                // Continue to wait, because a restart of the daemon does not affect the VM.
                waitingFor = $"kcored: {failure.Problem.Message}";
            }
            catch (OperationCanceledException)
            {
                throw Interrupted(vm);
            }

            TimeSpan elapsed = surroundings.Time.GetElapsedTime(start);
            if (elapsed >= timeout)
            {
                throw new CommandFailure(
                    new Problem(
                        ErrorCode.Unavailable,
                        $"VM '{vm}' does not answer after {timeout.TotalSeconds:0.#} s; the VM runs on",
                        [$"waited for {waitingFor}"],
                        Remedy.OpenConsole(vm)),
                    ExitCode.TimedOut);
            }

            if (LongRequest.ShowsProgress(session))
            {
                progress.Show($"VM '{vm}': waiting for {waitingFor}, {elapsed.TotalSeconds:0} s");
            }

            TimeSpan rest = Interval - surroundings.Time.GetElapsedTime(asked);
            surroundings.Pause(rest > TimeSpan.Zero ? rest : TimeSpan.Zero);
            if (surroundings.Interrupted.IsCancellationRequested)
            {
                throw Interrupted(vm);
            }
        }
    }

    private static CommandFailure Interrupted(string vm) => new(
        new Problem(ErrorCode.Unavailable, $"interrupted while waiting; VM '{vm}' runs on", [], Remedy.ShowState(vm)),
        ExitCode.Interrupted);
}
