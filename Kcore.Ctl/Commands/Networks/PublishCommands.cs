using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Networks;

/// <summary><c>kctl publish</c> and <c>kctl unpublish</c>: change which ports of hosts lead to guests. The ports belong to the network of the guest.</summary>
internal static class PublishCommands
{
    public static Command BuildPublish(Func<ParseResult, Session> open)
    {
        var rules = new Argument<string[]>("RULE")
        {
            Arity = ArgumentArity.ZeroOrMore,
            Description = "HOSTPORT:NIC:GUESTPORT[/udp]: port of the host; VM, NIC or floating address; port of the guest",
        };
        var network = new Option<string?>("--network") { Description = "its network, if the guest has several", HelpName = "NETWORK" };
        var target = new Option<string?>("--target-node")
        {
            Description = "vxlan: forward the port only on this node (default: on every node of the network)",
            HelpName = "NODE",
        };
        var command = new CommandWithExamples(
            "publish",
            "Forward a port of the hosts to a guest, so that other computers can connect to it. The port follows the guest to another host.",
            "kctl publish 443:web-01:443",
            "kctl publish 443:10.250.0.200:443",
            "kctl publish 53:dns:53/udp --target-node node-a")
        {
            rules, network, target,
        };
        return command.Does(open, (parsed, session) =>
        {
            string[] given = parsed.GetValue(rules) is { Length: > 0 } some
                ? some
                : throw CommandFailure.Invalid("a port rule is required", Remedy.Run("kctl publish --help"));
            foreach (IGrouping<string, string> guest in given.GroupBy(GuestOf))
            {
                string? named = parsed.GetValue(network);
                (string name, string? node) = FloatingTarget.Find(session, guest.Key, named) ?? PlaceOf(NicCommands.Find(session, guest.Key, named).Value);
                session.PrintReceipt(Publish(session, name, node, [.. guest.Select(r => On(parsed.GetValue(target), r))], isDry: false));
            }
        });
    }

    public static Command BuildUnpublish(Func<ParseResult, Session> open)
    {
        var ports = new Argument<string[]>("PORT") { Arity = ArgumentArity.ZeroOrMore, Description = "port of the host, such as 443 or 53/udp" };
        var network = new Option<string?>("--network") { Description = "the network of the guest, if several forward this port", HelpName = "NETWORK" };
        var command = new CommandWithExamples("unpublish", "Stop forwarding a port of the hosts to a guest.", "kctl unpublish 443", "kctl unpublish 53/udp --network private") { ports, network };
        return command.Does(open, (parsed, session) =>
        {
            string[] given = parsed.GetValue(ports) is { Length: > 0 } some
                ? some
                : throw CommandFailure.Invalid("a port is required", Remedy.Run("kctl get networks -o yaml"));
            foreach (string port in given)
            {
                CreateNetworkRequest[] found =
                [
                    .. NetworkSpecs.Present(session.Client, parsed.GetValue(network)).Where(n => (n.Publish ?? []).Any(r => SetNetwork.IsPort(r, port)))
                        .DistinctBy(n => (n.Name, NetworkSpecs.HomeOf(n))),
                ];
                CreateNetworkRequest now = found switch
                {
                    [var only] => only,
                    [] => throw new CommandFailure(new Problem(
                        ErrorCode.NotFound, $"no network forwards port {port}", [], Remedy.Run("kctl get networks -o yaml"))),
                    [var first, ..] => throw CommandFailure.Invalid(
                        $"{found.Length} networks forward port {port}",
                        first.TargetNode is { } node
                            ? Remedy.Run($"kctl set network {first.Name} --unpublish {port} --target-node {node}")
                            : Remedy.Run($"kctl set network {first.Name} --unpublish {port}"),
                        [.. found.Select(n => n.TargetNode is null ? n.Name : $"{n.Name} on node {n.TargetNode}")]),
                };
                session.PrintReceipt(SetNetwork.Send(
                    session.Client, now, new ChangeNetworkRequest { Unpublish = [.. (now.Publish ?? []).Where(r => SetNetwork.IsPort(r, port))] }));
            }
        });
    }

    /// <summary>Publishes ports of a guest, which need not exist yet.</summary>
    /// <param name="node">The node of the guest. Selects one of several networks with the same name.</param>
    /// <param name="isDry">Only checks whether it is possible.</param>
    public static Reply<ChangeReceipt> Publish(Session session, string network, string? node, ImmutableArray<string> rules, bool isDry)
    {
        CreateNetworkRequest[] found = NetworkSpecs.Present(session.Client, network);
        CreateNetworkRequest now = found is [var only] ? only
            : Array.Find(found, n => n.TargetNode == node)
            ?? throw new CommandFailure(new Problem(
                ErrorCode.NotFound,
                $"network '{network}' {(found.Length == 0 ? "does not forward ports" : $"is not on node {node}")}",
                [],
                Remedy.ListNetworks));
        ImmutableArray<string> present = now.Publish ?? [];
        return isDry
            ? SetNetwork.Check(session.Client, now with { Publish = [.. present, .. rules.Where(r => !present.Contains(WithProtocol(r)))] })
            : SetNetwork.Send(session.Client, now, new ChangeNetworkRequest { Publish = rules });
    }

    private static (string Network, string? Node) PlaceOf(NicInfo nic) => (nic.Network, nic.Node);

    /// <summary>Returns the guest that a rule names.</summary>
    private static string GuestOf(string rule) =>
        rule.Split(':') is [.., _, var nic, _] && nic.Trim().Length > 0
            ? nic.Trim()
            : throw CommandFailure.Invalid(
                $"'{rule}' is not a port rule", Remedy.Run("kctl publish --help"),
                "it has the form HOSTPORT:NIC:GUESTPORT or HOSTPORT:NIC:GUESTPORT/udp");

    private static string On(string? host, string rule) => host is null ? rule : $"{host}:{rule}";

    /// <summary>The daemon lists every rule with its protocol.</summary>
    private static string WithProtocol(string rule) => rule.Contains('/', StringComparison.Ordinal) ? rule : $"{rule}/tcp";
}
