using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Commands;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>Reboots this host through maintenance mode, with the checks of <c>kctl cluster reboot</c>.</summary>
internal sealed class HostReboot(
    LocalNode self, NodeIdentity identity, NodeOptions options, OwnUnit unit, DrainTasks drains, VmReports vms, TaskBoard tasks,
    NextStart nextStart, RebootNotice notice, ICatalog catalog, IQuorum quorum, EventLog events, IHostApplicationLifetime daemon,
    TimeProvider time)
{
    /// <summary>The time that the cluster gets after the drain, for example to pass on the vote of this node.</summary>
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromMinutes(2);

    private volatile bool _isHandedOver;

    /// <exception cref="RefusedException">Nothing was changed.</exception>
    public async Task<ChangeReceipt> BeginAsync(RebootRequest request, bool isDryRun, ApiCaller? caller, CancellationToken token)
    {
        await unit.CheckRebootAsync(token);
        ChangeReceipt receipt = await AskAsync(client => Check(client, request, isDryRun), token);
        ImmutableArray<string> pinned = receipt.Vms ?? [];
        await nextStart.CheckRebootAsync(pinned, token);
        var plan = new TaskPlan("reboot", self.Name, $"reboot node {self.Name}", (task, ended) => RunAsync(task, pinned, caller, ended))
        {
            IsIdempotent = true,
            TooLate = () => _isHandedOver ? Errors.Precondition($"node {self.Name} is shutting down already") : null,
        };
        return isDryRun ? receipt : receipt with { Verb = "rebooting", Task = tasks.Start(plan).Id };
    }

    private static string? ObstacleOf(KcoreClient client, string? ownTask) =>
        client.MissingNode() ?? client.MissingVoter() ?? client.RunningTask(ownTask) ?? client.RunningTransfer();

    private ChangeReceipt Check(KcoreClient client, RebootRequest request, bool isDryRun)
    {
        if (ObstacleOf(client, ownTask: null) is { } obstacle)
        {
            throw Errors.Precondition(
                $"node {self.Name} cannot reboot now: {obstacle}", Remedy.ShowStatus,
                "a reboot needs all other nodes, a quorum, and a moment without running tasks");
        }

        ImmutableArray<PinnedVm> pinned = new MigrationCheck(client).PinnedOn([self.Name]);
        if (!pinned.IsEmpty && !request.RestartVms)
        {
            Remedy next = isDryRun
                ? Remedy.Run($"kctl node reboot {self.Name} --restart-vms --dry-run")
                : Remedy.Run($"kctl node reboot {self.Name} --restart-vms");
            throw Errors.Precondition(
                $"not all running VMs can leave node {self.Name}, so nothing was changed", next.Anywhere(),
                [.. pinned.Select(vm => vm.Reason), "--restart-vms lets the reboot shut these VMs down and start them again"]);
        }

        ImmutableArray<string> warnings =
            [.. pinned.Select(vm => $"VM '{vm.Name}' restarts with the host: {vm.Reason}"), .. WarningsOf(client)];
        return new ChangeReceipt("would reboot", "Node", self.Name, self.Name)
        {
            Vms = pinned.IsEmpty ? null : [.. pinned.Select(vm => vm.Name)],
            Warnings = warnings.IsEmpty ? null : warnings,
        };
    }

    private IEnumerable<string> WarningsOf(KcoreClient client)
    {
        NodeSummary[] others = [.. client.Nodes().Where(node => node.Name != self.Name)];
        if (VoterPaths.Of(quorum.Current.Voters, catalog.Current.Current).NeededRelays.Contains(self.Id))
        {
            yield return "the cluster has no quorum while the host is down, because voters have no other relay";
        }
        else if (others is not [] && client.GetCluster().Value is { Margin: 0 } log && log.Voters.Any(voter => voter.Name == self.Name))
        {
            yield return "the cluster may have no quorum while the host is down";
        }

        // The VMs of this node migrate to their replicas, and their disks here become the replicas.
        if (vms.List().Any(vm => vm.Protected is not null && (vm.ReplicaNode == self.Name || vm.Node == self.Name)))
        {
            yield return "VMs with their replica on this node are not protected while the host is down";
        }

        if (identity.Duty == Duty.Drained)
        {
            yield return $"node {self.Name} is in maintenance mode already, and stays in it after the reboot";
        }
    }

    /// <param name="pinned">The VMs that the receipt has named. No other VM may stop with the host.</param>
    private async Task RunAsync(DaemonTask task, ImmutableArray<string> pinned, ApiCaller? caller, CancellationToken token)
    {
        bool refills = identity.Duty != Duty.Drained;
        _isHandedOver = false;
        try
        {
            await notice.PublishAsync(isStopping: false);
            ImmutableArray<string> failures = await DrainAsync(task, caller, token);
            if (await LastingObstacleAsync(task, pinned, token) is { } obstacle)
            {
                throw Errors.Precondition($"node {self.Name} was not rebooted: {obstacle}", Remedy.ShowStatus, failures);
            }

            await nextStart.CheckRebootAsync(pinned, token);
            if (identity.Duty != Duty.Drained)
            {
                refills = false;
                throw Errors.Precondition($"node {self.Name} was not rebooted, because its maintenance mode was ended");
            }

            _isHandedOver = true;
            token.ThrowIfCancellationRequested();
            events.Add(EventTypes.NodeRebooting, $"node {self.Name} asks its host to reboot", self.Id.ToString());
            await notice.PublishAsync(isStopping: true);

            // The shutdown can stop the daemon before systemctl has ended. That must not count as an interruption.
            await unit.RebootAsync(refills, CancellationToken.None);
        }
        catch (Exception e) when (e is RefusedException or OperationCanceledException
            && !daemon.ApplicationStopping.IsCancellationRequested)
        {
            await notice.WithdrawAsync();

            // In maintenance mode, the node would hold no replicas until somebody notices.
            await (refills
                ? drains.DrainAsync(null, new DrainRequest { Undo = true, Move = true }, isDry: false, caller, daemon.ApplicationStopping)
                : Task.CompletedTask);
            throw;
        }

        // The task lasts as long as the daemon, because it keeps the other nodes from rebooting too.
        task.Keep(new VmProgress { State = RebootRequest.Accepted });
        await Task.Delay(Timeout.InfiniteTimeSpan, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <returns>Why VMs have stayed.</returns>
    private async Task<ImmutableArray<string>> DrainAsync(DaemonTask task, ApiCaller? caller, CancellationToken token)
    {
        DaemonTask moves =
            tasks.Find((await drains.DrainAsync(null, new DrainRequest { Move = true }, isDry: false, caller, token)).Task!);
        try
        {
            await moves.FollowAsync(PassOn, token);
            return [];
        }
        catch (RefusedException e) when (!moves.IsCancelled)
        {
            return e.Problem.Details;
        }
        finally
        {
            await moves.CancelAsync(daemon.ApplicationStopping);
        }

        Task PassOn(VmProgress line)
        {
            (line.Progress is null ? (Action<VmProgress>)task.Keep : task.Report)(line);
            return Task.CompletedTask;
        }
    }

    /// <summary>Checks the cluster again, because another host may have failed during the migrations.</summary>
    private async Task<string?> LastingObstacleAsync(DaemonTask task, ImmutableArray<string> pinned, CancellationToken token)
    {
        long begun = time.GetTimestamp();
        while (true)
        {
            string? obstacle = await AskAsync(client => ObstacleOf(client, task.Id), token) ?? vms.List()
                .Where(vm => vm.Node == self.Name && vm.State is not ("Stopped" or "Failed") && !pinned.Contains(vm.Name))
                .Select(vm => $"VM '{vm.Name}' has neither migrated nor been shut down").FirstOrDefault();
            if (obstacle is null || time.GetElapsedTime(begun) > ReadyTimeout)
            {
                return obstacle;
            }

            task.Report(new VmProgress { State = $"waiting, because {obstacle}" });
            await Task.Delay(TimeSpan.FromSeconds(2), time, token);
        }
    }

    /// <summary>The checks are clients of the API, because kctl makes them too. They block their thread.</summary>
    private async Task<T> AskAsync<T>(Func<KcoreClient, T> ask, CancellationToken token)
    {
        var client = new KcoreClient(new SocketEndpoint(options.Socket), token).Within(TimeSpan.FromMinutes(1));
        try
        {
            return await Task.Factory.StartNew(() => ask(client), token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        catch (ProblemException e)
        {
            throw new RefusedException(e.Problem);
        }
    }
}
