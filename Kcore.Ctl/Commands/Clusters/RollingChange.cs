using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Output;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>The frame of an upgrade or a rolling reboot: locks the cluster, inspects all hosts, and performs or prints a plan.</summary>
internal sealed class RollingChange : IDisposable
{
    private const string Repeat = "the command continues from here if you repeat it";

    private readonly Session _session;
    private readonly RollingSettings _settings;
    private readonly ImmutableArray<NodeSummary> _nodes;
    private readonly UpgradeLock _lock;

    public RollingChange(Session session, RollingSettings settings)
    {
        (_session, _settings) = (session, settings);
        ServingNode = session.Client.GetStatus().Value.NodeId;
        var sudo = new SudoLogins(session.Surroundings, prompt => PasswordOption.Ask(session.Surroundings, prompt));
        Hosts = new ClusterHosts(session.Surroundings, IsOnNode(session.Surroundings) ? ServingNode : null, settings.SshUser, sudo);
        _nodes = session.Client.Nodes();
        _lock = new UpgradeLock(session.Surroundings, Hosts, _nodes);
    }

    /// <summary>The id of the node that answers kctl.</summary>
    public string ServingNode { get; }

    public ClusterHosts Hosts { get; }

    /// <summary>Returns whether kctl uses the daemon of its own host.</summary>
    public static bool IsOnNode(Surroundings around) => string.IsNullOrEmpty(around.Variable(RemoteHost.Variable));

    /// <exception cref="ProblemException">A host cannot be reached or is too old, or another kctl changes the cluster.</exception>
    public ImmutableArray<UpgradeHost> Inspect()
    {
        if (!_settings.IsDryRun)
        {
            _lock.Take();
        }

        UpgradeHost[] hosts = [.. _nodes.Select(Hosts.Inspect)];
        var wait = new UpgradeWait(_session.Surroundings, _settings.Timeout);
        foreach (int index in Enumerable.Range(0, hosts.Length).Where(index => hosts[index].IsRefilling))
        {
            wait.Until(() => (hosts[index] = Hosts.Inspect(_nodes[index])).IsRefilling ? $"node {_nodes[index].Name} is leaving maintenance mode" : null);
        }

        // With the earlier list, a maintenance mode that has just ended would look like one that the user has begun.
        ImmutableArray<NodeSummary> now = _session.Client.Nodes();
        return Supported([.. hosts.Select(host => host with { Node = now.FirstOrDefault(n => n.Id == host.Node.Id) ?? host.Node })]);
    }

    /// <param name="hosts">The result of <see cref="Inspect"/>.</param>
    /// <param name="offerRestart">Adds the command that also restarts VMs to a problem.</param>
    public ExitCode Perform(UpgradePlan plan, ImmutableArray<UpgradeHost> hosts, Func<Problem, Problem> offerRestart)
    {
        using var run = new UpgradeRun(ForProgress(), Hosts, hosts, plan, ServingNode, _settings, offerRestart);
        run.CheckMigrationsEarly();
        if (_settings.IsDryRun)
        {
            Print(plan, run);
            return ExitCode.Done;
        }

        UpgradeHost? own = PerformSteps(run);
        if (own is null)
        {
            Print(plan, run);
            return ExitCode.Done;
        }

        // The shutdown may end kctl at once, so print the result before.
        bool finishes = own.StaysDrained || Hosts.ShellOf(own.Node).Run(["refill", "enable"]) == 0;
        Print(plan, run);
        _session.Out.Flush();
        _session.Surroundings.Error.WriteLine(
            !finishes ? "this host reboots now: repeat the command when it is back"
            : own.StaysDrained ? "this host reboots now"
            : "this host reboots now. It then leaves maintenance mode by itself, and gets its VMs back");
        Hosts.Reboot(own.Node);
        return finishes ? ExitCode.Done : ExitCode.Partial;
    }

    public void Dispose() => _lock.Dispose();

    /// <summary>A stopped daemon of any version can be replaced. A node without a version has not announced its level yet.</summary>
    private static ImmutableArray<UpgradeHost> Supported(ImmutableArray<UpgradeHost> hosts) =>
        hosts.FirstOrDefault(h => h is { HasDaemon: true, Node: { Version.Length: > 0, FeatureLevel: < (int)KcoreRelease.Version040 } })
            is not { } old
            ? hosts
            : throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"node {old.Name} runs version {old.Node.Version}, and this kctl needs 0.4.0 or later on all nodes",
                [
                    "upgrade the cluster to 0.4.0 first, with the kctl of one of its hosts",
                    "or stop kcored on all hosts, and then install the package on each",
                    "nothing was changed",
                ],
                Remedy.ListVersions));

    private UpgradeHost? PerformSteps(UpgradeRun run)
    {
        try
        {
            return run.Perform(_lock);
        }
        catch (ProblemException failure)
        {
            throw new CommandFailure(failure.Problem with { Details = [.. failure.Problem.Details, .. run.LeftBehind, Repeat] }, failure.ExitCode);
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailure(
                new Problem(ErrorCode.Unavailable, "interrupted", [.. run.LeftBehind, Repeat], Remedy.ListVersions), ExitCode.Interrupted);
        }
    }

    /// <summary>Returns a session that prints text, but not into a document that a script reads.</summary>
    private Session ForProgress()
    {
        TextWriter aside = LongRequest.ShowsProgress(_session) ? _session.Surroundings.Error : TextWriter.Null;
        return _session.IsText ? _session
            : _session with { Format = OutputFormat.Table, Surroundings = _session.Surroundings with { Out = aside, Error = aside } };
    }

    private void Print(UpgradePlan plan, UpgradeRun run)
    {
        if (_session.Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            JsonNode[] steps = [.. plan.Steps.Select(s => new JsonObject { ["action"] = s.Action.ToString().ToLowerInvariant(), ["node"] = s.Host.Name })];
            _session.PrintDocument(new JsonObject
            {
                ["version"] = plan.Version,
                ["dryRun"] = _settings.IsDryRun,
                ["steps"] = new JsonArray(steps),
                ["rebootedBefore"] = new JsonArray([.. plan.Rebooted.Select(name => JsonValue.Create(name))]),
                ["restartedVms"] = run.Pinned is { } pinned ? new JsonArray([.. pinned.Select(vm => JsonValue.Create(vm.Name))]) : null,
            });
            return;
        }

        foreach (string line in _session.IsText ? LinesOf(plan, run) : plan.Steps.Select(s => s.Host.Name).Distinct(StringComparer.Ordinal))
        {
            _session.Out.WriteLine(Printable.Of(line));
        }
    }

    private IEnumerable<string> LinesOf(UpgradePlan plan, UpgradeRun run)
    {
        string upgraded = $"all nodes run version {plan.Version}";
        IEnumerable<string> result = plan.Steps.IsEmpty ? [$"{upgraded} already"]
            : !_settings.IsDryRun ? [plan.Packages.IsEmpty ? $"all {(IsOnNode(_session.Surroundings) ? "other " : "")}hosts are rebooted" : upgraded]
            : [
                .. plan.Steps.Select(s => $"would {plan.TextOf(s)}"),
                .. run.Pinned?.Select(vm => $"would restart VM '{vm.Name}' with node {vm.Node}")
                    ?? ["would check before the first reboot whether all VMs can migrate, because the cluster cannot tell yet"],
            ];
        return plan.Rebooted.IsEmpty ? result : result.Concat(
            [
                $"skipped the reboot of {string.Join(", ", plan.Rebooted)}, which an earlier run has done",
                "To reboot all hosts once more, run this afterwards: kctl cluster reboot",
            ]);
    }
}
