using System.Text;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>Waits for the SSH server of a VM that has just started.</summary>
internal static class SshWait
{
    private static readonly TimeSpan BootMax = Durations.Parse(AnswerWait.DefaultTimeout);

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>ssh has one exit code for all its failures, and does not translate them. The last text comes from pam_nologin.</summary>
    private static readonly string[] SignsOfBoot = ["Connection refused", "No route to host", "timed out", "System is booting up"];

    /// <summary>Returns when the server answers, or when the boot no longer explains its silence. The caller reports failures.</summary>
    /// <param name="destinationOf">Returns the arguments of ssh. Throws <see cref="CommandFailure"/> while there is no address.</param>
    public static VmDetail Run(Session session, string vm, Func<VmDetail, string[]> destinationOf)
    {
        Surroundings surroundings = session.Surroundings;
        long start = surroundings.Time.GetTimestamp();
        using var progress = new ProgressText(surroundings);
        while (true)
        {
            VmDetail detail = session.Client.GetVm(vm).Value;
            TimeSpan elapsed = surroundings.Time.GetElapsedTime(start);

            // The node can report the state before the time of the start, and its clock may be ahead of this one.
            TimeSpan age = (surroundings.Time.GetUtcNow() - detail.StartedAt)?.Duration() ?? TimeSpan.Zero;
            string? obstacle = detail.Summary.State switch
            {
                "Pulling" or "Creating" or "Starting" => $"its state is {detail.Summary.State}",

                // A protected VM can be paused until a quorum has confirmed its start.
                "Running" or "Paused" or "Moving" when age < BootMax => LoginObstacle(surroundings, () => destinationOf(detail)),
                _ => null,
            };
            surroundings.Interrupted.ThrowIfCancellationRequested();
            if (obstacle is null || elapsed >= BootMax)
            {
                return detail;
            }

            progress.Show($"VM '{vm}': waiting for its SSH server, {elapsed.TotalSeconds:0} s: {obstacle} (--no-wait skips this)");
            surroundings.Pause(Interval);
        }
    }

    /// <summary>
    /// Tries a real login, so that the jump host and the user's configuration apply. Since OpenSSH 9.8, a server also blocks clients that
    /// often connect without logging in (PerSourcePenalties).
    /// </summary>
    /// <returns>The failure, if a boot can explain it.</returns>
    private static string? LoginObstacle(Surroundings surroundings, Func<string[]> destination)
    {
        string[] arguments;
        try
        {
            arguments = destination();
        }
        catch (CommandFailure)
        {
            return "it answers at no known address";
        }

        using var errors = new MemoryStream();
        int code = surroundings.Run(
            new ProgramCall("ssh", ["-oBatchMode=yes", "-oConnectTimeout=10", "-oLogLevel=INFO", .. arguments, "exit"], Stream.Null)
            {
                Output = Stream.Null,
                Errors = errors,
            });
        string text = Encoding.UTF8.GetString(errors.ToArray());
        return code == 0 ? null : Array.Find(SignsOfBoot, sign => text.Contains(sign, StringComparison.Ordinal));
    }
}
