using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Programs;

/// <summary>A program that works for a job. It ends when this object is disposed, or when the thread that has started it ends, also by a kill.</summary>
internal sealed class ChildProgram : IDisposable
{
    /// <summary>
    /// The kernel sends no signal if the parent has died before setpriv asked for one, so the shell checks the parent. QEMU opens a file for each backup of
    /// a chain.
    /// </summary>
    private const string Script = """[ "$PPID" = "$0" ] || exit 1; ulimit -S -n 65536 2>/dev/null || ulimit -S -n "$(ulimit -H -n)"; exec "$@" """;

    /// <summary>Less traffic than this is no progress. A program that only retries or reports its state stays below it for hours.</summary>
    private const long ProgressBytes = 256 * 1024;
    private const int ErrorLinesMax = 20;

    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(500);

    /// <summary>A child of the program may keep the pipes open, and a program on a dead share may ignore a kill.</summary>
    private static readonly TimeSpan EndLimit = TimeSpan.FromSeconds(5);

    private readonly TransferContext _context;
    private readonly string _name;
    private readonly Process _process;
    private readonly ConcurrentQueue<string> _output = [];
    private readonly ConcurrentQueue<string> _errors = [];

    /// <param name="environment">Variables in addition to those of this process. A null value removes one.</param>
    /// <param name="directory">Null keeps the working directory.</param>
    /// <exception cref="ProblemException">The program is not installed, or cannot be started.</exception>
    public ChildProgram(
        TransferContext context, string name, IEnumerable<string> arguments, IEnumerable<KeyValuePair<string, string?>>? environment = null,
        string? directory = null)
    {
        (_context, _name) = (context, name);

        // A session of its own keeps Ctrl-C from the program. Its sudden end could look like a damaged disk.
        string parent = Environment.ProcessId.ToString(CultureInfo.InvariantCulture), program = ProgramPath.Find(name) ?? throw Missing(name);
        var start = new ProcessStartInfo("setpriv", ["--pdeathsig", "KILL", "setsid", "sh", "-c", Script, parent, program, .. arguments])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = directory,
        };
        foreach ((string variable, string? value) in environment ?? [])
        {
            start.Environment[variable] = value;
        }

        context.BeforeProgram?.Invoke(start);
        try
        {
            _process = ProgramPath.Start(start);
        }
        catch (Win32Exception e)
        {
            throw new ProblemException(new Problem(ErrorCode.FailedPrecondition, $"{name} could not be started: {e.Message}", [], null));
        }

        _process.StandardInput.Close();
        _process.OutputDataReceived += (_, line) => Keep(_output, line.Data, int.MaxValue);
        _process.ErrorDataReceived += (_, line) => Keep(_errors, line.Data, ErrorLinesMax);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    /// <summary>The last lines of the standard error.</summary>
    public IReadOnlyCollection<string> Errors => _errors;

    /// <summary>Runs a program to its end.</summary>
    /// <exception cref="IOException">The program has failed.</exception>
    public static void Run(TransferContext context, string name, params IEnumerable<string> arguments)
    {
        using var program = new ChildProgram(context, name, arguments);
        if (program.Wait() != 0)
        {
            throw program.Failure();
        }
    }

    public bool EndsWithin(TimeSpan limit) => _process.WaitForExit(limit);

    /// <summary>Waits for the end, and reports activity for as long as the program reads or writes.</summary>
    /// <param name="onLine">Receives the standard output.</param>
    /// <param name="onTraffic">Receives the number of bytes that the program has read so far, instead of the usual report.</param>
    /// <returns>The exit code.</returns>
    /// <exception cref="OperationCanceledException">The job was cancelled.</exception>
    public int Wait(Action<string>? onLine = null, Action<long>? onTraffic = null)
    {
        long reported = 0;
        while (!_process.WaitForExit(Tick))
        {
            _context.Token.ThrowIfCancellationRequested();
            Pass(onLine);
            if (Traffic() is var (read, written) && read + written - reported >= ProgressBytes)
            {
                reported = read + written;
                (onTraffic ?? (_ => _context.Report.Activity($"{_name} is working")))(read);
            }
        }

        // Only this wait includes the rest of the output.
        _ = _process.WaitForExitAsync(CancellationToken.None).Wait(EndLimit, CancellationToken.None);
        Pass(onLine);
        return _process.ExitCode;
    }

    /// <summary>Waits for the end of a program that has failed, and returns its complaint.</summary>
    public IOException Failure() => new($"{_name} ended with {Wait()}{(_errors.IsEmpty ? "" : $": {string.Join("; ", _errors.Take(2))}")}");

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            _process.Kill(entireProcessTree: true);
            _ = _process.WaitForExit(EndLimit);
        }

        _process.Dispose();
    }

    private static ProblemException Missing(string name) => new(new Problem(
        ErrorCode.FailedPrecondition,
        $"{name} is not installed",
        [],
        name == "restic"
            ? Remedy.Run("apt-get install restic")
            : name.StartsWith("qemu", StringComparison.Ordinal) ? Remedy.Run("apt-get install qemu-utils") : null));

    private static void Keep(ConcurrentQueue<string> lines, string? line, int max)
    {
        if (!string.IsNullOrWhiteSpace(line))
        {
            lines.Enqueue(line);
            _ = lines.Count > max && lines.TryDequeue(out _);
        }
    }

    private void Pass(Action<string>? onLine)
    {
        while (_output.TryDequeue(out string? line))
        {
            onLine?.Invoke(line);
        }
    }

    /// <summary>Reads rchar and wchar, which count files, pipes and sockets (proc_pid_io(5)).</summary>
    /// <returns>Null if the program has just ended.</returns>
    private (long Read, long Written)? Traffic()
    {
        try
        {
            long[] counts = [.. File.ReadLines($"/proc/{_process.Id}/io").Take(2).Select(row => long.Parse(row.Split(' ')[1], CultureInfo.InvariantCulture))];
            return counts is [var read, var written] ? (read, written) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
