using System.CommandLine;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Networks;

internal static class CreateNetwork
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("1 to 63 letters, digits, '-' and '_'");
        NetworkFlags flags = NetworkFlags.ForCreation();
        var wait = new Option<bool>("--wait") { Description = "wait until the network is ready on all reachable nodes" };
        var timeout = new Option<string?>("--timeout") { Description = "limit for --wait, such as 90s or 5m (default 60s)", HelpName = "DURATION" };
        var command = new CommandWithExamples(
            "network",
            "Create a network for guests, on all nodes (vxlan, or bridge with --all-nodes) or on one (nat, bridge).",
            "kctl create network lab --gateway-ip 10.40.0.1/24",
            "kctl create network private --type vxlan --gateway-ip 10.250.0.1/24 --wait",
            "kctl create network lan --type bridge --all-nodes --wait")
        {
            name,
        };
        foreach (Option option in flags.Options.Concat([wait, timeout]))
        {
            command.Add(option);
        }

        command.SetAction(parsed => (int)Run(
            open(parsed),
            flags.AddTo(new CreateNetworkRequest { Name = parsed.Required(name) }, parsed),
            parsed.GetValue(wait) ? Durations.Parse(parsed.GetValue(timeout) ?? "60s") : null));
        return command;
    }

    private static ExitCode Run(Session session, CreateNetworkRequest request, TimeSpan? wait)
    {
        Reply<ChangeReceipt> body = session.Client.CreateNetwork(request);
        if (session.IsText || wait is null)
        {
            session.PrintReceipt(body);
            session.Out.Flush();
        }

        if (wait is not { } timeout)
        {
            return ExitCode.Done;
        }

        ReadyWait.Outcome outcome = Wait(session, request, body.Value).Run(timeout);
        if (session.IsText)
        {
            foreach (NetworkNode node in outcome.Network.Nodes.OrEmpty())
            {
                session.Out.WriteLine($"  {Printable.Of(NetworkText.NodeLine(outcome.Network, node))}");
            }
        }
        else if (session.Format == OutputFormat.Name)
        {
            session.PrintReceipt(body);
        }
        else
        {
            session.PrintDocument(WithNodes(body.Json, outcome.Body));
        }

        return outcome.Partial ? ExitCode.Partial : ExitCode.Done;
    }

    public static ReadyWait Wait(Session session, CreateNetworkRequest request, ChangeReceipt receipt)
    {
        // Other nodes may have a network with the same name. The receipt names the node of this one.
        bool isShared = request.AllNodes == true || (request.Type ?? "").Trim().ToLowerInvariant() is "vxlan" or "overlay" or "routed";
        return new ReadyWait(session, request.Name, isShared ? null : receipt.Node, everywhere: string.IsNullOrWhiteSpace(request.TargetNode));
    }

    /// <summary>Adds the nodes from the description to the receipt, so that the output is a single document.</summary>
    private static byte[] WithNodes(byte[] receipt, byte[] detail)
    {
        using JsonDocument head = JsonText.Parse(receipt);
        using JsonDocument rest = JsonText.Parse(detail);
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            foreach (JsonProperty property in head.RootElement.EnumerateObject())
            {
                property.WriteTo(writer);
            }

            writer.WritePropertyName("nodes");
            rest.RootElement.GetProperty("nodes").WriteTo(writer);
            writer.WriteEndObject();
        }

        return buffer.ToArray();
    }
}
