using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>The command <c>kctl node drain</c>. With <c>--move</c>, it also moves the VMs of the node, one after the other.</summary>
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
            "Prepare a node for maintenance: it accepts no new guests, and stops being a voter (a node that keeps the log of the cluster) "
                + "if another node can take its place. Its guests keep running, or move to other nodes with --move.",
            "kctl node drain",
            "kctl node drain node-b --move",
            "kctl node drain node-b --undo --move") { node, undo, move, limits.Bandwidth, limits.Timeout };
        return command.Does(open, (parsed, session) =>
        {
            bool isUndone = parsed.GetValue(undo);
            MoveVmRequest limited = limits.Read(parsed);
            if (!parsed.GetValue(move) && limited != new MoveVmRequest())
            {
                throw new CommandFailure(
                    new Problem(ErrorCode.InvalidArgument, "--bandwidth and --timeout limit the moves of VMs, so they need --move", [], null));
            }

            byte[] body = session.Client.Post(Paths.With(Routes.Drain, "targetNode", parsed.GetValue(node)), new DrainRequest { Undo = isUndone }, Replies.Json.DrainRequest);
            ChangeReceipt receipt = Replies.Read(body, Replies.Json.ChangeReceipt);
            if (parsed.GetValue(move))
            {
                MoveVms(session, body, receipt.Name, isUndone, limited);
                return ExitCode.Done;
            }

            session.PrintReceipt(body);
            if (session.IsText && receipt.Vms is { IsDefaultOrEmpty: false })
            {
                session.Out.Flush();
                session.Surroundings.Error.WriteLine(Printable.Of($"This command moves them: kctl node drain {receipt.Name} --move"));
            }

            return ExitCode.Done;
        });
    }

    /// <param name="drained">The receipt of the drain, in the JSON of the daemon.</param>
    /// <exception cref="CommandFailure">Some VMs did not move, or the user has interrupted the command.</exception>
    private static void MoveVms(Session session, byte[] drained, string node, bool isUndone, MoveVmRequest limits)
    {
        if (session.IsText)
        {
            session.Out.WriteLine(Printable.Of(Receipts.TextOf(Replies.Read(drained, Replies.Json.ChangeReceipt))));
            session.Out.Flush();
        }

        ImmutableArray<VmSummary> all = Replies.ReadList(session.Client.Get(Routes.Vms), Replies.Json.ImmutableArrayVmSummary);
        VmSummary[] wanted = [.. all.Where(v => isUndone ? v.DrainedFrom == node && v.Node != node : v.Node == node).OrderBy(v => v.Name, StringComparer.Ordinal)];
        MoveVmRequest request = limits with { To = isUndone ? node : null, Draining = isUndone ? null : true };
        List<byte[]> moved = [];
        List<(string Vm, Problem Problem)> left = [];
        foreach (VmSummary vm in wanted)
        {
            if (LongRequest.ShowsProgress(session))
            {
                session.Surroundings.Error.WriteLine(Printable.Of($"moving VM '{vm.Name}' ({moved.Count + left.Count + 1} of {wanted.Length})"));
            }

            try
            {
                byte[] receipt = VmCommands.Move(session, all.Count(v => v.Name == vm.Name) == 1 ? vm.Name : $"{vm.Name}@{vm.Node}", request);
                moved.Add(receipt);
                if (session.IsText)
                {
                    session.Out.WriteLine(Printable.Of(VmText.TextOf(VmReceipts.Read(receipt))));
                    session.Out.Flush();
                    VmReceipts.Warn(session, VmReceipts.Read(receipt));
                }
            }
            catch (CommandFailure failure) when (failure.ExitCode == ExitCode.Interrupted)
            {
                int others = wanted.Length - moved.Count - left.Count - 1;
                throw new CommandFailure(
                    failure.Problem with { Details = [$"{(others == 1 ? "1 other VM was" : $"{others} other VMs were")} not moved; the command can be repeated"], Next = Command(node, isUndone) }, ExitCode.Interrupted);
            }
            catch (CommandFailure failure) when (failure.ExitCode != ExitCode.NotReachable)
            {
                left.Add((vm.Name, failure.Problem));
            }
        }

        if (session.Format == OutputFormat.Name)
        {
            session.Out.WriteLine(Printable.Of(node));
        }
        else if (!session.IsText)
        {
            JsonObject document = JsonNode.Parse(drained)!.AsObject();
            document.Remove("vms");
            document["moved"] = new JsonArray([.. moved.Select(m => JsonNode.Parse(m))]);
            session.PrintDocument(document);
        }

        if (left.Count > 0)
        {
            session.Out.Flush();
            throw new CommandFailure(
                new Problem(
                    ErrorCode.FailedPrecondition,
                    isUndone ? $"node {node} did not get back {left.Count} of {wanted.Length} VMs" : $"node {node} still has {left.Count} of {wanted.Length} VMs",
                    [.. left.Select(l => TextOf(l.Vm, l.Problem))],
                    left[0].Problem.Next ?? Command(node, isUndone)),
                ExitCode.Partial);
        }
    }

    private static string TextOf(string vm, Problem problem)
    {
        string subject = $"VM '{vm}'";
        return $"{(problem.Message.Contains(subject, StringComparison.Ordinal) ? "" : $"{subject}: ")}{problem.Message}{(problem.Next is { } next ? $" ({next})" : "")}";
    }

    private static string Command(string node, bool isUndone) => isUndone ? $"kctl node drain {node} --undo --move" : $"kctl node drain {node} --move";
}
