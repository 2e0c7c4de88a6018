using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands;

/// <summary>Performs the steps of an upgrade, and waits for the cluster between them.</summary>
/// <param name="servingNode">The id of the node that answers <paramref name="session"/>.</param>
/// <param name="patience">The limit of each wait.</param>
internal sealed class UpgradeRun(Session session, HostShell shell, UpgradePlan plan, string servingNode, TimeSpan patience) : IDisposable
{
    /// <summary>While a node is below this feature level, the newer nodes make no copies (docs/guide/upgrade.md).</summary>
    private const int LabelledCopiesLevel = 13;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private Session _session = session;
    private RemoteHost? _tunnel;

    private KcoreClient Client => _session.Client;

    /// <exception cref="ProblemException">A step or a wait has failed, or the host of kctl reboots.</exception>
    public void Perform()
    {
        foreach ((int index, UpgradeStep step) in plan.Steps.Index())
        {
            // A node that an earlier run has left drained may be the only place for a copy.
            bool needsCopies = step.Action is UpgradeAction.Install or UpgradeAction.Drain
                && !plan.Steps.Skip(index).Any(s => s is { Action: UpgradeAction.Refill, Host.NeedsRefill: true });
            Await(() => ClusterObstacle() ?? (needsCopies ? MissingCopy() : null));
            Say($"step {index + 1} of {plan.Steps.Length}: {plan.TextOf(step)}");
            Action<UpgradeHost> perform = step.Action switch
            {
                UpgradeAction.Install => Install,
                UpgradeAction.Drain => Drain,
                UpgradeAction.Reboot => Reboot,
                _ => Refill,
            };
            perform(step.Host);
        }

        Await(() => ClusterObstacle() ?? MissingCopy());
    }

    public void Dispose() => _tunnel?.Dispose();

    private void Install(UpgradeHost host)
    {
        shell.Install(host.Node, plan.PackageOf(host));
        Await(() => Client.Nodes().Any(n => n.Id == host.Node.Id && n.Version == plan.Version) ? null : $"node {host.Name} does not run {plan.Version}");
    }

    private void Drain(UpgradeHost host)
    {
        shell.Store(host.Node, new RebootMark(plan.Version, host.BootId, NeedsRefill: !host.StaysDrained));
        try
        {
            DrainNode.Run(_session, host.Node.Id, new DrainRequest { Move = true });
        }
        catch (ProblemException failure) when (failure.ExitCode == ExitCode.Partial && ActiveVmOn(host) is null)
        {
            Say($"node {host.Name} keeps VMs that are off and cannot move");
        }
    }

    private void Reboot(UpgradeHost host)
    {
        Await(() => ActiveVmOn(host) is { } vm ? $"VM '{vm.Name}' is still on node {host.Name}" : null);
        if (shell.IsLocal(host.Node))
        {
            // The shutdown may end kctl before it prints the error.
            Say("this host reboots now: repeat the command when it is back");
            shell.Reboot(host.Node);
            throw new CommandFailure(new Problem(ErrorCode.Unavailable, $"kctl runs on node {host.Name}, which reboots", [], null), ExitCode.Partial);
        }

        shell.Reboot(host.Node);
        Await(() => shell.Inspect(host.Node, isQuiet: true) is { } now && now.BootId != host.BootId ? null : $"node {host.Name} is not back from its reboot");
        if (host.Node.Id == servingNode)
        {
            // The reboot has ended the connection of KCORE_HOST.
            _tunnel = new RemoteHost($"ssh://root@{host.Node.Address}", _session.Surroundings);
            _session = _session with { Client = new KcoreClient(new SocketEndpoint(_tunnel.Socket), _session.Surroundings.Interrupted) };
        }

        // After a fast reboot, the node is listed as alive before the others can reach it.
        Await(() => Client.Usage().Nodes.OrEmpty().Any(n => n.Node == host.Name) ? null : $"node {host.Name} does not answer");
    }

    private void Refill(UpgradeHost host)
    {
        DrainNode.Run(_session, host.Node.Id, new DrainRequest { Undo = true, Move = true });
        shell.Store(host.Node, new RebootMark(plan.Version, host.NeedsReboot(plan.Version) ? host.BootId : host.Mark!.BootId, NeedsRefill: false));
    }

    private VmSummary? ActiveVmOn(UpgradeHost host) => Client.Vms().FirstOrDefault(v => v.Node == host.Name && DrainForecast.IsActive(v));

    private string? ClusterObstacle() => UpgradePlan.ObstacleOf(Client.Nodes(), Client.GetCluster().Value);

    private string? MissingCopy() => Client.Nodes().Any(n => n.FeatureLevel < LabelledCopiesLevel) ? null : Client.Vms()
        .Where(v => v.Protected is not null)
        .Select(Client.DetailOf)
        .Where(v => v.Copy is { IsComplete: false })
        .Select(v => $"VM '{v.Summary.Name}' is not protected: {v.Copy!.Reason ?? "its replica is being made"}")
        .FirstOrDefault();

    /// <param name="look">Returns what is missing, or null.</param>
    private void Await(Func<string?> look)
    {
        Surroundings around = _session.Surroundings;
        long start = around.Time.GetTimestamp();
        string? shown = null;
        while (ObstacleOf(look) is { } obstacle)
        {
            around.Interrupted.ThrowIfCancellationRequested();
            if (around.Time.GetElapsedTime(start) >= patience)
            {
                throw new CommandFailure(
                    new Problem(ErrorCode.Unavailable, $"after {patience.TotalSeconds:0} s, {obstacle}", ["--timeout sets this limit"], "kctl status"),
                    ExitCode.TimedOut);
            }

            if (obstacle != shown)
            {
                around.Error.WriteLine(Printable.Of($"waiting: {obstacle}"));
                shown = obstacle;
            }

            around.Pause(Interval);
        }
    }

    private static string? ObstacleOf(Func<string?> look)
    {
        try
        {
            return look();
        }
        catch (ProblemException failure) when (failure.ExitCode != ExitCode.PermissionDenied)
        {
            // A daemon restarts, or a VM has just moved.
            return failure.Message;
        }
    }

    private void Say(string text)
    {
        _session.Out.WriteLine(Printable.Of(text));
        _session.Out.Flush();
    }
}
