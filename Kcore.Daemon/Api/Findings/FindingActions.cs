using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Api.Findings;

/// <summary>Finds the operation of the API that does the same as a command, so that a client can draw a button.</summary>
internal static class FindingActions
{
    /// <summary>Each word in braces is an argument of the operation.</summary>
    public static readonly ImmutableArray<(string Command, string Label, string Operation)> Known =
    [
        ("kctl failover vm {name}", "Fail over", "failOverVm"),
        ("kctl start vm {name}", "Start", "startVm"),
        ("kctl describe vm {name}", "Show the VM", "getVm"),
        ("kctl describe node {name}", "Show the node", "getNode"),
        ("kctl describe network {name}", "Show the network", "getNetwork"),
        ("kctl describe group {name}", "Show the firewall group", "getGroup"),
        ("kctl restore vm {vm} --schedule {name}", "Restore", "restoreBackup"),
        ("kctl set token {name} --expires 90d", "Renew the token", "renewToken"),
        ("kctl cluster recover-finalize", "Release the addresses", "finalizeRecovery"),
        ("kctl cluster status", "Show the voters", "getCluster"),
        ("kctl get vms", "Show the VMs", "listVms"),
        ("kctl get nodes", "Show the nodes", "listNodes"),
        ("kctl get disks", "Show the disks", "listDisks"),
        ("kctl get tasks", "Show the tasks", "listTasks"),
        ("kctl get alerts", "Show the alerts", "listAlerts"),
        ("kctl top", "Show the usage", "getUsage"),
    ];

    public static FindingAction? Of(string? command)
    {
        if (command is null)
        {
            return null;
        }

        string[] words = command.Split(' ');
        foreach ((string known, string label, string operation) in Known)
        {
            string[] pattern = known.Split(' ');
            if (pattern.Length == words.Length && pattern.Zip(words).All(p => p.First == p.Second || (p.First[0] == '{' && ObjectName.IsValid(p.Second))))
            {
                ImmutableSortedDictionary<string, string> arguments = pattern.Zip(words).Where(p => p.First[0] == '{')
                    .ToImmutableSortedDictionary(p => p.First[1..^1], p => p.Second, StringComparer.Ordinal);
                return new FindingAction(command) { Label = label, Operation = operation, Arguments = arguments };
            }
        }

        return new FindingAction(command);
    }
}
