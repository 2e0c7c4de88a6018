using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Commands;

/// <summary>Commands that show the state of the serving node.</summary>
internal static class NodeViews
{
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
}
