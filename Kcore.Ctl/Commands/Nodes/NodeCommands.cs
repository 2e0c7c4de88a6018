using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>Commands that install, drain, remove or reset nodes, or replace the WireGuard key of a node.</summary>
internal static class NodeCommands
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        return new Command("node", "Add, drain, reboot, remove or reset nodes.")
        {
            InstallNode.Build(open), DrainNode.Build(open), Leave(open), Remove(open), Reset(open), RotateWireguardKey(open),
            RebootNode.Build(open), RetryBridge(open),
        };
    }

    public static Command BuildConfirm(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "confirm",
            "Keep the bridge made by kctl create network --move-host-ip. Without this command, the address of the host returns to its NIC after 60 s, "
                + "and the network is deleted.",
            "kctl confirm");
        return command.Does(open, (_, session) => session.PrintReceipt(session.Client.ConfirmNode()));
    }

    private static Command RetryBridge(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "retry-bridge", "Try again to move the address of this host to the bridge of a network on all nodes.", "kctl node retry-bridge");
        return command.Does(open, (_, session) => session.PrintReceipt(session.Client.RetryBridge()));
    }

    private static Command Leave(Func<ParseResult, Session> open)
    {
        Argument<string?> node = new("NODE") { Arity = ArgumentArity.ZeroOrOne, Description = "the node (default: this one)" };
        var force = new Option<bool>("--force")
        {
            Description = "also if it has guests, which keep running without their networks, and before its replicas have moved",
        };
        var command = new CommandWithExamples("leave", "Remove a running node from its cluster.", "kctl node leave", "kctl node leave node-b") { node, force };
        return command.Does(open, (parsed, session) => session.PrintReceipt(
            LeaveAfterReplicas(session, new LeaveRequest { Force = parsed.GetValue(force) }, parsed.GetValue(node))));
    }

    /// <summary>Repeats the request while replicas move off the node. The daemon waits some seconds each time.</summary>
    private static Reply<ChangeReceipt> LeaveAfterReplicas(Session session, LeaveRequest request, string? node)
    {
        string? shown = null;
        while (true)
        {
            try
            {
                return session.Client.LeaveCluster(request, node);
            }
            catch (ProblemException e) when (e.Problem.Reason == Reasons.Busy)
            {
                if (e.Problem.Message != shown)
                {
                    shown = e.Problem.Message;
                    session.Surroundings.Error.WriteLine($"waiting: {shown}");
                }
            }
        }
    }

    private static Command Remove(Func<ParseResult, Session> open)
    {
        var node = new Argument<string?>("NODE") { Arity = ArgumentArity.ZeroOrOne, Description = "name or ID of the node" };
        var force = new Option<bool>("--force") { Description = "also if it is alive or has guests. No other guest gets the addresses of these guests" };
        var command = new CommandWithExamples(
            "remove",
            "Remove a dead node, and replace the cluster key. To join again, the host needs a new token.",
            "kctl node remove node-b") { node, force };
        return command.Does(open, (parsed, session) => session.PrintReceipt(
            session.Client.RemoveNode(parsed.Required(node), parsed.GetValue(force))));
    }

    private static Command Reset(Func<ParseResult, Session> open)
    {
        var force = new Option<bool>("--force") { Description = "also if it has guests, or is still a member of a cluster" };
        var key = new Option<bool>("--forget-key") { Description = "also delete the key with which the nodes of the cluster recognise each other. The node creates a new one" };
        var command = new CommandWithExamples(
            "reset",
            "Delete the cluster membership, identity and networks of this node. It starts again as a new node.",
            "kctl node reset") { force, key };
        return command.Does(open, (parsed, session) => session.PrintReceipt(
            session.Client.ResetNode(new ResetRequest { Force = parsed.GetValue(force), ForgetKey = parsed.GetValue(key) })));
    }

    private static Command RotateWireguardKey(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "rotate-wireguard-key",
            "Create a new WireGuard key for this node. Encrypted networks pause briefly. Nothing is sent unencrypted.",
            "kctl node rotate-wireguard-key");
        return command.Does(open, (_, session) => session.PrintReceipt(session.Client.RotateWireguardKey()));
    }
}
