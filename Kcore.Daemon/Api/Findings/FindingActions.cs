using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Api.Findings;

/// <summary>A command, and the operation that does the same.</summary>
/// <param name="Command">A word in braces is an argument for the path or the query. A word in angle brackets is a value for the label and the body.</param>
/// <param name="Body">JSON with single quotes. Null if the operation takes no body.</param>
internal sealed record KnownCommand(string Command, string Label, string Operation, string? Body = null);

/// <summary>Finds the operation of the API that does the same as a command, so that a client can draw a button. Pure.</summary>
internal static class FindingActions
{
    /// <summary>The web UI calls most operations without a question. Never add a command that deletes data or kills a guest.</summary>
    public static readonly ImmutableArray<KnownCommand> Known =
    [
        new("kctl failover vm {name}", "Fail over", "failOverVm"),
        new("kctl restore vm {vm} --schedule {name}", "Restore", "restoreBackup", "{'vm':'<vm>'}"),
        new("kctl start vm {name}", "Start", "startVm"),
        new("kctl stop vm {name}", "Shut down <name>", "stopVm", "{}"),
        new("kctl restart vm {name}", "Restart <name>", "restartVm", "{}"),
        new("kctl move vm {name} --to <node>", "Migrate to <node>", "moveVm", "{'to':'<node>'}"),
        new("kctl move vm {name} --to <node> --offline", "Shut down and migrate to <node>", "moveVm", "{'to':'<node>','offline':true}"),
        new("kctl set vm {name} --eject", "Eject the ISO files", "setVm", "{'isos':[]}"),
        new("kctl set vm {name} --after ''", "Let <name> start without waiting", "setVm", "{'after':''}"),
        new("kctl detach disk {name} {disk}", "Detach the disk <disk>", "detachDisk"),
        new("kctl attach nic --vm {name} --network <network>", "Add a NIC on <network>", "attachVmNic", "{'network':'<network>'}"),
        new("kctl set network {name} --dhcp", "Turn on DHCP", "setNetwork", "{'dhcp':true}"),
        new("kctl network reclaim {name}", "Reclaim released addresses", "reclaimAddresses"),
        new("kctl node drain {targetNode} --undo", "End maintenance mode", "drainNode", "{'undo':true}"),
        new("kctl node drain {targetNode} --undo --move", "Migrate the VMs back", "drainNode", "{'undo':true,'move':true}"),
        new("kctl node drain {targetNode} --move", "Migrate the VMs away", "drainNode", "{'move':true}"),

        // This operation acts on the node that answers. The findings of other nodes have the command behind ssh, so they get no button.
        new("kctl node retry-bridge", "Try the bridge again", "retryBridge"),
        new("kctl set cluster --https <port>", "Serve HTTPS on port <port>", "setCluster", "{'https':'<port>'}"),
        new("kctl cluster set path-mtu <bytes>", "Set the path MTU to <bytes>", "setCluster", "{'pathMtu':'<bytes>'}"),
        new("kctl cluster recover-finalize", "Release the addresses", "finalizeRecovery"),
        new("kctl cluster token", "Add a node", "getJoinToken"),
        new("kctl set token {name} --expires 90d", "Renew the token", "renewToken", "{}"),

        new("kctl status", "Show the overview", "getStatus"),
        new("kctl doctor", "Run the checks", "getDoctor"),
        new("kctl cluster status", "Show the voters", "getCluster"),
        new("kctl events", "Show the events", "listEvents"),
        new("kctl top", "Show the usage", "getUsage"),
        new("kctl top nodes", "Show the usage", "getUsage"),
        new("kctl describe vm {name}", "Show the VM", "getVm"),
        new("kctl get vm {name}", "Show the VM", "getVm"),
        new("kctl get vms", "Show the VMs", "listVms"),
        new("kctl get vms --network <network>", "Show the VMs", "listVms"),
        new("kctl console vm {name}", "Open the console", "openConsole"),
        new("kctl console vm {name} --graphical", "Open the VNC console", "openScreen"),
        new("kctl get snapshots {vm}", "Show the VM", "listSnapshots"),
        new("kctl describe node {name}", "Show the node", "getNode"),
        new("kctl get nodes", "Show the nodes", "listNodes"),
        new("kctl get nodes -o wide", "Show the nodes", "listNodes"),
        new("kctl describe network {name}", "Show the network", "getNetwork"),
        new("kctl get networks", "Show the networks", "listNetworks"),
        new("kctl get networks --all", "Show the networks", "listNetworks"),
        new("kctl get networks -o wide", "Show the networks", "listNetworks"),
        new("kctl get ips --network {network}", "Show the addresses", "listAddresses"),
        new("kctl get nics", "Show the NICs", "listNics"),
        new("kctl get nics -o wide", "Show the NICs", "listNics"),
        new("kctl get nics --network {network}", "Show the NICs", "listNics"),
        new("kctl describe nic <nic> --network {network}", "Show the NICs", "listNics"),
        new("kctl describe group {name}", "Show the firewall group", "getGroup"),
        new("kctl get groups", "Show the firewall groups", "listGroups"),
        new("kctl get disks", "Show the disks", "listDisks"),
        new("kctl get disks {vm}", "Show the disks", "listDisks"),
        new("kctl get images", "Show the images", "listImages"),
        new("kctl get images -o wide", "Show the images", "listImages"),
        new("kctl get schedules", "Show the backup schedules", "listSchedules"),
        new("kctl get backups", "Show the backup schedules", "listSchedules"),
        new("kctl describe schedule <schedule>", "Show the backup schedules", "listSchedules"),
        new("kctl get tasks", "Show the tasks", "listTasks"),
        new("kctl get alerts", "Show the alerts", "listAlerts"),
        new("kctl get users", "Show the users", "listUsers"),
        new("kctl get tokens", "Show the tokens", "listTokens"),
    ];

    private static readonly ImmutableArray<string[]> Patterns = [.. Known.Select(known => known.Command.Split(' '))];

    public static FindingAction? Of(string? command)
    {
        if (command is null)
        {
            return null;
        }

        string[] words = command.Split(' ');
        foreach ((KnownCommand known, string[] pattern) in Known.Zip(Patterns))
        {
            if (pattern.Length == words.Length && pattern.Zip(words).All(p => IsPlaceholder(p.First) ? IsName(p.Second) : p.First == p.Second))
            {
                (string Placeholder, string Word)[] values = [.. pattern.Zip(words).Where(p => IsPlaceholder(p.First))];
                return new FindingAction(command)
                {
                    Label = Filled(known.Label, values),
                    Operation = known.Operation,
                    Arguments = values.Where(v => v.Placeholder[0] == '{')
                        .ToImmutableSortedDictionary(v => v.Placeholder[1..^1], v => v.Word, StringComparer.Ordinal),
                    Body = known.Body is { } body ? Filled(body.Replace('\'', '"'), values) : null,
                };
            }
        }

        return new FindingAction(command);
    }

    private static bool IsPlaceholder(string word) => word[0] is '{' or '<';

    /// <summary>Accepts <c>NAME</c> and <c>NAME@NODE</c>, but no option. These need no escaping in JSON.</summary>
    private static bool IsName(string word) => !word.StartsWith('-') && word.Split('@', 2).All(ObjectName.IsValid);

    private static string Filled(string text, (string Placeholder, string Word)[] values) =>
        values.Aggregate(text, (filled, value) => filled.Replace($"<{value.Placeholder[1..^1]}>", value.Word, StringComparison.Ordinal));
}
