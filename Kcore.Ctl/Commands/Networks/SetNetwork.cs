using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Networks;

/// <summary><c>kctl set network</c>: changes what can change while guests use the network. The daemon refuses everything else.</summary>
internal static class SetNetwork
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the network");
        NetworkFlags flags = NetworkFlags.ForChange();
        var unpublish = new Option<string[]>("--unpublish") { Description = "stop forwarding this port of the host: HOSTPORT[/udp]; repeatable", HelpName = "PORT" };
        var target = new Option<string?>("--target-node")
        {
            Description = "the node of the network, if several have one of this name; in a network on all nodes, the only node that gets --uplink",
            HelpName = "NODE",
        };
        var command = new CommandWithExamples(
            "network",
            "Change settings or forwarded ports of a network. Its guests stay connected.",
            "kctl set network lab --publish 8080:web-01:80",
            "kctl set network private --dhcp --isolated=false")
        {
            name,
        };
        foreach (Option option in flags.Options)
        {
            command.Add(option);
            if (option.Name == "--publish")
            {
                command.Add(unpublish);
            }
        }

        command.Add(target);
        return command.Does(open, (parsed, session) =>
        {
            string network = parsed.Required(name);
            CreateNetworkRequest now = Present(session.Client, network, parsed.GetValue(target));
            string[] removed = parsed.GetValue(unpublish) ?? [];
            ImmutableArray<string> ports = now.Publish ?? [];
            if (Array.Find(removed, r => !ports.Any(p => IsPort(p, r))) is { } unknown)
            {
                throw CommandFailure.Invalid(
                    $"network '{network}' does not forward port {unknown}", Remedy.ShowNetwork(network), [.. ports]);
            }

            ChangeNetworkRequest change = flags.AddTo(new ChangeNetworkRequest(), parsed) with
            {
                Unpublish = removed.Length == 0 ? null : [.. ports.Where(p => Array.Exists(removed, r => IsPort(p, r)))],
            };
            if (change == new ChangeNetworkRequest())
            {
                throw CommandFailure.Invalid("nothing to change was given", Remedy.Run("kctl help set network"));
            }

            session.PrintReceipt(Send(session.Client, now.AllNodes == true ? now with { TargetNode = parsed.GetValue(target) } : now, change));
        });
    }

    /// <summary>Checks whether a network can become as the request describes it. Changes nothing.</summary>
    public static Reply<ChangeReceipt> Check(KcoreClient client, CreateNetworkRequest request) => WithNext(
        request, () => client.CreateNetwork(request, update: true, dryRun: true));

    /// <summary>Changes a network. Everything that the change does not name stays, also if another user changes it at the same time.</summary>
    /// <param name="network">The request that creates the network as it is.</param>
    public static Reply<ChangeReceipt> Send(KcoreClient client, CreateNetworkRequest network, ChangeNetworkRequest change) => WithNext(
        network, () => client.SetNetwork(network.Name, change, network.TargetNode));

    private static Reply<ChangeReceipt> WithNext(CreateNetworkRequest request, Func<Reply<ChangeReceipt>> send)
    {
        try
        {
            return send();
        }
        catch (ProblemException failure) when (failure.Problem.Remedy is null or { Declares: true } or { Operation: "listNetworks" })
        {
            // The daemon suggests how to create such a network.
            throw failure.With(failure.Problem with { Remedy = Remedy.ShowNetwork(request.Name) });
        }
    }

    /// <summary>Returns the request that creates the network as it is.</summary>
    private static CreateNetworkRequest Present(KcoreClient client, string name, string? node)
    {
        CreateNetworkRequest[] found =
            [.. NetworkSpecs.Present(client, name).Where(n => node is null || n.TargetNode == node || n.AllNodes == true).DistinctBy(NetworkSpecs.HomeOf)];
        return found switch
        {
            [var only] => only,
            [] => throw new CommandFailure(new Problem(ErrorCode.NotFound, $"network '{name}' does not exist", [], Remedy.ListNetworks)),
            _ => throw CommandFailure.Invalid(
                $"{found.Length} nodes have a network '{name}'",
                Remedy.Run($"kctl set network {name} --target-node {found[0].TargetNode}")),
        };
    }

    /// <param name="rule">Such as <c>8080:web-01:80/udp</c>.</param>
    /// <param name="port">Such as <c>8080/udp</c> or <c>node-a:8080</c>. Without a protocol it means TCP, as in a rule. Without a node it means the port on all of them.</param>
    public static bool IsPort(string rule, string port) =>
        rule.Split(':') is [.. var host, var own, _, _]
        && port.Split('/')[0].Split(':') is [.. var wanted, var number]
        && own == number
        && (wanted.Length == 0 || wanted.SequenceEqual(host))
        && rule.EndsWith("/udp", StringComparison.OrdinalIgnoreCase) == port.EndsWith("/udp", StringComparison.OrdinalIgnoreCase);
}
