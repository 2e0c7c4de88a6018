using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Vms.Images;

/// <param name="Error">The beginning of the program's standard error.</param>
internal sealed record ProgramEnd(int Code, string Error)
{
    /// <summary>The first line of the error output, for an error message.</summary>
    public string Cause => Error.Trim() is { Length: > 0 } text ? text.Split('\n')[0] : $"exit code {Code}";
}

/// <summary>Runs a program that reads or converts an image. The program is killed if it makes no progress for too long, or if the caller cancels.</summary>
internal static class ImageProgram
{
    private const int ErrorMax = 4096;

    /// <summary>Limit of the address space. With many processors, a conversion reserves about 1 GiB.</summary>
    private const long MemoryMax = 4L << 30;

    /// <summary>
    /// Returns the command line of a program that reads an image. The image may try to exploit the program, so the program gets limited memory, and runs as
    /// <see cref="HypervisorUser.Name"/> if this user exists.
    /// </summary>
    /// <param name="script">Opens the files before the shell changes the user, and runs the rest of its arguments. $0 is the image, $1 the target.</param>
    public static string[] Confine(string script, string image, string target, params ReadOnlySpan<string> command)
    {
        string[] limited = ["prlimit", string.Create(CultureInfo.InvariantCulture, $"--as={MemoryMax}"), "--core=0", "--", .. command];
        return ["sh", "-c", script, image, target, .. HypervisorUser.Find()?.Run("--clear-groups", limited) ?? limited];
    }

    /// <param name="read">Reads the output to its end, and reports progress by <see cref="TimeLimit.Restart"/> whenever data arrives.</param>
    /// <exception cref="IOException">The program cannot be started, or made no progress for too long.</exception>
    public static Task<ProgramEnd> RunAsync(
        string[] command, TimeSpan silenceMax, Func<Stream, TimeLimit, Task> read, TimeProvider time, CancellationToken token) =>
        RunAsync(command, silenceMax, (_, output, silence) => read(output, silence), time, token);

    /// <summary>Also passes the id of the process to <paramref name="read"/>.</summary>
    public static async Task<ProgramEnd> RunAsync(
        string[] command, TimeSpan silenceMax, Func<int, Stream, TimeLimit, Task> read, TimeProvider time, CancellationToken token)
    {
        ProcessStartInfo start = new(command[0], command[1..])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = "/",
        };
        start.Environment["LC_ALL"] = "C";
        using Process process = new() { StartInfo = start };
        try
        {
            ProgramPath.Start(process);
        }
        catch (Win32Exception e)
        {
            throw new IOException($"{command[0]} cannot be started: {e.Message}", e);
        }

        using var silence = new TimeLimit(silenceMax, time, token);
        Task<string> complaint = TextAsync(process.StandardError.BaseStream, ErrorMax, silence, isProgress: false);
        try
        {
            process.StandardInput.Close();
            await read(process.Id, process.StandardOutput.BaseStream, silence);
            string error = await complaint;
            await process.WaitForExitAsync(silence.Token);
            return new ProgramEnd(process.ExitCode, error);
        }
        catch (OperationCanceledException e) when (silence.IsOver && !token.IsCancellationRequested)
        {
            throw new IOException($"{Path.GetFileName(command[0])} made no progress for {silenceMax.TotalSeconds:0} s", e);
        }
        finally
        {
            if (!process.HasExited)
            {
                process.Kill();
                await process.WaitForExitAsync(CancellationToken.None);
            }

            await ((Task)complaint).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Reads text up to a limit. Discards the rest, so that the program is not blocked while writing.</summary>
    /// <param name="isProgress">Whether the program makes progress when it writes this text.</param>
    public static async Task<string> TextAsync(Stream stream, int max, TimeLimit silence, bool isProgress = true)
    {
        using var kept = new MemoryStream();
        byte[] block = new byte[4096];
        while (await stream.ReadAsync(block, silence.Token) is > 0 and int count)
        {
            if (isProgress)
            {
                silence.Restart();
            }

            kept.Write(block, 0, (int)Math.Min(count, max - kept.Length));
        }

        return Encoding.UTF8.GetString(kept.ToArray());
    }
}
