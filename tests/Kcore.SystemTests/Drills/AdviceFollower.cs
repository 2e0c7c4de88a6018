using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Drills;

/// <summary>An operator who knows only <c>kctl status</c>, and otherwise runs the commands that Kcore prints as the next step.</summary>
/// <remarks>This operator accepts the condition of every step that cannot be undone.</remarks>
/// <param name="shell">Runs a command line (second argument) on a node (first argument).</param>
internal sealed class AdviceFollower(Func<string, string, Task<CommandResult>> shell)
{
    private const string Label = "Next: ", Irreversible = " (cannot be undone): ";
    private const string TooEarly = "the command can be repeated in some seconds";
    private const int Partial = 8;
    private const int Degraded = 9;

    /// <summary>These commands change nothing, so the operator may repeat them while the cluster works by itself.</summary>
    private static readonly string[] _views = ["kctl status", "kctl doctor", "kctl cluster status", "kctl get ", "kctl describe ", "kctl events", "kctl top"];

    private readonly List<(string Node, string Command)> _changes = [];

    /// <summary>The commands other than views that have run, also refused ones, in order.</summary>
    public IReadOnlyList<string> Changes => [.. _changes.Select(change => change.Command)];

    /// <summary>The operator goes away instead of running a command that begins with this text.</summary>
    public string? StopBefore { get; init; }

    public bool HasStopped { get; private set; }

    /// <summary>Reads the status of a node once, and follows its advice to the end.</summary>
    /// <returns>Null if the status is ok. Otherwise, what the operator has seen last.</returns>
    /// <exception cref="BadAdviceException">A command was refused without a way on, or the advice leads back to a command on the way to it.</exception>
    public async Task<string?> StepAsync(string node)
    {
        CommandResult status = await shell(node, "kctl status");
        return status.ExitCode == 0 ? null
            : NextIn(status) is { } next ? $"{await FollowAsync(node, next, ["kctl status"])}\n{status}"
            : $"the status of {node} has no advice: {status}";
    }

    /// <summary>Runs a command, and follows its advice to the end.</summary>
    /// <param name="path">The commands that have led to this one.</param>
    public async Task<string> FollowAsync(string node, string command, params string[] path)
    {
        if (StopBefore is not null && command.StartsWith(StopBefore, StringComparison.Ordinal))
        {
            HasStopped = true;
            return $"the operator stops before '{command}'";
        }

        if (path.Contains(command, StringComparer.Ordinal))
        {
            // A daemon that has just started says to look again. If that lasts, the caller's timeout reports this text.
            string circle = $"the advice leads in a circle: {string.Join(" → ", path)} → {command}";
            return path.All(IsView) ? circle : throw new BadAdviceException(circle);
        }

        // A finding outlasts its cause by a few seconds. If it stays, the caller's timeout reports this text.
        if (_changes.Contains((node, command)))
        {
            return $"the advice leads in a circle: '{command}' has already run";
        }

        if (!IsView(command))
        {
            _changes.Add((node, command));
        }

        CommandResult result = await RunAsync(node, command);
        if (IsRefused(command, result))
        {
            string remedy = NextIn(result) ?? throw new BadAdviceException($"'{command}' is refused without advice: {result}");
            string outcome = await FollowAsync(node, remedy, [.. path, command]);

            // Any other remedy removes an obstacle.
            if (HasStopped || Replaces(remedy, command))
            {
                return outcome;
            }

            result = await RunAsync(node, command);
            if (IsRefused(command, result))
            {
                throw new BadAdviceException($"'{command}' is still refused after '{remedy}': {result}");
            }
        }

        return NextIn(result) is { } next ? await FollowAsync(node, next, [.. path, command]) : $"the advice ends with '{command}'";
    }

    /// <summary>Returns the command that an output suggests last, or null.</summary>
    /// <exception cref="BadAdviceException">A step that cannot be undone follows <c>Next:</c>.</exception>
    public static string? NextIn(CommandResult result) =>
        $"{result.Stdout}\n{result.Stderr}".Split('\n').Select(CommandIn).LastOrDefault(command => command is not null);

    /// <summary>Repeats a command while its refusal says so. After its start, a daemon does not yet know who is dead.</summary>
    private async Task<CommandResult> RunAsync(string node, string command)
    {
        CommandResult result = await shell(node, command);
        if (IsTooEarly(result))
        {
            await Until.SeenAsync($"'{command}' is no longer too early", async () =>
                IsTooEarly(result = await shell(node, command)) ? result.ToString() : null);
        }

        return result;
    }

    private static bool IsTooEarly(CommandResult result) => result.Stderr.Contains(TooEarly, StringComparison.Ordinal);

    /// <summary>Whether the remedy is the same command with more options, or another way to bring the same VM back.</summary>
    private static bool Replaces(string remedy, string command) =>
        remedy.StartsWith(command + " ", StringComparison.Ordinal) || (RevivedBy(command) is { } vm && RevivedBy(remedy) == vm);

    private static string? RevivedBy(string command) =>
        command.Split(' ') is ["kctl", "start" or "failover" or "restore", "vm", var vm, ..] ? vm : null;

    private static bool IsView(string command) => _views.Any(view => command.Contains(view, StringComparison.Ordinal));

    private static bool IsRefused(string command, CommandResult result) =>
        result.ExitCode != 0 && !(IsView(command) && result.ExitCode is Partial or Degraded);

    private static string? CommandIn(string line)
    {
        if (line.StartsWith(Label, StringComparison.Ordinal))
        {
            string command = line[Label.Length..].Trim();
            return IrreversibleStep.Of(command) is null ? command : throw new BadAdviceException($"'{command}' lacks its condition");
        }

        return line.StartsWith("If ", StringComparison.Ordinal) ? line.Split(Irreversible).ElementAtOrDefault(1)?.Trim() : null;
    }
}

/// <summary>An operator cannot go on with what Kcore has printed.</summary>
public sealed class BadAdviceException(string message) : Exception(message);
