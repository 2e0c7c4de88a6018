using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Networks;

/// <summary>Waits until a network is ready on every live node, or until a node has given up.</summary>
/// <param name="home">The node of a nat or bridge network. Null for a network that is on several nodes.</param>
/// <param name="everywhere">
/// True if the user named no node. An overlay must then become ready on every live node that allows VXLAN. This includes nodes that do not know the network yet
/// and are therefore missing in its description.
/// </param>
internal sealed class ReadyWait(Session session, string name, string? home, bool everywhere)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    private string _shown = "";

    /// <param name="Partial">True if the network is not ready on some nodes. These nodes are not alive, so the command does not wait for them.</param>
    internal sealed record Outcome(NetworkDetail Network, byte[] Body, bool Partial);

    public Outcome Run(TimeSpan timeout)
    {
        Surroundings surroundings = session.Surroundings;
        long start = surroundings.Time.GetTimestamp();
        ImmutableArray<string> missing = [];
        while (true)
        {
            try
            {
                Reply<NetworkDetail> body = session.Client.GetNetwork(name, home);
                NetworkDetail network = body.Value;
                ImmutableArray<NetworkNode> nodes = [.. network.Nodes.OrEmpty().Where(n => n is not null)];
                missing = Missing(network, nodes);
                if (missing.IsEmpty && nodes.Any(n => n.State == "Ready"))
                {
                    return new Outcome(network, body.Json, nodes.Any(n => n.State != "Ready"));
                }

                ThrowIfGivenUp(network, nodes);
                Progress(missing, nodes.Count(n => n.State == "Ready"), surroundings.Time.GetElapsedTime(start));
            }
            catch (ProblemException failure) when (failure.ExitCode == ExitCode.NotReachable)
            {
                // Continue to wait, because a restart of the daemon does not undo an accepted change.
                missing = [$"kcored: {failure.Problem.Message}"];
            }
            catch (OperationCanceledException)
            {
                throw Interrupted();
            }

            if (surroundings.Time.GetElapsedTime(start) >= timeout)
            {
                throw new CommandFailure(
                    new Problem(
                        ErrorCode.Unavailable,
                        $"network '{name}' was created but is not ready everywhere after {timeout.TotalSeconds:0.#} s",
                        missing,
                        Remedy.ShowNetwork(name)),
                    ExitCode.TimedOut);
            }

            surroundings.Pause(Interval);
            if (surroundings.Interrupted.IsCancellationRequested)
            {
                throw Interrupted();
            }
        }
    }

    /// <summary>
    /// The state Failed alone ends no wait, because a NIC that was just switched on has no link for some seconds. The finding tells the
    /// difference, and has the complete cause and the remedy.
    /// </summary>
    private void ThrowIfGivenUp(NetworkDetail network, ImmutableArray<NetworkNode> nodes)
    {
        string[] failed = [.. nodes.Where(n => n.State == "Failed").Select(n => n.Node)];
        if (network.AllNodes != true || failed is [])
        {
            return;
        }

        FindingInfo[] causes =
        [
            .. (session.Client.GetStatus().Value.Findings ?? []).Where(f =>
                f.Kind == "not-connected" && f.Object == $"network/{name}" && failed.Contains(f.Node, StringComparer.Ordinal)),
        ];
        if (causes is [var first, ..])
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"network '{name}' was created but has failed on {string.Join(", ", causes.Select(f => f.Node))}",
                [.. causes.Select(f => $"{f.Node}: {f.OwnText ?? f.Text}")],
                first.Action));
        }
    }

    private ImmutableArray<string> Missing(NetworkDetail network, ImmutableArray<NetworkNode> nodes)
    {
        IEnumerable<string> unready = nodes
            .Where(n => n.State != "Ready" && n.Health is "alive" or "suspect")
            .Select(n => n.Reason is null ? $"{n.Node}: {n.State}" : $"{n.Node}: {n.State}: {n.Reason}");
        if (!everywhere || !(network.Overlay || network.AllNodes == true))
        {
            return [.. unready];
        }

        IEnumerable<string> silent = session.Client.ListNodes().Value
            .Where(m => m.Status == "alive" && (network.Overlay ? !m.VxlanDisabled : m.Witness != true) && nodes.All(n => n.NodeId != m.Id))
            .Select(m => $"{m.Name}: has not reported on it yet");
        return [.. unready, .. silent];
    }

    private void Progress(ImmutableArray<string> missing, int ready, TimeSpan elapsed)
    {
        string waitingFor = string.Join(", ", missing);
        if (waitingFor != _shown)
        {
            _shown = waitingFor;
            session.Surroundings.Error.WriteLine(Printable.Of($"waiting for {waitingFor} ({ready} of {ready + missing.Length} ready, {elapsed.TotalSeconds:0} s)"));
        }
    }

    private CommandFailure Interrupted() => new(
        new Problem(
            ErrorCode.Unavailable, $"interrupted while waiting; network '{name}' was created and stays", [], Remedy.ShowNetwork(name)),
        ExitCode.Interrupted);
}
