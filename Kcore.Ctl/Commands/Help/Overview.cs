using System.Collections.Immutable;
using System.CommandLine;

namespace Kcore.Ctl.Commands.Help;

/// <summary>The commands in groups, as <c>kctl --help</c> and the manual page list them.</summary>
internal static class Overview
{
    public const string Summary = "Manages the virtual machines and networks of a Kcore cluster, through the daemon of this host. A node is a host of the cluster, and a guest is a VM or container.";

    public static readonly ImmutableArray<(string Title, ImmutableArray<string> Commands)> Groups =
    [
        ("Virtual machines and networks", ["create", "apply", "get", "describe", "set", "delete", "wait", "cancel"]),
        ("Virtual machines",
            ["start", "stop", "restart", "console", "logs", "ssh", "rename", "clone", "move", "failover", "snapshot", "rollback", "backup", "restore",
                "import", "export", "pull"]),
        ("Disks, addresses and network interfaces of guests (NICs)", ["attach", "detach", "publish", "unpublish", "reserve", "unreserve", "network"]),
        ("Hosts and the cluster", ["node", "cluster", "discover", "confirm"]),
        ("Health", ["status", "acknowledge", "doctor", "trace", "plan", "top", "events"]),
        ("Other", ["ui", "inventory", "version", "completion", "help"]),
    ];

    public static readonly ImmutableArray<(int Code, string Meaning)> ExitCodes =
    [
        (0, "done"),
        (1, "internal error"),
        (2, "wrong usage, InvalidArgument"),
        (3, "NotFound"),
        (4, "AlreadyExists, FailedPrecondition or ResourceExhausted"),
        (5, "PermissionDenied"),
        (6, "kcored is not reachable"),
        (7, "timed out, the change remains"),
        (8, "partial: some nodes or VMs are not ready"),
        (9, "a problem was found (status, doctor)"),
        (10, "there are changes (plan)"),
        (11, "Unavailable: try again"),
        (130, "interrupted"),
    ];

    public static void Write(RootCommand root, TextWriter output)
    {
        output.WriteLine($"{Summary}\n\nUsage:\n  kctl COMMAND [options]");
        foreach ((string title, ImmutableArray<string> commands) in Groups)
        {
            output.WriteLine($"\n{title}:");
            foreach (Command command in commands.Select(name => root.Subcommands.Single(c => c.Name == name)))
            {
                output.WriteLine($"  {command.Name,-16}{FirstSentence(command.Description ?? "")}");
            }
        }

        output.WriteLine("\nOptions:");
        foreach (Option option in root.Options)
        {
            output.WriteLine($"  {string.Join(", ", NamesOf(option)),-16}{option.Description}");
        }

        output.WriteLine("\nkctl COMMAND --help explains a command, with examples. man kctl has everything, also the exit codes.\nTo use kctl on another computer, set KCORE_HOST=ssh://root@HOST there.\n");
    }

    public static string FirstSentence(string text) => text.IndexOf(". ", StringComparison.Ordinal) is > 0 and var end ? text[..(end + 1)] : text;

    /// <summary>Returns the name of an option, and its other names. Those in the style of other systems, such as <c>/h</c>, are left out.</summary>
    public static IEnumerable<string> NamesOf(Option option) => option.Aliases.Where(a => a.StartsWith('-') && a != "-?").Order(StringComparer.Ordinal).Prepend(option.Name).Distinct();
}
