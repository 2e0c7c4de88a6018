using System.Collections.Immutable;
using System.CommandLine;

namespace Kcore.Ctl.Commands;

/// <summary>The other names that commands and objects have.</summary>
internal static class CommandAliases
{
    /// <summary>Each line lists names with the same meaning. A command with one of these names also accepts the others.</summary>
    public static readonly ImmutableArray<ImmutableArray<string>> All =
    [
        ["get", "ls", "list"],
        ["describe", "show"],
        ["delete", "rm"],
        ["move", "migrate"],
        ["vm", "vms"],
        ["network", "networks", "net"],
        ["node", "nodes", "no", "host", "hosts"],
        ["nic", "nics", "ni"],
        ["image", "images"],
        ["snapshot", "snapshots"],
        ["disk", "disks"],
        ["storage", "storages"],
        ["device", "devices"],
        ["ip", "ips"],
        ["backup", "backups"],
        ["schedule", "schedules"],
        ["alert", "alerts"],
    ];

    /// <summary>Returns the name of a command, followed by its other names.</summary>
    public static IEnumerable<string> NamesOf(Command command) => command.Aliases.Prepend(command.Name);

    public static void AddTo(Command parent)
    {
        foreach (Command command in parent.Subcommands)
        {
            foreach (ImmutableArray<string> names in All)
            {
                if (names.Contains(command.Name))
                {
                    foreach (string name in names.Remove(command.Name))
                    {
                        command.Aliases.Add(name);
                    }
                }
            }

            // Released versions called a schedule a backup. The verb backup does not get the other name.
            if (command.Name is "schedule" or "schedules")
            {
                command.Aliases.Add("backup");
                command.Aliases.Add("backups");
            }

            AddTo(command);
        }
    }
}
