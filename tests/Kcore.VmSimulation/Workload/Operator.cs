using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Commands;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>
/// Reads the findings of the surviving nodes, and runs each <c>kctl failover vm</c> that they or a refusal suggest. It confirms that an owner is off only if
/// it knows this.
/// </summary>
internal sealed class Operator(SimulatedCluster cluster, Promises promises, PowerCutCheck check)
{
    private SimulatedNode? _underRepair;
    private bool _isWatching;
    private Task _command = Task.CompletedTask;

    private Scheduler Scheduler => cluster.Scheduler;

    /// <summary>Begins to look at the findings from time to time. Idempotent.</summary>
    public void Watch()
    {
        if (!_isWatching)
        {
            _isWatching = true;
            Scheduler.Observe(WatchAsync());
        }
    }

    /// <summary>Knows that a host is off until <paramref name="repair"/> has ended. Returns when no command relies on this any more.</summary>
    public async Task WhileOffAsync(SimulatedNode node, Func<Task> repair)
    {
        _underRepair = node;
        Watch();
        await repair();
        _underRepair = null;
        await _command;
    }

    private async Task WatchAsync()
    {
        while (true)
        {
            await Scheduler.DelayAsync(Scheduler.Between(5, 20));

            // The failover of that check must need no command.
            await check.Ended;
            var suggestions =
                from node in cluster.Nodes
                where node.Hears(node)
                from finding in node.Daemon!.Findings
                where finding.Next?.Operation == "failOverVm"
                select (Node: node, finding.Next);
            if (suggestions.ToArray() is [_, ..] all && Scheduler.Pick(all) is var (reporter, next))
            {
                await (_command = FollowAsync(reporter, next.Command));
            }
        }
    }

    private async Task FollowAsync(SimulatedNode reporter, string? command)
    {
        HashSet<string> tried = [];
        while (command?.Split(' ') is ["kctl", "failover", "vm", var vm, .. var options] && reporter.Hears(reporter))
        {
            if (!tried.Add(command))
            {
                Scheduler.Fail($"the refusals of '{command}' lead in a circle");
                return;
            }

            var consent = new FailoverConsent(options.Contains("--force"), options.Contains("--owner-is-off"));
            if (cluster.Log.Protections.Values.FirstOrDefault(r => r.Name == vm && !r.IsDeleted) is not { } row
                || (consent.OwnerIsOff && cluster[row.Owner] is { DiedAt: null } owner && owner != _underRepair))
            {
                return;
            }

            reporter.Machine.Note($"> {command}");
            if (consent.Force)
            {
                if (row.IsComplete && promises.HasIntactReplica(cluster[row.Copy], row.Vm) && !cluster[row.Owner].Machine.IsOn)
                {
                    Scheduler.Fail($"a failover needs --force, although the replica is complete and intact ({vm})");
                }

                promises.NoteConsent(cluster[row.Copy], row.Vm);
            }

            command = await RunAsync(reporter, vm, consent);
        }
    }

    /// <summary>Sends the request to the node that serves it, as the API does.</summary>
    /// <returns>The command that a refusal suggests.</returns>
    private async Task<string?> RunAsync(SimulatedNode reporter, string vm, FailoverConsent consent)
    {
        try
        {
            SimulatedNode node = cluster[reporter.Daemon!.Process.Run(() => reporter.Daemon.Get<VmFailover>().Locate(vm)).Node];
            if (reporter.Hears(node) && node.Daemon is { } daemon)
            {
                bool isOwner = node.Find(vm) is { IsHere: true };
                Task failover = daemon.Process.Run(async () => await daemon.Get<VmFailover>().RunAsync(vm, consent));
                if (await Scheduler.UntilAsync(() => failover.IsCompleted || !daemon.Process.IsAlive, 120) && daemon.Process.IsAlive)
                {
                    await failover;
                    node.Machine.Note($"< failover {vm}");
                    cluster.Coverage.Note(Situation.FailoverWithoutOwner, !isOwner);
                    cluster.Coverage.Note(Situation.ForcedFailover, consent.Force);
                }
            }

            return null;
        }
        catch (Exception e) when (SimulatedDaemon.IsRefusal(e))
        {
            reporter.Machine.Note($"< failover {vm} is refused: {e.Message}");
            return (e as RefusedException)?.Problem.Next;
        }
    }
}
