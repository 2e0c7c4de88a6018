using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Kcore.TestKit.Processes;

/// <summary>A program that runs in the background of a test. Its output is written to a file, line by line.</summary>
public sealed partial class BackgroundProcess : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = Until.Timeout;

    private readonly Process _process;
    private readonly Task _output;
    private readonly Lock _appending = new();

    private BackgroundProcess(Process process, string line, string logPath)
    {
        _process = process;
        Line = line;
        Pid = process.Id;
        LogPath = logPath;
        _output = Task.WhenAll(CopyAsync(process.StandardOutput), CopyAsync(process.StandardError));
    }

    public string Line { get; }

    public int Pid { get; }

    public string LogPath { get; }

    public bool HasExited => _process.HasExited;

    /// <summary>Null while the process runs.</summary>
    public int? ExitCode => _process.HasExited ? _process.ExitCode : null;

    /// <param name="logPath">Output is appended here.</param>
    public static BackgroundProcess Start(
        string file,
        IReadOnlyList<string> arguments,
        string logPath,
        IReadOnlyDictionary<string, string>? environment = null)
    {
        Process process = Command.Start(file, arguments, environment);
        process.StandardInput.Close();
        return new BackgroundProcess(process, Command.Describe(file, arguments), logPath);
    }

    /// <summary>Sends a signal. Does nothing if the process has ended.</summary>
    public void Signal(Signal signal)
    {
        if (!_process.HasExited)
        {
            _ = Kill(Pid, (int)signal);
        }
    }

    /// <returns>The exit code, or 128 + signal number if a signal ended the process.</returns>
    public async Task<int> WaitForExitAsync(TimeSpan? limit = null)
    {
        using CancellationTokenSource deadline = new(limit ?? Timeout);
        try
        {
            await _process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException e)
        {
            throw new TimeoutException(
                $"Still running after {(limit ?? Timeout).TotalSeconds:0.#} s (pid {Pid}): {Line}", e);
        }

        await _output;
        return _process.ExitCode;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            Signal(Processes.Signal.Kill);
            await WaitForExitAsync();
        }

        _process.Dispose();
    }

    // Both streams are written to one file. FileMode.Append is not O_APPEND, so two writers could overwrite each other.
    private async Task CopyAsync(StreamReader reader)
    {
        while (await reader.ReadLineAsync() is { } text)
        {
            lock (_appending)
            {
                using FileStream file = new(LogPath, FileMode.Append, FileAccess.Write, FileShare.ReadWrite);
                file.Write(System.Text.Encoding.UTF8.GetBytes(text + "\n"));
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Kill(int pid, int signal);
}

/// <summary>Signal numbers of Linux on amd64 and arm64 (asm-generic/signal.h).</summary>
public enum Signal
{
    Interrupt = 2,
    Kill = 9,
    Terminate = 15,
    Continue = 18,
    Stop = 19,
}
