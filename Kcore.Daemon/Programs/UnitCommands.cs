using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Kcore.Daemon.Reconciliation;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Programs;

/// <summary>Runs short-lived programs of the host, such as systemctl and systemd-run.</summary>
/// <param name="directory">The directory of the programs. If empty, they are searched in PATH.</param>
internal sealed class UnitCommands(TimeProvider time, string directory = "")
{
    /// <summary>The environment variable of sd_notify(3).</summary>
    public const string NotifySocket = "NOTIFY_SOCKET";

    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    /// <summary>Runs a program. Returns the reason of a failure, or null.</summary>
    public async Task<string?> RunAsync(string program, IEnumerable<string> arguments, CancellationToken token, TimeSpan? limit = null) =>
        (await AskAsync(program, arguments, token, limit)).Failure;

    /// <summary>Like <see cref="AnswerAsync"/>, for callers that conclude nothing from a failure. A time-out is returned as a failure.</summary>
    public async Task<(string Output, string? Failure)> AskAsync(
        string program, IEnumerable<string> arguments, CancellationToken token, TimeSpan? limit = null)
    {
        try
        {
            return await AnswerAsync(program, arguments, token, limit);
        }
        catch (LateAnswerException e)
        {
            return ("", e.Message);
        }
    }

    /// <summary>Runs a program. Returns its output and the reason of a failure, or null.</summary>
    /// <param name="program">The program.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="token">Cancels the call.</param>
    /// <param name="limit">After this time the program is killed. systemd still completes what the program has requested.</param>
    /// <param name="input">A short text for the standard input, which then stays open. QEMU drops unfinished commands when its input ends.</param>
    /// <exception cref="LateAnswerException">The limit has passed.</exception>
    public async Task<(string Output, string? Failure)> AnswerAsync(
        string program, IEnumerable<string> arguments, CancellationToken token, TimeSpan? limit = null, string? input = null)
    {
        ProcessStartInfo start = new(Path.Combine(directory, program), arguments)
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["LC_ALL"] = "C";
        start.Environment["TZ"] = "UTC";

        // systemctl reports its exit status to this socket, and systemd logs each report that is not from the daemon itself.
        start.Environment.Remove(NotifySocket);
        TimeSpan patience = limit ?? Patience;
        using var deadline = new TimeLimit(patience, time, token);
        using Process process = new() { StartInfo = start };
        try
        {
            ProgramPath.Start(process);
        }
        catch (Win32Exception e)
        {
            return ("", $"{program} could not be started: {e.Message}");
        }

        await using Stream standardInput = process.StandardInput.BaseStream;
        try
        {
            // A program that has ended does not read its input. Its exit code tells why.
            ValueTask sent = input is null ? standardInput.DisposeAsync() : standardInput.WriteAsync(Encoding.UTF8.GetBytes(input), deadline.Token);
            await sent.AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Task<string> error = process.StandardError.ReadToEndAsync(deadline.Token);
            string output = await process.StandardOutput.ReadToEndAsync(deadline.Token);
            string said = await error;
            await process.WaitForExitAsync(deadline.Token);
            return (output, process.ExitCode == 0 ? null : $"{program} failed: {said.Trim().Split('\n')[0]}");
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            process.Kill();
            throw new LateAnswerException(program, patience);
        }
    }
}
