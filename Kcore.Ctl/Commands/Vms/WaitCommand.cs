using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

/// <summary><c>kctl wait</c>: returns when an object has reached a state.</summary>
internal static class WaitCommand
{
    private const string Deleted = "deleted";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>An object that another host has just created is known here within this time.</summary>
    private static readonly TimeSpan Appearance = TimeSpan.FromSeconds(2);

    private static readonly string[] _networkStates = ["Ready", "Pending", "Failed"];

    public static Command Build(Func<ParseResult, Session> open) => new("wait", "Wait until a VM, network, node or NIC reaches a state.")
    {
        Build(open, "vm", [.. VmSelection.States], "kctl wait vm web-01",
            (client, name) => client.ListVms().Value.Where(v => v.Name == name).Select(v => v.State)),
        Build(open, "nic", [.. _networkStates, "PendingAddress", "Prepared"], "kctl wait nic web",
            (client, name) => client.ListNics().Value.Where(n => n.Name == name).Select(n => n.State)),
        Build(open, "node", ["alive", "suspect", "dead", "left"], "kctl wait node node-b",
            (client, name) => client.ListNodes().Value.Where(n => n.Name == name || n.Id == name).Select(n => n.Status)),
        Build(open, "network", _networkStates, "kctl wait network private", NetworkStates),
    };

    private static Command Build(
        Func<ParseResult, Session> open, string kind, string[] known, string example, Func<KcoreClient, string, IEnumerable<string>> states)
    {
        string noun = kind is "vm" or "nic" ? kind.ToUpperInvariant() : kind;
        Argument<string?> name = NameArgument.Create($"the {noun}");
        var state = new Option<string?>("--for") { Description = $"{string.Join(", ", known)} or {Deleted} (default {known[0]})", HelpName = "STATE" };
        var timeout = new Option<string?>("--timeout") { Description = "limit, such as 90s or 5m (default 60s)", HelpName = "DURATION" };
        var command = new CommandWithExamples(kind, $"Wait until a {noun} has the state {known[0]} or another one, or is deleted.", example, $"{example} --for {Deleted} --timeout 5m") { name, state, timeout };
        return command.Does(open, (parsed, session) =>
        {
            string wanted = parsed.Required(name), goal = parsed.GetValue(state)?.Trim() is { Length: > 0 } given ? given : known[0];
            if (!known.Append(Deleted).Contains(goal, StringComparer.OrdinalIgnoreCase))
            {
                throw CommandFailure.Invalid(
                    $"a {kind} is never {goal}", Remedy.Run("kctl help wait"), $"the states are {string.Join(", ", known)} and {Deleted}");
            }

            TimeSpan waitTimeout = parsed.GetValue(timeout) is { } text ? Durations.Parse(text) : TimeSpan.FromSeconds(60);
            Surroundings around = session.Surroundings;
            long start = around.Time.GetTimestamp();
            bool wasSeen = false;
            using var progress = new ProgressText(around);
            while (true)
            {
                string[] now = [.. Now(session, wanted, states)];
                wasSeen |= now.Length > 0;
                if (string.Equals(goal, Deleted, StringComparison.OrdinalIgnoreCase) ? now.Length == 0 : now.Length > 0 && now.All(s => string.Equals(s, goal, StringComparison.OrdinalIgnoreCase)))
                {
                    if (session.IsText)
                    {
                        session.Out.WriteLine(Printable.Of($"{kind} '{wanted}' is {(now.Length == 0 ? Deleted : now[0])}"));
                    }

                    return ExitCode.Done;
                }

                if (!wasSeen && around.Time.GetElapsedTime(start) >= Appearance)
                {
                    throw new CommandFailure(new Problem(ErrorCode.NotFound, $"{kind} '{wanted}' does not exist", [], parsed.ListCommand()));
                }

                string reached = now.Length == 0 ? "missing" : string.Join(", ", now.Distinct());
                if (around.Interrupted.IsCancellationRequested || around.Time.GetElapsedTime(start) >= waitTimeout)
                {
                    throw new CommandFailure(
                        new Problem(
                            ErrorCode.Unavailable,
                            $"{kind} '{wanted}' is {reached}, not {goal}, after {around.Time.GetElapsedTime(start).TotalSeconds:0} s",
                            [],
                            Remedy.Run($"kctl describe {kind} {wanted}")),
                        around.Interrupted.IsCancellationRequested ? ExitCode.Interrupted : ExitCode.TimedOut);
                }

                if (LongRequest.ShowsProgress(session))
                {
                    progress.Show($"{kind} '{wanted}': {reached}, waiting for {goal}, {around.Time.GetElapsedTime(start).TotalSeconds:0} s");
                }

                around.Pause(Interval);
            }
        });
    }

    /// <summary>Returns the states of the objects with this name. The daemon may restart meanwhile.</summary>
    private static IEnumerable<string> Now(Session session, string name, Func<KcoreClient, string, IEnumerable<string>> states)
    {
        try
        {
            return [.. states(session.Client, name)];
        }
        catch (ProblemException failure) when (failure.ExitCode is ExitCode.NotReachable or ExitCode.Unavailable)
        {
            return ["Unknown"];
        }
    }

    private static IEnumerable<string> NetworkStates(KcoreClient client, string name)
    {
        try
        {
            return client.GetNetwork(name).Value.Nodes.OrEmpty().Where(n => n.Health is "alive" or "suspect").Select(n => n.State);
        }
        catch (ProblemException failure) when (failure.ExitCode == ExitCode.NotFound)
        {
            return [];
        }
    }
}
