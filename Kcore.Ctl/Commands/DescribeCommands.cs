using System.CommandLine;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Backups;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Networks;
using Kcore.Ctl.Commands.Nodes;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

internal static class DescribeCommands
{
    public static Command Build(Func<ParseResult, Session> open) =>
        new("describe", "Show all details of a VM, network, node, NIC, firewall group or backup schedule. The name alone is enough.")
        {
            VmViews.BuildDescribe(open),
            Network(open),
            Node(open),
            NicCommands.BuildDescribe(open),
            ScheduleCommands.BuildDescribe(open),
            GroupCommands.BuildDescribe(open),
        };

    private static Command Network(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the network");
        var target = new Option<string?>("--target-node") { Description = "show the network on this node only", HelpName = "NODE" };
        var command = new CommandWithExamples(
            "network",
            "Show all details of a network, and its state on each node.",
            "kctl describe network private",
            "kctl describe network private --target-node node-b") { name, target };
        return command.Does(open, (parsed, session) =>
        {
            string wanted = parsed.Required(name);
            Reply<NetworkDetail> body = session.Client.GetNetwork(wanted, parsed.GetValue(target));
            if (parsed.GetValue(target) is { Length: > 0 } node)
            {
                body = OnlyNode(body, wanted, node);
            }

            session.Print(body, NetworkText.WriteDetail, n => n.Name);
        });
    }

    /// <summary>Removes all nodes except one from the description. All other members stay unchanged.</summary>
    private static Reply<NetworkDetail> OnlyNode(Reply<NetworkDetail> body, string network, string node)
    {
        _ = body.Value;
        JsonObject document = JsonNode.Parse(body.Json)!.AsObject();
        JsonNode[] kept = [.. (document["nodes"] as JsonArray ?? [])
            .OfType<JsonObject>()
            .Where(n => Is(n["node"], node) || Is(n["nodeId"], node))
            .Select(n => n.DeepClone())];
        if (kept.Length == 0)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.NotFound, $"network '{network}' is not on node '{node}'", [], Remedy.ShowNetwork(network)));
        }

        document["nodes"] = new JsonArray(kept);
        return Reply.Of(Encoding.UTF8.GetBytes(document.ToJsonString()), Replies.Json.NetworkDetail);
    }

    private static bool Is(JsonNode? value, string text) =>
        value is JsonValue v && v.GetValueKind() == JsonValueKind.String && v.GetValue<string>() == text;

    private static Command Node(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name or ID of the node (default: this one)");
        var command = new CommandWithExamples("node", "Show all details of a node.", "kctl describe node", "kctl describe node node-b") { name };
        return command.Does(open, (parsed, session) =>
        {
            string wanted = parsed.GetValue(name)?.Trim() is { Length: > 0 } given
                ? given
                : session.Client.GetStatus().Value.NodeId;
            NodeViews.Describe(session, wanted);
        });
    }
}
