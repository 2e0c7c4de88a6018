using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Accounts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Backups;
using Kcore.Ctl.Commands.Disks;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Images;
using Kcore.Ctl.Commands.Monitoring;
using Kcore.Ctl.Commands.Networks;
using Kcore.Ctl.Commands.Vms;
using Kcore.Ctl.Output;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands;

internal static class GetCommands
{
    public static Command Build(Func<ParseResult, Session> open) =>
        new(
            "get",
            "List VMs, disks, devices, snapshots, networks, nodes, NICs, addresses, images, firewall groups, backup schedules, users, tokens, alerts, "
                + "storages, logins, tasks or events.")
        {
            VmViews.BuildGet(open), DiskCommands.BuildGet(open), SnapshotCommands.BuildGet(open), ImageCommands.BuildGet(open), Networks(open), Nodes(open), Nics(open), Ips(open), ScheduleCommands.BuildGet(open), GroupCommands.BuildGet(open),
            AccountCommands.Users.BuildGet(open), AccountCommands.Tokens.BuildGet(open), LoginCommands.BuildGet(open),
            AlertCommands.BuildGet(open), DeviceCommands.BuildGet(open), DiskCommands.BuildGetStorages(open),
            TaskCommands.BuildGet(open), EventsCommand.Build(open, "kctl get events"), All(open), Watching.Option,
        };

    private static Command All(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "all",
            "List networks and VMs. -o yaml prints their definitions, also those of firewall groups and backup schedules, "
                + "from which kctl apply creates them again. The disks of VMs are not included: see kctl backup vm.",
            "kctl get all",
            "kctl get all -o yaml > backup.yaml");
        return command.Does(open, (_, session) =>
        {
            if (session.IsText)
            {
                NetworkText.WriteList(session.Out, session.Client.ListNetworks().Value, session.IsWide);
                session.Out.WriteLine();
                return VmViews.WriteAll(session, body => body);
            }

            if (session.Format == OutputFormat.Name)
            {
                throw CommandFailure.Invalid(
                    "names of networks and VMs can be equal: -o name does not apply", Remedy.Run("kctl get vms -o name"));
            }

            JsonArray manifests = ManifestList.Networks(session.Client);
            ExitCode code = VmViews.AddManifests(session, session.Client.ListVms(), manifests);
            ManifestList.AddGroups(session.Client, manifests);
            ManifestList.AddBackups(session.Client, manifests);
            session.PrintDocument(manifests);
            return code;
        });
    }

    private static Command Networks(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this network");
        var all = new Option<bool>("--all") { Description = "also the built-in network 'default'" };
        var command = new CommandWithExamples("networks", "List networks.", "kctl get networks", "kctl get networks --all -o wide") { name, all };
        return command.Does(open, (parsed, session) =>
        {
            string? wanted = parsed.GetValue(name)?.Trim() is { Length: > 0 } text ? text : null;
            if (session.Format == OutputFormat.Yaml && !parsed.GetValue(all) && ManifestList.Networks(session.Client, wanted) is { Count: > 0 } manifests)
            {
                session.PrintDocument(wanted is not null && manifests is [{ } only] ? only : manifests);
                return ExitCode.Done;
            }

            Reply<ImmutableArray<NetworkSummary>> body = session.Client.ListNetworks(parsed.GetValue(all) || wanted is not null);
            if (wanted is not null)
            {
                Reply<NetworkSummary> one =
                    OneOf.Find(body, Replies.Json.NetworkSummary, "network", Remedy.ListNetworks, wanted, n => [n.Name]);
                session.Print(one, (output, n) => NetworkText.WriteList(output, [n], session.IsWide), n => n.Name);
                return ExitCode.Done;
            }

            session.PrintList(
                body,
                (output, list) => NetworkText.WriteList(output, list, session.IsWide),
                n => n.Name);
            return ExitCode.Done;
        });
    }

    private static Command Nodes(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this node");
        var command = new CommandWithExamples("nodes", "List the nodes of the cluster.", "kctl get nodes", "kctl get nodes -o wide") { name };
        return command.Does(open, (parsed, session) =>
        {
            if (parsed.GetValue(name)?.Trim() is { Length: > 0 } wanted)
            {
                Reply<NodeSummary> body = OneOf.Find(
                    session.Client.ListNodes(), Replies.Json.NodeSummary, "node", Remedy.ListNodes, wanted, n => [n.Name, n.Id]);
                session.Print(body, (output, n) => NodeText.WriteList(output, [n], session.IsWide), n => n.Name);
                return ExitCode.Done;
            }

            session.PrintList(
                session.Client.ListNodes(),
                (output, list) => NodeText.WriteList(output, list, session.IsWide),
                n => n.Name);
            return ExitCode.Done;
        });
    }

    private static Command Nics(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this NIC");
        var network = new Option<string?>("--network") { Description = "only those of this network", HelpName = "NETWORK" };
        var node = new Option<string?>("--node") { Description = "only those on this node", HelpName = "NODE" };
        var command = new CommandWithExamples("nics", "List NICs, the network interfaces of guests.", "kctl get nics", "kctl get nics --network private --node node-a") { name, network, node };
        return command.Does(open, (parsed, session) =>
        {
            if (parsed.GetValue(name)?.Trim() is { Length: > 0 } wanted)
            {
                session.Print(
                    NicCommands.Find(session, wanted, parsed.GetValue(network)), (output, n) => NicText.WriteList(output, [n], session.IsWide), n => n.Name);
                return ExitCode.Done;
            }

            Reply<ImmutableArray<NicInfo>> body = session.Client.ListNics(parsed.GetValue(network));
            if (parsed.GetValue(node) is { } on)
            {
                ObjectNames.CheckExists(session.Client, "node", on);
                body = OneOf.Choose(body, Replies.Json.ImmutableArrayNicInfo, all => all.Where(n => n.Node == on));
            }

            session.PrintList(
                body,
                (output, list) => NicText.WriteList(output, list, session.IsWide),
                n => n.Name);
            return ExitCode.Done;
        });
    }

    private static Command Ips(Func<ParseResult, Session> open)
    {
        var network = new Option<string?>("--network") { Description = "the network (required)", HelpName = "NETWORK" };
        var local = new Option<bool>("--local") { Description = "use the copy of this node, which can be out of date" };
        var command = new CommandWithExamples(
            "ips",
            "List the assigned addresses of a network. If most voters (see kctl cluster status) are down, the list can be out of date, and says so.",
            "kctl get ips --network private")
        {
            network, local,
        };
        return command.Does(open, (parsed, session) =>
        {
            bool isLocal = parsed.GetValue(local);
            Reply<NetworkAddresses> body = session.Client.ListAddresses(parsed.Required(network), isLocal);
            if (!isLocal && session.Format is not (OutputFormat.Json or OutputFormat.Yaml)
                && body.Value is { Confirmed: false } doubtful)
            {
                session.Surroundings.Error.WriteLine(Printable.Of(
                    $"not confirmed: {doubtful.Unconfirmed}; shown is what this node knows, up to log index {doubtful.LogIndex}"));
            }

            if (session.Format == OutputFormat.Name)
            {
                foreach (AddressLease lease in body.Value.Leases.OrEmpty().Where(l => l is not null))
                {
                    session.Out.WriteLine(Printable.Of(lease.Address));
                }

                return ExitCode.Done;
            }

            session.Print(body, (output, addresses) => AddressText.Write(output, addresses, session.IsWide), name: null);
            return ExitCode.Done;
        });
    }
}
