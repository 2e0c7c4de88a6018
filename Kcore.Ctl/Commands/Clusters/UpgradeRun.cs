using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Nodes;
using Kcore.Ctl.Output;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>Performs the steps of a plan, and waits for the cluster between them.</summary>
/// <param name="servingNode">The id of the node that answers <paramref name="session"/>.</param>
/// <param name="offerRestart">Adds the command that also restarts VMs to a problem.</param>
internal sealed class UpgradeRun(
    Session session,
    ClusterHosts hosts,
    ImmutableArray<UpgradeHost> all,
    UpgradePlan plan,
    string servingNode,
    RollingSettings settings,
    Func<Problem, Problem> offerRestart) : IDisposable
{
    private const string RestartHint = "--restart-vms lets the reboot of their host shut these VMs down and start them again";

    private readonly UpgradeWait _wait = new(session.Surroundings, settings.Timeout);

    private Session _session = session;
    private RemoteHost? _tunnel;
    private (UpgradeHost Host, Installation Work)? _installing;
    private UpgradeHost? _drained = all.FirstOrDefault(h => h.NeedsRefill);

    /// <summary>The VMs that the last drain has left running on its node.</summary>
    private ImmutableArray<string> _staying = [];

    /// <summary>The running VMs that cannot migrate. Null until the daemons were asked.</summary>
    public ImmutableArray<PinnedVm>? Pinned { get; private set; } = plan.HostsOf(UpgradeAction.Drain).Any() ? null : [];

    /// <summary>Describes what a failure or an interruption has left unfinished.</summary>
    public IEnumerable<string> LeftBehind
    {
        get
        {
            if (_installing is { Work.IsUnchecked: true, Host.Name: var installing })
            {
                yield return $"node {installing} may get the new package all the same, and only a repeated command goes back if its daemon does not start";
            }

            if (_drained is { Name: var drained })
            {
                yield return $"node {drained} stays in maintenance mode, which this ends: kctl node drain {drained} --undo --move";
            }
        }
    }

    private KcoreClient Client => _session.Client;

    /// <summary>Checks the migrations before any change, if the installations and the end of a maintenance mode cannot change the answers.</summary>
    /// <exception cref="ProblemException">A VM cannot migrate, and may not be restarted.</exception>
    public void CheckMigrationsEarly()
    {
        if (Pinned is null && all.All(h => h.IsWorking && !h.NeedsRefill) && all.DistinctBy(h => h.Node.FeatureLevel).Count() == 1
            && MigrationCheck.IsPossible(all.Select(h => h.Node)))
        {
            Pinned = PinnedFrom(step: 0);
            RefusePinned("nothing was changed");
        }
    }

    /// <returns>The host of kctl if only its reboot remains. Null if all steps are done.</returns>
    /// <exception cref="ProblemException">A step or a wait has failed.</exception>
    public UpgradeHost? Perform(UpgradeLock exclusion)
    {
        foreach (UpgradeHost host in plan.Marked)
        {
            hosts.Store(host.Node, host.Mark!);
        }

        foreach ((int index, (UpgradeAction action, UpgradeHost host)) in plan.Steps.Index())
        {
            Prepare(index, [.. all.Where(h => h.HasJob || h.Node.Id == host.Node.Id)]);
            exclusion.Take();
            Say($"step {index + 1} of {plan.Steps.Length}: {plan.TextOf(plan.Steps[index])}");
            switch (action)
            {
                case UpgradeAction.Install:
                    Install(host);
                    break;
                case UpgradeAction.Drain:
                    Drain(host);
                    break;
                case UpgradeAction.Reboot when hosts.IsLocal(host.Node):
                    return host;
                case UpgradeAction.Reboot:
                    Reboot(host);
                    break;
                default:
                    Refill(host);
                    break;
            }
        }

        _wait.Until(() => Client.MissingNode() ?? Client.MissingVoter() ?? MissingReplica());
        return null;
    }

    public void Dispose() => _tunnel?.Dispose();

    /// <summary>Waits until a step harms no replica and no running work.</summary>
    /// <param name="suspects">The hosts to search for a kctl that transfers disks. Between two VMs, no daemon reports it.</param>
    private void Prepare(int step, ImmutableArray<UpgradeHost> suspects)
    {
        (UpgradeAction action, UpgradeHost host) = plan.Steps[step];
        bool isComplete = !plan.IsLeftDrainedAt(step);

        // A dead daemon has no work to lose, and the cluster cannot get ready without it. One that has only missed the inspection may have some.
        bool IsRepair() => action == UpgradeAction.Install && !host.IsWorking && Client.Nodes().Any(n => n.Id == host.Node.Id && n.Status != "alive");
        _wait.Until(() => IsRepair() ? null : Client.MissingNode() ?? Client.MissingVoter()
            ?? (isComplete && action is UpgradeAction.Install or UpgradeAction.Drain ? MissingReplica() : null)
            ?? (action == UpgradeAction.Reboot && ActiveVmsOn(host).Except(_staying).FirstOrDefault() is { } vm
                ? $"VM '{vm}' is still on node {host.Name}"
                : null)
            ?? Client.RunningTask() ?? Client.RunningTransfer()
            ?? suspects.Select(h => hosts.ShellOf(h.Node).Ask(["jobs"])?["job"] is { } job ? $"{job} is running on node {h.Name}" : null)
                .FirstOrDefault(job => job is not null));
        if (Pinned is null && isComplete && action == UpgradeAction.Drain && MigrationCheck.IsPossible(Client.Nodes()))
        {
            _wait.Until(() =>
            {
                Pinned = PinnedFrom(step);
                return null;
            });
            RefusePinned($"the command has stopped before the reboot of node {host.Name}");
        }
    }

    /// <summary>If the user has drained all servers but one, no replica can be made.</summary>
    private string? MissingReplica() => all.Count(h => !h.StaysDrained && h.Node.Witness != true) > 1 ? Client.MissingReplica() : null;

    private ImmutableArray<PinnedVm> PinnedFrom(int step) =>
        new MigrationCheck(Client).PinnedOn(plan.Steps.Skip(step).Where(s => s.Action == UpgradeAction.Drain).Select(s => s.Host.Name));

    private void RefusePinned(string outcome)
    {
        if (!settings.RestartsVms && Pinned is { IsEmpty: false } pinned)
        {
            throw new CommandFailure(offerRestart(new Problem(
                ErrorCode.FailedPrecondition, $"not all running VMs can migrate, so {outcome}", [.. pinned.Select(vm => vm.Reason), RestartHint], null)));
        }

        foreach (PinnedVm vm in Pinned ?? [])
        {
            Client.RestartVm($"{vm.Name}@{vm.Node}", new StopVmRequest(), dryRun: true);
        }
    }

    private void Install(UpgradeHost host)
    {
        var installation = new Installation(
            hosts.ShellOf(host.Node),
            _wait,
            version => Client.Nodes().Any(n => n.Id == host.Node.Id && n.Status == "alive" && n.Version == version) ? null
                : $"the cluster does not list node {host.Name} with version {version}");
        _installing = (host, installation);
        if (host.IsWorking && host.Installed == host.Node.Version)
        {
            installation.KeepInstalled();
        }

        installation.Install(plan.Packages.First(p => p.Architecture == host.Architecture), host.Node.Version, withRecommended: host.Node.Witness != true);
    }

    private void Drain(UpgradeHost host)
    {
        hosts.Store(host.Node, host.Mark! with { NeedsRefill = !host.StaysDrained });
        _drained = host.StaysDrained ? null : host;
        try
        {
            DrainNode.Run(_session, host.Node.Id, new DrainRequest { Move = true });
        }
        catch (ProblemException failure) when (failure.ExitCode == ExitCode.Partial)
        {
            _staying = ActiveVmsOn(host);
            if (!_staying.IsEmpty && !settings.RestartsVms)
            {
                // In maintenance mode, the node would hold no replicas until somebody repeats the command.
                if (!host.StaysDrained)
                {
                    _staying = [];
                    Refill(host);
                }

                throw new CommandFailure(
                    offerRestart(new Problem(
                        ErrorCode.FailedPrecondition,
                        $"not all VMs could leave node {host.Name}, so it was not rebooted",
                        [.. failure.Problem.Details, RestartHint],
                        null)),
                    ExitCode.Partial);
            }

            Pinned = [.. (Pinned ?? []).Where(vm => vm.Node != host.Name), .. _staying.Select(vm => new PinnedVm(vm, host.Name, failure.Message))];
            Say(_staying.IsEmpty
                ? $"node {host.Name} keeps VMs that are off and cannot move"
                : $"the reboot of node {host.Name} restarts the VMs that cannot migrate: {string.Join(", ", _staying)}");
        }
    }

    private void Reboot(UpgradeHost host)
    {
        hosts.Reboot(host.Node);
        _wait.Until(() => hosts.TryInspect(host.Node, isQuiet: true) is not { } now || now.BootId == host.BootId
            ? $"node {host.Name} is not back from its reboot"
            : now.HasDaemon ? null : $"kcored does not run on node {host.Name}");
        if (host.Node.Id == servingNode)
        {
            Reconnect(host);
        }

        // After a fast reboot, the node is listed as alive before the others can reach it.
        _wait.Until(() => Client.Usage().Nodes.OrEmpty().Any(n => n.Node == host.Name) ? null : $"node {host.Name} does not answer");
    }

    /// <summary>Replaces the connection of KCORE_HOST, which the reboot of its host has ended.</summary>
    private void Reconnect(UpgradeHost host)
    {
        // Another user than root may be unable to open the socket of the daemon, so use the login that has worked before.
        string address = settings.SshUser == ClusterHosts.Root
            ? $"ssh://root@{host.Node.Address}"
            : _session.Surroundings.Variable(RemoteHost.Variable)!;

        // HTTPS connects again by itself.
        if (!HttpsEndpoint.IsAddress(address))
        {
            _tunnel = new RemoteHost(address, _session.Surroundings);
            _session = _session with { Client = new KcoreClient(new SocketEndpoint(_tunnel.Socket), _session.Surroundings.Interrupted) };
        }
    }

    private void Refill(UpgradeHost host)
    {
        DrainNode.Run(_session, host.Node.Id, new DrainRequest { Undo = true, Move = true });
        _drained = null;
        hosts.Store(host.Node, host.Mark! with { NeedsRefill = false });

        // Asks the node itself, because the list may still show the state from before the reboot.
        _wait.Until(() => Client.Vms().Where(v => v.Node == host.Name && _staying.Contains(v.Name)).Select(v => Client.DetailOf(v))
            .Where(v => v.DesiredState == "running" && v.Summary.State != "Running")
            .Select(v => $"VM '{v.Summary.Name}' does not run again: {v.Summary.Reason ?? v.Summary.State}")
            .FirstOrDefault());
        _staying = [];
    }

    /// <summary>Returns the names of the VMs that a reboot of the host would interrupt.</summary>
    private ImmutableArray<string> ActiveVmsOn(UpgradeHost host) =>
        [.. Client.Vms().Where(v => v.Node == host.Name && v.State is not ("Stopped" or "Failed")).Select(v => v.Name)];

    private void Say(string text)
    {
        _session.Out.WriteLine(Printable.Of(text));
        _session.Out.Flush();
    }
}
