using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>The command <c>kctl node drain</c>. With <c>--move</c>, it follows the task that moves the VMs of the node.</summary>
internal static class DrainNode
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> node = new("NODE") { Arity = ArgumentArity.ZeroOrOne, Description = "the node (default: this one)" };
        var undo = new Option<bool>("--undo") { Description = "end the maintenance" };
        var move = new Option<bool>("--move") { Description = "move its VMs to other nodes; with --undo: bring back those that a drain has moved" };
        var limits = new MoveLimitFlags();
        var command = new CommandWithExamples(
            "drain",
            "Put a node into maintenance mode: it accepts no new guests, and stops being a voter (a node that keeps the Raft log) "
                + "if another node can take its place. Its guests keep running, or move to other nodes with --move.",
            "kctl node drain",
            "kctl node drain node-b --move",
            "kctl node drain node-b --undo --move") { node, undo, move, limits.Bandwidth, limits.Timeout };
        return command.Does(open, (parsed, session) =>
        {
            MoveVmRequest limited = limits.Read(parsed);
            if (!parsed.GetValue(move) && limited != new MoveVmRequest())
            {
                throw new CommandFailure(
                    new Problem(ErrorCode.InvalidArgument, "--bandwidth and --timeout limit the moves of VMs, so they need --move", [], null));
            }

            var request = new DrainRequest
            {
                Undo = parsed.GetValue(undo),
                Move = parsed.GetValue(move) ? true : null,
                BytesPerSecond = limited.BytesPerSecond,
                TimeoutSeconds = limited.TimeoutSeconds,
            };
            Run(session, parsed.GetValue(node), request);
        });
    }

    /// <param name="node">Name or id. Null means the serving node.</param>
    public static void Run(Session session, string? node, DrainRequest request)
    {
        Reply<ChangeReceipt> body = session.Client.DrainNode(request, node);
        ChangeReceipt receipt = body.Value;
        if (receipt.Task is { } task)
        {
            Follow(session, body, receipt, task);
            return;
        }

        session.PrintReceipt(body);
        if (session.IsText && receipt.Vms is { IsDefaultOrEmpty: false })
        {
            session.Out.Flush();
            session.Surroundings.Error.WriteLine(Printable.Of($"This command moves them: kctl node drain {receipt.Name} --move"));
        }
    }

    /// <exception cref="ProblemException">Some VMs did not move, or the user has interrupted the command.</exception>
    private static void Follow(Session session, Reply<ChangeReceipt> drained, ChangeReceipt receipt, string task)
    {
        Say(session, Receipts.TextFor(session.Out, receipt));
        List<JsonNode?> moved = [];
        Problem? left = null;
        try
        {
            using var progress = new ProgressText(session.Surroundings);
            session.Client.FollowTask(task, line =>
            {
                VmProgress step = line.Value;
                if (step.Vm is not null)
                {
                    Reply<VmReceipt> one = line.Member("vm", Replies.Json.VmReceipt);
                    moved.Add(JsonNode.Parse(one.Json));
                    progress.Clear();
                    Say(session, VmText.TextFor(session.Out, VmReceipts.Read(one)));
                    if (session.IsText)
                    {
                        VmReceipts.Warn(session, VmReceipts.Read(one));
                    }
                }
                else if (step.State is { } state && LongRequest.ShowsProgress(session))
                {
                    progress.Clear();
                    session.Surroundings.Error.WriteLine(Printable.Of(state));
                }
                else if (step.Progress is { } transfer && LongRequest.ShowsProgress(session))
                {
                    progress.Show(transfer);
                }
            });
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Request)
        {
            left = failure.Problem;
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailure(
                new Problem(
                    ErrorCode.Unavailable, "interrupted; the moves go on", [$"kctl cancel task {task} ends them"], Remedy.ListTasks),
                ExitCode.Interrupted);
        }

        if (session.Format == OutputFormat.Name)
        {
            session.Out.WriteLine(Printable.Of(receipt.Name));
        }
        else if (!session.IsText)
        {
            JsonObject document = JsonNode.Parse(drained.Json)!.AsObject();
            document.Remove("vms");
            document["moved"] = new JsonArray([.. moved]);
            session.PrintDocument(document);
        }

        if (left is not null)
        {
            session.Out.Flush();
            throw left.Code == ErrorCode.FailedPrecondition ? new CommandFailure(left, ExitCode.Partial) : new CommandFailure(left);
        }
    }

    private static void Say(Session session, string text)
    {
        if (session.IsText)
        {
            session.Out.WriteLine(Printable.Of(text));
            session.Out.Flush();
        }
    }
}
