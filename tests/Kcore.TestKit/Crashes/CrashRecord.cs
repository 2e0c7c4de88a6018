using System.Text.RegularExpressions;

namespace Kcore.TestKit.Crashes;

/// <summary>
/// The unplanned exits and unhandled exceptions of the daemon of one host. Each kind of test host keeps such a record, and its LAN throws
/// if it is not empty. The daemon logs a stack trace only for a bug, which includes each answer 500 without a cause.
/// </summary>
public sealed partial class CrashRecord(string host)
{
    /// <summary>A shell command that prints the input of <see cref="ReadJournal"/>.</summary>
    public const string Journal = "journalctl --quiet --all --output=short-unix --unit=kcored --unit=kcore-*";

    private const string MissedChange = "The handlers have missed";

    private const int LinesBefore = 4, LinesShown = 24;

    private readonly Lock _lock = new();
    private readonly HashSet<string> _known = new(StringComparer.Ordinal);
    private readonly HashSet<string> _planned = new(StringComparer.Ordinal);
    private readonly List<(string Text, string? Status)> _unreported = [];

    [GeneratedRegex(@"(^|: )(   at \S|Unhandled exception|Process terminated)", RegexOptions.ExplicitCapture, 10_000)]
    private static partial Regex Trace { get; }

    /// <summary>The daemon stops the other programs, and they may refuse to start. So only their fatal signals count.</summary>
    [GeneratedRegex(
        @"\[1\]: (kcored\.service: Main process exited, .*status=(?<status>\S+)|.*status=(?<status>\d+/(ABRT|SEGV|BUS|ILL|FPE)))",
        RegexOptions.ExplicitCapture,
        10_000)]
    private static partial Regex Exit { get; }

    /// <summary>Reports each crash once, so that it fails only one of the tests that share the hosts.</summary>
    /// <exception cref="DaemonCrashedException">A record has a new crash.</exception>
    public static void ThrowIfAny(params IEnumerable<CrashRecord> records)
    {
        string[] crashes = [.. records.SelectMany(record => record.Take())];
        if (crashes.Length > 0)
        {
            throw new DaemonCrashedException(string.Join("\n\n", crashes));
        }
    }

    /// <summary>Declares that the test ends the daemon under systemd. This holds until the next <see cref="ThrowIfAny"/>.</summary>
    /// <param name="status">As systemd names it, for example <c>9/KILL</c>.</param>
    public void Plan(string status)
    {
        lock (_lock)
        {
            _planned.Add(status);
        }
    }

    /// <summary>Records an exit that the test has not caused. Idempotent.</summary>
    public void AddExit(int pid, int code, string log) => Add($"{pid}", $"ended unplanned with {code}:\n{log}");

    /// <summary>Records the stack traces in a log, and the changes that the handlers of the data plane have missed. Idempotent.</summary>
    public void ReadLog(IReadOnlyList<string> lines)
    {
        for (int i = 0, last = -LinesBefore; i < lines.Count; i++)
        {
            if (lines[i].Contains(MissedChange, StringComparison.Ordinal))
            {
                Add(lines[i], $"found a change in a complete pass that its handlers had missed:\n{lines[i]}");
            }

            if (!Trace.IsMatch(lines[i]))
            {
                continue;
            }

            // A trace with an inner exception has some other lines between its frames.
            if (i - last >= LinesBefore)
            {
                Add(Part(lines, i - LinesBefore, i), $"logged an unhandled exception:\n{Part(lines, i - LinesBefore, i + LinesShown)}");
            }

            last = i;
        }
    }

    /// <summary>Records the stack traces and the exits in the output of <see cref="Journal"/>. Idempotent.</summary>
    public void ReadJournal(string journal)
    {
        string[] lines = journal.Split('\n');
        ReadLog(lines);
        bool isExplained = false;
        foreach ((int i, string line) in lines.Index())
        {
            // systemd logs no exit with 0. Only the restart shows it.
            bool restarts = Says("Scheduled restart");
            string? status = Exit.Match(line) is { Success: true } exit ? exit.Groups["status"].Value
                : restarts && !isExplained ? "0/SUCCESS"
                : null;
            isExplained = !restarts && !Says("Deactivated successfully") && (isExplained || status is not null);
            if (status is not null)
            {
                Add(line, $"ended unplanned with {status}:\n{Part(lines, i - LinesShown, i)}", status);
            }

            bool Says(string text) => line.Contains($"[1]: kcored.service: {text}", StringComparison.Ordinal);
        }
    }

    private static string Part(IReadOnlyList<string> lines, int first, int last) => string.Join('\n', lines.Take(last + 1).Skip(first));

    private void Add(string identity, string text, string? status = null)
    {
        lock (_lock)
        {
            if (_known.Add(identity))
            {
                _unreported.Add(($"The daemon of {host} has {text}", status));
            }
        }
    }

    private string[] Take()
    {
        lock (_lock)
        {
            string[] crashes = [.. _unreported.Where(c => c.Status is null || !_planned.Contains(c.Status)).Select(c => c.Text)];
            _unreported.Clear();
            _planned.Clear();
            return crashes;
        }
    }
}

/// <summary>A daemon has ended unplanned, or has logged an unhandled exception.</summary>
public sealed class DaemonCrashedException(string message) : Exception(message);
