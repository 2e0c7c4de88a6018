using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using Kcore.Daemon.Reconciliation;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Programs;

/// <param name="Error">The beginning of the program's standard error.</param>
internal sealed record ProgramEnd(int Code, string Error)
{
    /// <summary>The first line of the error output, for an error message.</summary>
    public string Cause => Error.Trim() is { Length: > 0 } text ? text.Split('\n')[0] : $"exit code {Code}";
}

/// <summary>Runs a program to its end. It is killed after the time limit, if the caller cancels, or if its output is refused.</summary>
internal sealed class ProgramRun(string program, IEnumerable<string> arguments, TimeSpan limit, TimeProvider time)
{
    private const int ErrorMax = 4096, OutputMax = 32 << 20;

    public string Input { get; init; } = "";

    public bool KeepsInputOpen { get; init; }

    /// <summary>Whether a call waits until a killed program has ended. That takes long if the program hangs in the kernel.</summary>
    public bool AwaitsKill { get; init; }

    /// <summary>Starts the process, for example in another namespace or directory.</summary>
    public Action<Process> Start { get; init; } = process => ProgramPath.Start(process);

    /// <summary>Returns the output as text. More than 32 MiB are an <see cref="IOException"/>.</summary>
    /// <inheritdoc cref="RunAsync" path="/exception"/>
    public async Task<(ProgramEnd End, string Output)> ReadAsync(CancellationToken token)
    {
        string text = "";
        ProgramEnd end = await RunAsync(KeepAsync, token);
        return (end, text);

        async Task KeepAsync(Stream output, TimeLimit deadline)
        {
            text = await TextAsync(output, OutputMax, deadline.Token);
            if (await output.ReadAsync(new byte[1], deadline.Token) > 0)
            {
                throw new IOException($"{program} printed more than {OutputMax >> 20} MiB");
            }
        }
    }

    /// <param name="read">Reads the output. It can extend the time limit with <see cref="TimeLimit.Restart"/>.</param>
    /// <exception cref="IOException">The program cannot be started.</exception>
    /// <exception cref="LateAnswerException">The time limit has passed.</exception>
    public async Task<ProgramEnd> RunAsync(Func<Stream, TimeLimit, Task> read, CancellationToken token)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(token);
        using var deadline = new TimeLimit(limit, time, ended.Token);
        using Process process = new() { StartInfo = StartInfo() };
        try
        {
            Start(process);
        }
        catch (Win32Exception e)
        {
            throw new IOException($"{program} could not be started: {e.Message}", e);
        }

        await using Stream input = process.StandardInput.BaseStream;
        await using Stream output = process.StandardOutput.BaseStream, errors = process.StandardError.BaseStream;
        Task sending = SendAsync(input, deadline.Token);
        Task<string> error = BeginningAsync(errors, ErrorMax, deadline.Token);
        try
        {
            await read(output, deadline);
            await process.WaitForExitAsync(deadline.Token);
            return new ProgramEnd(process.ExitCode, await error);
        }
        catch (OperationCanceledException) when (deadline.IsOver && !token.IsCancellationRequested)
        {
            throw new LateAnswerException(Path.GetFileName(program), limit);
        }
        finally
        {
            process.Kill();
            await ended.CancelAsync();

            // A program that has ended does not read its input. Its exit code tells why.
            Task exit = AwaitsKill ? process.WaitForExitAsync(CancellationToken.None) : Task.CompletedTask;
            await Task.WhenAll(sending, error, exit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Reads text up to a number of bytes. Discards the rest, so that the program is not blocked while writing.</summary>
    public static async Task<string> BeginningAsync(Stream stream, int max, CancellationToken token)
    {
        string text = await TextAsync(stream, max, token);
        await stream.CopyToAsync(Stream.Null, ErrorMax, token);
        return text;
    }

    private ProcessStartInfo StartInfo()
    {
        ProcessStartInfo start = new(program, arguments)
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["LC_ALL"] = "C", ["TZ"] = "UTC" },
        };

        // systemctl reports its exit status to this socket, and systemd logs each report that is not from the daemon itself.
        start.Environment.Remove(UnitCommands.NotifySocket);
        return start;
    }

    private static async Task<string> TextAsync(Stream stream, int max, CancellationToken token)
    {
        using var kept = new MemoryStream();
        byte[] block = new byte[Math.Min(max, 16 * 1024)];
        while (kept.Length < max
            && await stream.ReadAsync(block.AsMemory(0, Math.Min(block.Length, max - (int)kept.Length)), token) is > 0 and int count)
        {
            kept.Write(block, 0, count);
        }

        return Encoding.UTF8.GetString(kept.GetBuffer(), 0, (int)kept.Length);
    }

    private async Task SendAsync(Stream input, CancellationToken token)
    {
        await input.WriteAsync(Encoding.UTF8.GetBytes(Input), token);
        if (!KeepsInputOpen)
        {
            await input.DisposeAsync();
        }
    }
}
