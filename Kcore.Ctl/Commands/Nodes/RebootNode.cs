using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Clusters;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>The command <c>kctl node reboot</c>.</summary>
internal static class RebootNode
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string> node = new("NODE") { Description = "the node" };
        Option<bool> restart = new RollingOptions().RestartVms;
        var dryRun = new Option<bool>("--dry-run") { Description = "only check the cluster and the VMs" };
        var command = new CommandWithExamples(
            "reboot",
            "Reboot a host through maintenance mode. Its VMs migrate away, and return after the boot. "
                + "The command ends when the host shuts down.",
            "kctl node reboot node-b --dry-run",
            "kctl node reboot node-b") { node, restart, dryRun };
        return command.Does(open, (parsed, session) =>
        {
            // For the daemon, an empty name means its own host.
            string name = parsed.GetRequiredValue(node).Trim() is { Length: > 0 } given
                ? given
                : throw CommandFailure.Invalid("the name of the node is empty", Remedy.ListNodes);
            Reply<ChangeReceipt> reply =
                session.Client.RebootNode(new RebootRequest { RestartVms = parsed.GetValue(restart) }, name, parsed.GetValue(dryRun));
            if (session.IsText)
            {
                // The warnings name these VMs.
                Receipts.Write(session.Out, reply.Value with { Vms = null });
            }
            else
            {
                session.PrintReceipt(reply);
            }

            session.Out.Flush();
            if (reply.Value.Task is { } task)
            {
                Follow(session, task);
            }
        });
    }

    private static void Follow(Session session, string task)
    {
        string? last = null;
        try
        {
            session.Client.FollowTask(task, line =>
            {
                if (line.Value.State is { } state && state != last && LongRequest.ShowsProgress(session))
                {
                    session.Surroundings.Error.WriteLine(Printable.Of(state));
                }

                last = line.Value.State ?? last;
            });
        }
        catch (ProblemException) when (last == RebootRequest.Accepted)
        {
            // The shutdown has ended the connection.
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.Unavailable)
        {
            // A host without migrations can be down before its task is read.
            throw new ProblemException(new Problem(
                ErrorCode.Unavailable, "the result of the reboot is not known; the host may be shutting down already",
                [failure.Problem.Message], Remedy.ListNodes));
        }
        catch (OperationCanceledException)
        {
            throw ProblemException.Interrupted("the reboot goes on unless it is cancelled", Remedy.Run($"kctl cancel task {task}"));
        }
    }
}
