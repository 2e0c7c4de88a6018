using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>Commands that show the state of a node.</summary>
internal static class NodeViews
{
    /// <summary>A node that hangs must not delay its description for long, because the user may be looking for the cause.</summary>
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(4);

    /// <param name="node">A name or an ID.</param>
    public static void Describe(Session session, string node) => session.Print(
        session.Client.GetNode(node),
        (output, detail) => NodeText.WriteDetail(output, detail, output is TerminalWriter ? LoadOf(session, detail.Summary) : null),
        detail => detail.Summary.Name);

    public static Command BuildStatus(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples("status", "Show the state of the cluster. Exit code 9: there is a problem.", "kctl status");
        return command.Does(open, (_, session) =>
        {
            Reply<StatusReport> body = session.Client.GetStatus();
            StatusReport status = body.Value;
            bool isWide = session.Format == OutputFormat.Wide;
            session.Print(body, (output, report) => StatusText.Write(output, report, session.Times.Now, isWide), name: null);
            return status.Degraded.OrEmpty().IsEmpty ? ExitCode.Done : ExitCode.Degraded;
        });
    }

    public static Command BuildPlan(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "plan",
            "Show the network settings of this host that kcored would change now. Exit code 10: there are changes.",
            "kctl plan");
        return command.Does(open, (_, session) =>
        {
            Reply<PlanReport> body = session.Client.GetPlan();
            PlanReport plan = body.Value;
            session.Print(
                body,
                (output, report) => output.WriteLine(Printable.Lines(report.Text).TrimEnd()),
                name: null);
            return plan.Steps.OrEmpty().IsEmpty && plan.Refusals.OrEmpty().IsEmpty ? ExitCode.Done : ExitCode.Differences;
        });
    }

    public static Command BuildVersion(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples("version", "Show the versions of kctl and kcored.", "kctl version");
        return command.Does(open, (_, session) =>
        {
            if (session.IsText)
            {
                // Print the version of kctl first, so that it is shown even if kcored does not run.
                session.Out.WriteLine($"kctl {ProgramVersion.Current}");
                session.Out.Flush();
            }

            session.Print(session.Client.GetVersion(), Write, name: null);
        });

        static void Write(TextWriter output, VersionInfo daemon)
        {
            output.WriteLine(Printable.Of($"kcored {daemon.Version} on node {daemon.Node}"));
            string other = daemon.Runtime == ProgramVersion.Runtime ? "" : $" (daemon: {daemon.Runtime ?? "not known"})";
            output.WriteLine(Printable.Of($"runtime {ProgramVersion.Runtime}{other}"));
        }
    }

    private static NodeLoad LoadOf(Session session, NodeSummary node)
    {
        KcoreClient client = session.Client.Within(LoadTimeout);
        VmSummary[]? vms = TryRead(() => client.Vms().Where(vm => vm.Node == node.Name).ToArray());
        if (node.Status != "alive")
        {
            return new NodeLoad(vms, Usage: null, Storages: null);
        }

        NodeUsage? usage = TryRead(() => client.Usage().Nodes.OrEmpty().FirstOrDefault(n => n.Node == node.Name));
        StorageInfo[]? storages = TryRead(() => client.ListStorages().Value.Storages.OrEmpty().Where(s => s.Node == node.Name).ToArray());

        // The report has no storage of a node that did not answer.
        return new NodeLoad(vms, usage, storages is [] ? null : storages);
    }

    /// <summary>Returns null if the request fails. The rest of the description is still useful.</summary>
    private static T? TryRead<T>(Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (ProblemException)
        {
            return null;
        }
    }
}
