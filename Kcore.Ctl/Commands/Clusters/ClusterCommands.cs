using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>Commands that affect the cluster as a whole.</summary>
internal static class ClusterCommands
{
    public static Command Build(Func<ParseResult, Session> open) =>
        new("cluster", "Show and change settings, keys, join tokens and voters (the nodes that keep the Raft log), "
            + "or test, upgrade and reboot all hosts.")
        {
            Status(open), Set(open), TransferLeader(open), RecoverFinalize(open), Keys(open), RotateKey(open),
            JoinCommands.Token(open), JoinCommands.Join(open), JoinCommands.List(open), JoinCommands.Revoke(open),
            UpgradeCluster.Build(open), RebootCluster.Build(open), TestCluster.Build(open),
        };

    public static Command BuildDiscover(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples("discover", "List the nodes found on the local network, also those of other clusters.", "kctl discover");
        return command.Does(open, (_, session) =>
        {
            session.PrintList(session.Client.ListNeighbours(), (output, list) => KeyText.WriteNeighbours(output, list, session.Times), n => n.Id);
        });
    }

    private static Command Status(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "status",
            "Show the voters, and how many of them may fail. Voters are the nodes that keep the Raft log. Changes need a quorum, which is a majority of them, "
                + "but VMs run without them. Exit code 9: there is a problem.",
            "kctl cluster status");
        return command.Does(open, (_, session) =>
        {
            Reply<ClusterReport> body = session.Client.GetCluster();
            ClusterReport report = body.Value;
            session.Print(body, ClusterText.Write, name: null);
            return report.Degraded.OrEmpty().IsEmpty && report.Address?.Problem is null ? ExitCode.Done : ExitCode.Degraded;
        });
    }

    private static Command Set(Func<ParseResult, Session> open) => new("set", "Change a setting of the whole cluster.")
    {
        Setting(
            open, "encryption", "Set the encryption of new vxlan networks, if they are created without --encryption. Present networks keep theirs.",
            "HOW", "wireguard or none", "kctl cluster set encryption wireguard", value => new ClusterSettingsRequest { Encryption = value }, value => $"encryption {value} for new vxlan networks"),
        Setting(
            open, "transit-range", "Set the address range that nodes use among themselves to reach guests on other nodes. Change it if your LAN uses the same addresses. Connections between hosts and guests are interrupted.",
            "RANGE", "an IPv4 range with the length /18 (default 198.19.192.0/18)", "kctl cluster set transit-range 172.30.0.0/18", value => new ClusterSettingsRequest { TransitRange = value }, value => $"transit range {value}"),
        Setting(
            open, "path-mtu", "Set the largest packet that all paths between the hosts carry. Guests get 50 bytes less, or 110 if encrypted.",
            "BYTES", "a size, or off to use the MTU of each host (default off)", "kctl cluster set path-mtu 1420",
            value => new ClusterSettingsRequest { PathMtu = value }, value => $"path MTU {value}; running VMs and containers get it at their next start"),
    };

    /// <param name="result">Returns a text that describes the new setting.</param>
    private static Command Setting(
        Func<ParseResult, Session> open, string name, string description, string argument, string values, string example, Func<string?, ClusterSettingsRequest> request, Func<string, string> result)
    {
        var value = new Argument<string?>(argument) { Arity = ArgumentArity.ZeroOrOne, Description = values };
        var command = new CommandWithExamples(name, description, example) { value };
        return command.Does(open, (parsed, session) =>
        {
            session.Print(
                session.Client.SetCluster(request(parsed.GetValue(value))),
                (output, receipt) => output.WriteLine(Printable.Of($"{receipt.Verb}: {result(receipt.Name)}")),
                r => r.Name);
        });
    }

    private static Command TransferLeader(Func<ParseResult, Session> open)
    {
        var node = new Argument<string?>("NODE") { Arity = ArgumentArity.ZeroOrOne, Description = "name or ID of a voter (default: the most up-to-date one)" };
        var command = new CommandWithExamples(
            "transfer-leader",
            "Make another voter the leader, which writes the Raft log. Voters are the nodes that keep this log; changes need a quorum, "
                + "which is a majority of them. VMs do not notice a new leader.",
            "kctl cluster transfer-leader",
            "kctl cluster transfer-leader node-b") { node };
        return command.Does(open, (parsed, session) =>
        {
            var request = new TransferLeaderRequest { Node = parsed.GetValue(node) };
            Reply<ChangeReceipt> body = session.Client.TransferLeader(request);
            session.Print(
                body,
                (output, receipt) => output.WriteLine(Printable.Of($"node {receipt.Name} leads")),
                r => r.Name);
        });
    }

    private static Command RecoverFinalize(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples(
            "recover-finalize",
            "Finish the recovery from the loss of most voters (kcored recover), after all remaining nodes have joined. Until then, some addresses are blocked, because guests on the missing nodes may have them. If the command runs too early, new guests can get these addresses, and the old guests lose them.",
            "kctl cluster recover-finalize");
        return command.Does(open, (_, session) =>
        {
            Reply<ChangeReceipt> body = session.Client.FinalizeRecovery();
            session.Print(
                body,
                (output, _) => output.WriteLine("The recovery is finished. The blocked addresses can be assigned again, after 10 minutes."),
                r => r.Name);
        });
    }

    private static Command Keys(Func<ParseResult, Session> open)
    {
        var command = new CommandWithExamples("keys", "List the IDs of the cluster keys, which protect the messages between nodes, and the nodes that have them. More than one key exists while kctl cluster rotate-key replaces it.", "kctl cluster keys");
        return command.Does(open, (_, session) => Print(session, session.Client.ListKeys()));
    }

    private static Command RotateKey(Func<ParseResult, Session> open)
    {
        var retireAfter = new Option<string?>("--retire-after")
        {
            Description = "how long older keys stay valid after the new one is active, 10s to 720h (default 24h)",
            HelpName = "DURATION",
        };
        var command = new CommandWithExamples(
            "rotate-key",
            "Replace the cluster key, which protects the messages between nodes, on all nodes and without interruption. "
                + "All open join tokens end.",
            "kctl cluster rotate-key",
            "kctl cluster rotate-key --retire-after 1h") { retireAfter };
        return command.Does(open, (parsed, session) =>
        {
            var request = new RotateKeyRequest
            {
                RetireAfterSeconds = parsed.GetValue(retireAfter) is { } text ? (int)Durations.Parse(text, TimeSpan.FromDays(30)).TotalSeconds : null,
            };
            Print(session, session.Client.RotateKey(request));
            if (session.IsText)
            {
                session.Surroundings.Error.WriteLine("The members take the key by themselves, then all use it: kctl cluster keys shows how far they are.");
            }
        });
    }

    private static void Print(Session session, Reply<ClusterKeys> body)
    {
        if (session.Format == OutputFormat.Name)
        {
            foreach (ClusterKey key in body.Value.Keys.OrEmpty())
            {
                session.Out.WriteLine(Printable.Of(key.Id));
            }

            return;
        }

        session.Print(body, (output, keys) => KeyText.Write(output, keys, session.IsWide, session.Times), name: null);
    }
}
