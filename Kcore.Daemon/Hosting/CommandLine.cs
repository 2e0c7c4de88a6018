using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Hosting;

internal sealed record RecoverFlags(string[] Survivors, string[] Lost, bool Show, bool Yes);

/// <summary>Parses the command line of <c>kcored</c>. Each flag sets one configuration key.</summary>
internal static class CommandLine
{
    /// <summary>Exit code for invalid flags and settings.</summary>
    public const int UsageError = 2;

    public const string DefaultConfigFile = "/etc/kcore/kcored.yaml";

    private static readonly (string Flag, string Key, string Help)[] Settings =
    [
        ("--data-dir", "Node:DataDir", "Directory for the state of this node (default: /var/lib/kcore)"),
        ("--socket", "Node:Socket", "Unix socket for kctl (default: /run/kcore/kcored.sock)"),
        ("--node-name", "Node:Name", "Name of this node (default: the host name)"),
        ("--advertise", "Node:Advertise", "Address or interface at which other nodes reach this one (default: chosen by the kernel)"),
        ("--supervisor", "Node:Supervisor", "What supervises helper processes and VMs: systemd, or the daemon itself (process)"),
        ("--firewall", "Node:Firewall", "If a firewall of this host drops packets of Kcore: report the commands that allow them, or run them (manage)"),
        ("--metrics", "Node:Metrics", "ADDRESS:PORT for Prometheus (default: metrics are on the socket only)"),
        ("--log-level", "Node:LogLevel", "trace, debug, info (default), warn or error"),
        ("--gossip-port", "Cluster:GossipPort", "Port for messages between nodes, UDP and TCP (default: 7946)"),
        ("--raft-port", "Cluster:RaftPort", "Port for the Raft log, TCP (default: 7947)"),
        ("--join", "Cluster:Join", "Addresses of cluster members, if multicast does not reach them: HOST[:PORT][,...]"),
        ("--discovery", "Cluster:Discovery", "mdns (default): search for nodes on the local network; off: use only --join"),
        ("--cluster-key-file", "Cluster:KeyFile", "File with the cluster key (default: /etc/kcore/cluster.key)"),
        ("--found", "Cluster:Found", "If no node answers: create a cluster (auto, the default), or wait for one (never)"),
        ("--membership-profile", "Membership:Profile", "Time until a silent node is considered dead: about 4 s (lan, the default) or 10 s (lan-safe)"),
        ("--gateway-interface", "Dataplane:GatewayInterface", "Host NIC for outgoing traffic of guests (default: the one of the default route)"),
        ("--wireguard-port", "Dataplane:WireguardPort", "Port for encrypted networks, UDP (default: 51820)"),
        ("--vm-data-dir", "Vms:DataDir", "Directory for disks and images of VMs (default: /var/lib/kcore-vm)"),
    ];

    /// <summary>
    /// Parses the arguments and calls the function for the given command. <paramref name="run"/> receives the settings given as flags and the
    /// configuration file. The file is null if no flag names one and the default one does not exist.
    /// </summary>
    /// <returns>The exit code; <see cref="UsageError"/> for an unknown flag.</returns>
    public static Task<int> InvokeAsync(
        string[] args,
        Func<string?, Dictionary<string, string?>, CancellationToken, Task<int>> run,
        Func<string?, Dictionary<string, string?>, RecoverFlags, int> recover,
        Func<UnitRequest, CancellationToken, Task<int>> unit)
    {
        var config = new Option<string?>("--config") { Description = $"Configuration file in YAML (default: {DefaultConfigFile}, if it exists)" };
        var disableVxlan = new Option<bool>("--disable-vxlan") { Description = "Do not use vxlan networks on this node" };
        var noDefaultNetwork = new Option<bool>("--no-default-network") { Description = "Do not create the network 'default' on this node" };
        var witness = new Option<bool>("--witness") { Description = "Only vote: take no VMs, replicas, NICs or tunnels" };
        var root = new RootCommand("The daemon of Kcore. It manages the VMs and networks of its host. Normally systemd starts it (kcored.service), and kctl controls it.")
        {
            config, disableVxlan, noDefaultNetwork, witness,
        };
        root.Options.OfType<VersionOption>().Single().Action = new PrintVersion();
        var options = new List<(Option<string?> Option, string Key)>();
        foreach ((string flag, string key, string help) in Settings)
        {
            var option = new Option<string?>(flag) { Description = help };
            options.Add((option, key));
            root.Options.Add(option);
        }

        root.SetAction((parsed, token) =>
        {
            var values = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
            foreach ((Option<string?> option, string key) in options)
            {
                if (parsed.GetValue(option) is { } value)
                {
                    values[key] = value;
                }
            }

            if (parsed.GetValue(disableVxlan))
            {
                values["Dataplane:DisableVxlan"] = "true";
            }

            if (parsed.GetValue(witness))
            {
                values["Node:Witness"] = "true";
            }

            if (parsed.GetValue(noDefaultNetwork))
            {
                values["Dataplane:DefaultNetwork"] = "false";
            }

            string? file = parsed.GetValue(config) ?? (File.Exists(DefaultConfigFile) ? DefaultConfigFile : null);
            return run(file, values, token);
        });
        root.Subcommands.Add(BuildRecover(recover));
        foreach (Command command in UnitCommandLine.Commands(unit))
        {
            root.Subcommands.Add(command);
        }

        ParseResult result = root.Parse(args);
        if (result.Action is not HelpAction && result.Errors is [ParseError first, ..])
        {
            Console.Error.WriteLine($"kcored: {first.Message} (kcored --help lists the flags)");
            return Task.FromResult(UsageError);
        }

        return result.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = null });
    }

    private static Command BuildRecover(Func<string?, Dictionary<string, string?>, RecoverFlags, int> recover)
    {
        var config = new Option<string?>("--config") { Description = $"Configuration file in YAML (default: {DefaultConfigFile}, if it exists)" };
        var dataDirectory = new Option<string?>("--data-dir") { Description = "Directory with the state of this node (default: /var/lib/kcore)" };
        var show = new Option<bool>("--show") { Description = "Change nothing, and print how up to date this node's copy of the Raft log is" };
        var survivors = new Option<string[]>("--survivor")
        {
            Description = "A node with a copy of the Raft log, and what --show prints there; repeatable",
            HelpName = "NODE=TERM:INDEX",
        };
        var lost = new Option<string[]>("--lost") { Description = "A node whose disk, and copy of the Raft log, is lost; repeatable", HelpName = "NODE" };
        var yes = new Option<bool>("--yes") { Description = "Restore the cluster. Without this option, the command only says what it would do" };
        var command = new Command(
            "recover",
            "Restore a cluster after most voters lost their disks, from this node's copy of the Raft log. Voters are the nodes that keep this log. "
                + "Stop kcored first.")
        {
            config, dataDirectory, show, survivors, lost, yes,
        };
        command.SetAction(parsed =>
        {
            var values = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
            if (parsed.GetValue(dataDirectory) is { } directory)
            {
                values["Node:DataDir"] = directory;
            }

            string? file = parsed.GetValue(config) ?? (File.Exists(DefaultConfigFile) ? DefaultConfigFile : null);
            return recover(file, values, new RecoverFlags(
                parsed.GetValue(survivors) ?? [], parsed.GetValue(lost) ?? [], parsed.GetValue(show), parsed.GetValue(yes)));
        });
        return command;
    }

    private sealed class PrintVersion : SynchronousCommandLineAction
    {
        public override int Invoke(ParseResult parseResult)
        {
            parseResult.InvocationConfiguration.Output.WriteLine(ProgramVersion.Current);
            return 0;
        }
    }
}
