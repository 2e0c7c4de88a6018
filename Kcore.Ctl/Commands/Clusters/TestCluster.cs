using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.ClusterTests;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>The command <c>kctl cluster test</c>.</summary>
internal sealed class TestCluster
{
    /// <summary>Each pair of nodes is checked, one after the other.</summary>
    private const int ServersMax = 20;

    private readonly Option<string?> _image = new("--image")
    {
        Description = $"a cloud image: a name of kctl get images, or a file on this host (default {ClusterTest.DefaultImage})",
        HelpName = "IMAGE",
    };
    private readonly Option<string[]> _nodes = new("--node")
    {
        Description = $"test only this server; repeat it for more (default: all, at most {ServersMax})",
        HelpName = "NODE",
    };
    private readonly Option<bool> _emulation = new("--allow-emulation") { Description = "let nodes without KVM pass" };
    private readonly Option<string?> _clean = new("--clean")
    {
        Description = "only delete what an earlier test has left, which has this network",
        HelpName = "NETWORK",
    };

    public static Command Build(Func<ParseResult, Session> open)
    {
        var flags = new TestCluster();
        var command = new CommandWithExamples(
            "test",
            "Prove that the cluster works on its hardware, with a temporary network and a small VM on each server. "
                + "It tries KVM, the network, a live migration, a replica and a backup. Exit code 9: a check has failed.",
            "kctl cluster test",
            "kctl cluster test --node node-a --node node-b --image debian-12")
        {
            flags._image, flags._nodes, flags._emulation, flags._clean,
        };
        return command.Does(open, (parsed, session) => parsed.GetValue(flags._clean) is { } test
            ? Clean(session, test)
            : flags.Run(parsed, session));
    }

    private static ExitCode Clean(Session session, string test)
    {
        if (!TestObjects.IsName(test))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.NotFound, $"no test has the network '{test}'", ["the network of a test has a name such as kctest-0a1b2c"],
                Remedy.ListNetworks));
        }

        new TestObjects(test).Remove(session.Client, session.Surroundings.Time);
        session.Surroundings.Error.WriteLine($"nothing of the test {test} is left");
        return ExitCode.Done;
    }

    private static string CleanUp(Session session, TestObjects objects)
    {
        try
        {
            objects.Remove(session.Client.ForCleanUp(), session.Surroundings.Time);
            return "deleted the VMs, their disks, the backup and the network";
        }
        catch (ProblemException failure)
        {
            throw failure.With(failure.Problem with { Remedy = objects.CleanUp });
        }
    }

    /// <summary>Returns the nodes that can take a VM, and records why the others cannot.</summary>
    private static ImmutableArray<NodeSummary> Usable(IEnumerable<NodeSummary> servers, TestResults results)
    {
        List<NodeSummary> usable = [];
        foreach (NodeSummary node in servers)
        {
            if (node.Status != "alive")
            {
                CommandFailure failure = TestResults.Failure($"the node is {node.Status}", Remedy.ShowNode(node.Name));
                results.Check("node", node.Name, () => throw failure);
            }
            else if (node.Drained || node.VxlanDisabled)
            {
                results.Skip("node", node.Name, node.Drained ? "it is in maintenance mode" : "its VXLAN is disabled");
            }
            else
            {
                usable.Add(node);
            }
        }

        return [.. usable];
    }

    private static NodeSummary[] Chosen(ImmutableArray<NodeSummary> nodes, string[] names)
    {
        NodeSummary[] servers = [.. nodes.Where(node => node.Witness != true)];
        string? unknown = names.Except(servers.Select(node => node.Name), StringComparer.OrdinalIgnoreCase).FirstOrDefault();
        if (unknown is not null)
        {
            throw new CommandFailure(
                new Problem(ErrorCode.NotFound, $"no server has the name '{unknown}'", [], Remedy.ListNodes));
        }

        NodeSummary[] chosen = [.. servers.Where(node => names is [] || names.Contains(node.Name, StringComparer.OrdinalIgnoreCase))];
        if (chosen.Length > ServersMax)
        {
            throw ProblemException.Invalid(
                $"a test covers at most {ServersMax} servers, not {chosen.Length}",
                Remedy.Run($"kctl cluster test --node {chosen[0].Name} --node {chosen[1].Name} --node {chosen[2].Name}"));
        }

        return chosen;
    }

    private ExitCode Run(ParseResult parsed, Session session)
    {
        if (session.Format == OutputFormat.Name)
        {
            throw CommandFailure.Instead("this answer has no names: -o name does not apply", "name", "json");
        }

        ImmutableArray<NodeSummary> nodes = [.. session.Client.ListNodes().Value.Where(node => node.Status != "left")];
        NodeSummary[] chosen = Chosen(nodes, parsed.GetValue(_nodes) ?? []);
        var report = new TestReport(nodes, RunChecks(parsed, session, chosen, nodes));
        if (session.IsText)
        {
            report.Write(session.Out);
        }
        else
        {
            session.PrintDocument(report.ToJson());
        }

        return report.HasPassed ? ExitCode.Done : ExitCode.Degraded;
    }

    private IReadOnlyList<TestResult> RunChecks(
        ParseResult parsed, Session session, NodeSummary[] chosen, ImmutableArray<NodeSummary> nodes)
    {
        // Standard output has only the report, as it has with JSON, and not the notes of the backup.
        using var progress = new ConsoleReport(session.Surroundings, OutputFormat.Json, LongRequest.ShowsProgress(session));
        TransferContext context = LocalJob.ContextOf(session, progress);
        var objects = TestObjects.New();
        var results = new TestResults(objects, context.Report);
        ImmutableArray<NodeSummary> servers = Usable(chosen, results);
        if (servers.IsEmpty)
        {
            throw TestResults.Failure("no server can take a VM now", Remedy.ListNodes);
        }

        // A witness passes no images on.
        string serving = session.Client.GetVersion().Value.Node;
        bool isOnWitness = nodes.Any(node => node.Name == serving && node.Witness == true);
        string image = GivenText.Of(parsed.GetValue(_image)) ?? ClusterTest.DefaultImage;
        var test = new ClusterTest(context, objects, results, servers)
        {
            Image = File.Exists(image) ? Path.GetFullPath(image) : image,
            ImageNode = isOnWitness ? servers[0].Name : null,
            AllowsEmulation = parsed.GetValue(_emulation),
            HasQuorumForHa = nodes.Length >= 3,
        };

        // The same words reach the same daemon.
        ImmutableArray<string> words = [.. parsed.Tokens.Select(token => token.Value)];
        using var guard = new CleanUpGuard([Environment.ProcessPath ?? "kctl", .. words, _clean.Name, objects.Name]);
        try
        {
            test.Run();
        }
        catch (Exception e) when (e is OperationCanceledException or ProblemException)
        {
            context.Report.Activity("interrupted; cleaning up");
            CleanUp(session, objects);
            guard.Dismiss();
            throw ProblemException.Interrupted("the test has left nothing", Remedy.Run(CommandText.Of(words)));
        }

        results.Check("cleanup", "", () => CleanUp(session, objects));
        guard.Dismiss();
        return results.All;
    }
}
