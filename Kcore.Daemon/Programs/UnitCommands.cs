namespace Kcore.Daemon.Programs;

/// <summary>Runs short-lived programs of the host, such as systemctl and systemd-run.</summary>
/// <param name="directory">The directory of the programs. If empty, they are searched in PATH.</param>
internal sealed class UnitCommands(TimeProvider time, string directory = "")
{
    /// <summary>The environment variable of sd_notify(3).</summary>
    public const string NotifySocket = "NOTIFY_SOCKET";

    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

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
    /// <param name="token">Cancels the call and kills the program.</param>
    /// <param name="limit">After this time the program is killed. systemd still completes what the program has requested.</param>
    /// <param name="input">A short text for the standard input, which then stays open. QEMU drops unfinished commands when its input ends.</param>
    /// <exception cref="LateAnswerException">The limit has passed.</exception>
    public async Task<(string Output, string? Failure)> AnswerAsync(
        string program, IEnumerable<string> arguments, CancellationToken token, TimeSpan? limit = null, string? input = null)
    {
        ProgramRun run = new(Path.Combine(directory, program), arguments, limit ?? Timeout, time)
        {
            Input = input ?? "",
            KeepsInputOpen = input is not null,
        };
        try
        {
            (ProgramEnd end, string output) = await run.ReadAsync(token);
            return (output, end.Code == 0 ? null : $"{program} failed: {end.Cause}");
        }
        catch (IOException e) when (e is not LateAnswerException)
        {
            return ("", e.Message);
        }
    }
}
