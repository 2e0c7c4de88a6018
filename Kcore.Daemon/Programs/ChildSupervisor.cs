using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.ComponentModel;
using System.Diagnostics;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Kcore.Netlink.Namespaces;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Programs;

/// <summary>
/// Runs programs as child processes of this daemon, for hosts without systemd. If the daemon ends or crashes, the programs keep running. The next
/// daemon finds them by command line and network namespace. Only the daemon restarts a program that ended.
/// </summary>
internal sealed class ChildSupervisor(HomeNamespace home, TimeProvider time) : IProgramSupervisor
{
    /// <summary>How long to wait until a started program serves or has ended.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// Programs that were found running, by unit. Those that this daemon started also have their process object, which knows the exit code.
    /// </summary>
    private readonly ConcurrentDictionary<string, (RunningProcess Running, Process? Started)> _seen = new(StringComparer.Ordinal);

    public bool Restarts => false;

    public Task<string?> InstallAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token) => Task.FromResult<string?>(null);

    public async Task<string?> StartAsync(ProgramDescription program, CancellationToken token)
    {
        _seen.TryRemove(program.Unit, out _);
        string[] command = Command(program, program.User is { } user ? SystemUser.Find(user) : null);
        ProcessStartInfo start = new(command[0], command[1..])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = "/",
        };
        start.Environment["LC_ALL"] = "C";
        start.Environment.Remove(UnitCommands.NotifySocket);
        foreach ((string name, string value) in program.Environment)
        {
            start.Environment[name] = value;
        }

        Process process = new() { StartInfo = start };
        try
        {
            bool Start() => ProgramPath.Start(process);
            home.Run(() => program.PrivateDirectory is { } directory ? PrivateDirectory.Run(directory, Start) : Start());
        }
        catch (Exception e) when (e is Win32Exception or NetlinkException or IOException or UnauthorizedAccessException)
        {
            process.Dispose();
            return $"{program.Name} could not be started: {e.Message}";
        }

        process.StandardInput.Close();
        return program.ReportsStart && program.Output is null
            ? await ReportAsync(program, process, token)
            : await ExecutedAsync(program, process, token);
    }

    public async Task<string?> StopAsync(ProgramDescription program, TimeSpan limit, CancellationToken token)
    {
        IReadOnlyList<RunningProcess> running = Find([program])[program.Unit];
        foreach (RunningProcess process in running)
        {
            process.End();
        }

        for (long begun = time.GetTimestamp(); limit > TimeSpan.Zero && running.Any(p => p.IsAlive);)
        {
            if (time.GetElapsedTime(begun) > limit)
            {
                foreach (RunningProcess process in running)
                {
                    process.EndAtOnce();
                }
            }

            await Task.Delay(_look, time, token);
        }

        return null;
    }

    public async Task<string?> RemoveAsync(IReadOnlyCollection<ProgramDescription> programs, TimeSpan limit, CancellationToken token)
    {
        await Task.WhenAll(programs.Select(p => StopAsync(p, limit, token)));
        foreach (ProgramDescription program in programs)
        {
            if (_seen.TryRemove(program.Unit, out (RunningProcess, Process? Started) gone))
            {
                gone.Started?.Dispose();
            }
        }

        return null;
    }

    public async Task<ImmutableDictionary<string, ProgramState>> ReadAsync(IReadOnlyCollection<ProgramDescription> programs, CancellationToken token)
    {
        // Search only for programs without an entry, because only this daemon starts them.
        foreach ((string unit, IReadOnlyList<RunningProcess> found) in Find([.. programs.Where(p => !_seen.ContainsKey(p.Unit))]))
        {
            _seen[unit] = (found.Count > 0 ? found[0] : new RunningProcess(0, 0), null);
        }

        ImmutableDictionary<string, ProgramState>.Builder states = ImmutableDictionary.CreateBuilder<string, ProgramState>(StringComparer.Ordinal);
        foreach (ProgramDescription program in programs)
        {
            (RunningProcess running, Process? started) = _seen[program.Unit];
            states[program.Unit] = await StateOfAsync(running, started, token);
        }

        return states.ToImmutable();
    }

    /// <summary>Returns the command line, including the commands that change the user and redirect the output. Pure.</summary>
    /// <param name="program">The program.</param>
    /// <param name="user">Null for the user of the daemon.</param>
    internal static string[] Command(ProgramDescription program, SystemUser? user)
    {
        string[] command = [program.Path, .. program.Arguments];
        command = user?.Run("--init-groups", command) ?? command;

        // Start a new session. Otherwise Ctrl-C in the daemon's terminal would end the program too.
        return program.Output is { } output ? ["/bin/sh", "-c", "exec setsid \"$@\" >>\"$0\" 2>&1", output, .. command] : command;
    }

    private async Task<ProgramState> StateOfAsync(RunningProcess running, Process? started, CancellationToken token)
    {
        if (running.IsAlive)
        {
            return new ProgramState(ProgramActivity.Running, "", "success", 0, running.Pid, running.StartedAt(), null);
        }

        // The exit code exists only when the last thread has ended. Like a shell, the runtime reports signal N as exit code 128 + N.
        return started is null ? ProgramState.Unknown
            : !await TimeLimit.TryAsync(started.WaitForExitAsync, _timeout, time, token) ? throw new LateAnswerException($"process {running.Pid}", _timeout)
            : started.ExitCode == 0 ? ProgramState.Unknown with { ExitStatus = 0 }
            : started.ExitCode > 128 ? new ProgramState(ProgramActivity.Failed, "", "signal", 0, 0, null, started.ExitCode - 128)
            : new ProgramState(ProgramActivity.Failed, "", "exit-code", 0, 0, null, started.ExitCode);
    }

    /// <summary>Returns the processes of each program, oldest first, because the oldest one has started the others.</summary>
    private Dictionary<string, IReadOnlyList<RunningProcess>> Find(IReadOnlyCollection<ProgramDescription> programs)
    {
        string own = home.Run(RunningProcess.CurrentNamespace);
        ILookup<string, RunningProcess> found = (programs.Count == 0 ? [] : RunningProcess.FindAll((_, line) => programs.FirstOrDefault(p => p.IsRunningAs(line))))
            .Select(f => (f.Found.Unit, Process: new RunningProcess(f.Pid, f.StartTime)))
            .Where(f => f.Process.IsIn(own))
            .OrderBy(f => f.Process.StartTime).ThenBy(f => f.Process.Pid)
            .ToLookup(f => f.Unit, f => f.Process, StringComparer.Ordinal);
        return programs.ToDictionary(p => p.Unit, p => (IReadOnlyList<RunningProcess>)[.. found[p.Unit]], StringComparer.Ordinal);
    }

    private async Task<string?> ReportAsync(ProgramDescription program, Process process, CancellationToken token)
    {
        // Disposing the object is safe, because the runtime reaps all children that it started.
        using Process _ = process;

        // The process object does not close a stream that was read.
        using StreamReader errors = process.StandardError;
        using var limit = new TimeLimit(_timeout, time, token);
        try
        {
            string said = await errors.ReadToEndAsync(limit.Token);
            if (said.Length == 0)
            {
                return null;
            }

            await process.WaitForExitAsync(limit.Token);
            return $"{program.Name} ended with exit code {process.ExitCode}: {said.Trim().Split('\n')[0]}";
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // The program has neither served nor ended within the limit. The next call of ReadAsync shows whether it runs.
            return null;
        }
    }

    /// <summary>Waits until the process executes the program itself. Before that, it executes the commands that set user and output.</summary>
    private async Task<string?> ExecutedAsync(ProgramDescription program, Process process, CancellationToken token)
    {
        // A program that writes to a file needs no pipes. After a restart, they would stay open until a full garbage collection.
        using StreamReader? unusedOutput = program.Output is null ? null : process.StandardOutput;
        using StreamReader? unusedErrors = program.Output is null ? null : process.StandardError;
        for (long begun = time.GetTimestamp(); time.GetElapsedTime(begun) < _timeout;)
        {
            if (process.HasExited)
            {
                string where = program.Output is { } output ? $" ({output})" : "";
                string failure = $"{program.Name} ended with exit code {process.ExitCode}{where}";
                process.Dispose();
                return failure;
            }

            if (RunningProcess.Find(process.Id, program.IsRunningAs) is { } running)
            {
                _seen[program.Unit] = (running, process);
                return null;
            }

            await Task.Delay(_look, time, token);
        }

        // The process is still on its way to the program. Without an entry it would count as stopped, and the caller would start a second one.
        _seen[program.Unit] = (RunningProcess.Find(process.Id, _ => true) ?? new RunningProcess(0, 0), process);
        return null;
    }
}
