using System.ComponentModel;
using System.Diagnostics;

namespace Kcore.MutationGate;

/// <summary>Result of a process.</summary>
/// <param name="ExitCode">Null if the process was stopped at its time limit.</param>
internal sealed record ChildOutcome(int? ExitCode, string Output);

/// <summary>Runs processes with a time limit. No process outlives the call.</summary>
internal static class Child
{
    /// <summary>
    /// The gate runs on the processor time that other tests leave, so a process can need much longer than its limit. It is stopped when it has also used
    /// that much processor time, or after this many times its limit, because a process in a deadlock uses none.
    /// </summary>
    private const int Timeout = 10;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    public static async Task<ChildOutcome> RunAsync(
        string program,
        IEnumerable<string> arguments,
        string directory,
        TimeSpan limit,
        CancellationToken token,
        IReadOnlyDictionary<string, string>? environment = null)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = directory,
            UseShellExecute = false,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
        };
        foreach ((string name, string value) in environment ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }

        using Process process = Process.Start(start)!;
        process.StandardInput.Close();
        Task<string> output = process.StandardOutput.ReadToEndAsync(token);
        Task<string> error = process.StandardError.ReadToEndAsync(token);
        long begun = Stopwatch.GetTimestamp();
        Task exit = process.WaitForExitAsync(token);
        while (!exit.IsCompleted && !IsOverdue(process, limit, Stopwatch.GetElapsedTime(begun)))
        {
            await Task.WhenAny(exit, Task.Delay(PollInterval, token));
        }

        if (!exit.IsCompletedSuccessfully)
        {
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync(CancellationToken.None);
            token.ThrowIfCancellationRequested();
            return new ChildOutcome(null, await output + await error);
        }

        return new ChildOutcome(process.ExitCode, await output + await error);
    }

    private static bool IsOverdue(Process process, TimeSpan limit, TimeSpan elapsed)
    {
        try
        {
            process.Refresh();
            return elapsed > limit * Timeout || (elapsed > limit && process.TotalProcessorTime > limit);
        }
        catch (Exception e) when (e is InvalidOperationException or Win32Exception)
        {
            // The process has just ended.
            return false;
        }
    }
}
