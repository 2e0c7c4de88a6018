using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Kcore.Transfers.Programs;

namespace Kcore.TestKit.Processes;

/// <summary>Runs a program without a shell and waits until it ends.</summary>
public static class Command
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Runs the program and returns its output and its exit code, also if that is not 0.</summary>
    /// <param name="limit">The program is killed after this time, and the call throws. Null means 60 s.</param>
    public static async Task<CommandResult> RunAsync(
        string file,
        IReadOnlyList<string> arguments,
        IReadOnlyDictionary<string, string>? environment = null,
        string? input = null,
        TimeSpan? limit = null)
    {
        string line = Describe(file, arguments);
        using Process process = Start(file, arguments, environment);
        long begun = Stopwatch.GetTimestamp();
        Task<string> stdout = process.StandardOutput.ReadToEndAsync();
        Task<string> stderr = process.StandardError.ReadToEndAsync();
        try
        {
            if (input is not null)
            {
                await process.StandardInput.WriteAsync(input).ConfigureAwait(false);
            }

            process.StandardInput.Close();
        }
        catch (IOException)
        {
            // The program ended without reading its input. Its exit code shows whether that is an error.
        }

        using CancellationTokenSource deadline = new(limit ?? Timeout);
        try
        {
            await process.WaitForExitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e)
        {
            process.Kill();
            throw new TimeoutException($"Not finished after {(limit ?? Timeout).TotalSeconds:0.#} s: {line}", e);
        }

        TimeSpan elapsed = Stopwatch.GetElapsedTime(begun);
        return new CommandResult(line, process.ExitCode, await stdout.ConfigureAwait(false), await stderr.ConfigureAwait(false), elapsed);
    }

    /// <summary>Runs the program. If it does not exit with 0, throws an exception with its output.</summary>
    /// <returns>Its standard output.</returns>
    public static async Task<string> OutputAsync(string file, params IReadOnlyList<string> arguments) =>
        (await RunAsync(file, arguments)).OrThrow().Stdout;

    /// <summary>Like <see cref="RunAsync"/>, for callers that cannot await. The program gets the namespaces of this thread.</summary>
    public static CommandResult Run(string file, params IReadOnlyList<string> arguments) =>
        RunAsync(file, arguments).GetAwaiter().GetResult();

    /// <inheritdoc cref="OutputAsync"/>
    public static string Output(string file, params IReadOnlyList<string> arguments) => Run(file, arguments).OrThrow().Stdout;

    /// <summary>Starts a program with pipes for its three streams. The caller reads its output, and ends and disposes it.</summary>
    public static Process Start(string file, IReadOnlyList<string> arguments, IReadOnlyDictionary<string, string>? environment = null)
    {
        ProcessStartInfo start = new(file, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            UseShellExecute = false,
        };
        start.Environment["LC_ALL"] = "C";
        foreach ((string name, string value) in environment ?? new Dictionary<string, string>(StringComparer.Ordinal))
        {
            start.Environment[name] = value;
        }

        try
        {
            return ProgramPath.Start(start);
        }
        catch (Win32Exception e)
        {
            throw new InvalidOperationException($"Cannot start {Describe(file, arguments)}: {e.Message}", e);
        }
    }

    internal static string Describe(string file, IReadOnlyList<string> arguments) =>
        string.Join(' ', [Path.GetFileName(file), .. arguments.Select(Quote)]);

    private static string Quote(string argument) =>
        argument.Length == 0 || argument.Any(char.IsWhiteSpace) ? $"'{argument}'" : argument;
}

/// <summary>The output and the exit code of a finished program.</summary>
/// <param name="Line">The command, for messages.</param>
public sealed record CommandResult(string Line, int ExitCode, string Stdout, string Stderr, TimeSpan Elapsed)
{
    public CommandResult OrThrow() => ExitCode == 0 ? this : throw new CommandFailedException(this);

    /// <summary>The complete result, for the message of a failed assertion. The errors come first, because summaries show only the beginning.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"`{Line}` exited with {ExitCode} after {Elapsed.TotalMilliseconds:0} ms\nstderr: {Stderr.Trim()}\nstdout: {Stdout.Trim()}");
}

/// <summary>A program that had to succeed did not.</summary>
public sealed class CommandFailedException(CommandResult result) : Exception(result.ToString())
{
    public CommandResult Result { get; } = result;
}
