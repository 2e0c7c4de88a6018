using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands;

/// <summary><c>kctl cluster upgrade</c>: inspects all hosts, checks the plan, and then performs or prints it.</summary>
internal static class UpgradeCluster
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var package = new Option<string[]>("--package") { Description = "the .deb file to install; once for each architecture", HelpName = "FILE" };
        var reboot = new Option<bool>("--reboot") { Description = "afterwards, move the VMs off each host, reboot it, and move them back" };
        var dryRun = new Option<bool>("--dry-run") { Description = "only check the hosts and print the steps" };
        var timeout = new Option<string?>("--timeout") { Description = "timeout of each wait for a host or a replica (default 30m)", HelpName = "DURATION" };
        var command = new CommandWithExamples(
            "upgrade",
            "Install a package on all hosts, one after the other, by ssh as root. It stops at the first problem, and continues if you repeat it.",
            "kctl cluster upgrade --package out/kcore.deb",
            "kctl cluster upgrade --package out/kcore.deb --reboot --dry-run") { package, reboot, dryRun, timeout };
        return command.Does(open, (parsed, session) =>
        {
            Surroundings around = session.Surroundings;
            TimeSpan patience = Durations.Parse(parsed.GetValue(timeout) ?? "30m");
            string[] files = parsed.GetValue(package) is [_, ..] given ? given : throw CommandFailure.Invalid("--package is required", parsed.Example());
            string servingNode = session.Client.GetStatus().Value.NodeId;
            ImmutableArray<DebianPackage> packages = [.. files.Select(file => DebianPackage.Read(UserFiles.Expand(session, file), around))];
            var shell = new HostShell(around, string.IsNullOrEmpty(around.Variable(RemoteHost.Variable)) ? servingNode : null);
            ImmutableArray<UpgradeHost> hosts = [.. session.Client.Nodes().Select(node => Inspect(shell, node))];
            UpgradePlan plan = UpgradePlan.Of(hosts, packages, servingNode, parsed.GetValue(reboot));
            CheckMoves(session.Client, hosts, plan);
            if (!parsed.GetValue(dryRun))
            {
                using var run = new UpgradeRun(ForProgress(session), shell, plan, servingNode, patience);
                Perform(run);
            }

            Print(session, plan, parsed.GetValue(dryRun));
        });
    }

    private static UpgradeHost Inspect(HostShell shell, NodeSummary node)
    {
        if (node.Status != "alive")
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"node {node.Name} is {node.Status}, and an upgrade needs all nodes",
                [$"if it will not return: kctl node remove {node.Name}"],
                $"kctl wait node {node.Name} --timeout 10m"));
        }

        return shell.Inspect(node) ?? throw new CommandFailure(shell.IsLocal(node)
            ? new Problem(ErrorCode.PermissionDenied, $"this command must run as root on node {node.Name}, or with KCORE_HOST", [], null)
            : new Problem(ErrorCode.FailedPrecondition, $"ssh does not reach node {node.Name} as root", [], $"ssh root@{node.Address} kctl status"));
    }

    private static void CheckMoves(KcoreClient client, ImmutableArray<UpgradeHost> hosts, UpgradePlan plan)
    {
        UpgradeHost[] drained = [.. plan.Steps.Where(s => s.Action == UpgradeAction.Drain).Select(s => s.Host)];
        if (drained.Length == 0)
        {
            return;
        }

        ImmutableArray<NodeUsage> usage = client.Usage().Nodes.OrEmpty();
        NodeOffer OfferOf(UpgradeHost host) => new(
            host,
            usage.Where(u => u.Node == host.Name).Sum(NodeCapacity.FreeOf),
            [.. client.GetNode(host.Node.Id).Value.Networks.OrEmpty().Select(n => n.Network)])
        {
            Capacity = usage.Where(u => u.Node == host.Name).Sum(NodeCapacity.Of),
        };
        var forecast = new DrainForecast(
            [.. hosts.Select(OfferOf)], [.. client.Vms().Where(DrainForecast.IsActive).Select(client.DetailOf)], client.NatNetworks());
        if (drained.SelectMany(forecast.ObstaclesOn).ToArray() is [_, ..] obstacles)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                "not all running VMs can move, so nothing was changed",
                [.. obstacles, "stop these VMs, or upgrade without --reboot"],
                "kctl get vms -o wide"));
        }
    }

    /// <summary>Returns a session that prints text, but not into a document that a script reads.</summary>
    private static Session ForProgress(Session session)
    {
        TextWriter aside = LongRequest.ShowsProgress(session) ? session.Surroundings.Error : TextWriter.Null;
        return session.IsText ? session
            : session with { Format = OutputFormat.Table, Surroundings = session.Surroundings with { Out = aside, Error = aside } };
    }

    private static void Perform(UpgradeRun run)
    {
        const string Repeat = "the upgrade continues from here if you repeat the command";
        try
        {
            run.Perform();
        }
        catch (ProblemException failure)
        {
            throw new CommandFailure(failure.Problem with { Details = [.. failure.Problem.Details, Repeat] }, failure.ExitCode);
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailure(new Problem(ErrorCode.Unavailable, "interrupted", [Repeat], "kctl get nodes -o wide"), ExitCode.Interrupted);
        }
    }

    private static void Print(Session session, UpgradePlan plan, bool isDryRun)
    {
        if (session.Format is OutputFormat.Json or OutputFormat.Yaml)
        {
            JsonNode[] steps = [.. plan.Steps.Select(s => new JsonObject { ["action"] = s.Action.ToString().ToLowerInvariant(), ["node"] = s.Host.Name })];
            session.PrintDocument(new JsonObject { ["version"] = plan.Version, ["dryRun"] = isDryRun, ["steps"] = new JsonArray(steps) });
            return;
        }

        IEnumerable<string> lines = !session.IsText ? plan.Steps.Select(s => s.Host.Name).Distinct(StringComparer.Ordinal)
            : isDryRun && !plan.Steps.IsEmpty ? plan.Steps.Select(s => $"would {plan.TextOf(s)}")
            : [$"all nodes run version {plan.Version}"];
        foreach (string line in lines)
        {
            session.Out.WriteLine(Printable.Of(line));
        }
    }
}
