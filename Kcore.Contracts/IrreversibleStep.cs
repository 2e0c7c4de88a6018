using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>A kind of command that cannot be undone. Advice shows such a command only after its condition, and never as <c>Next:</c>.</summary>
/// <remarks>
/// The command and its flags identify a step, because they never change after a release. So this table also covers the advice that
/// consists only of a command, and the corrections of what a user has typed.
/// </remarks>
/// <param name="Command">The program and its subcommands.</param>
/// <param name="Flag">The flag that makes the command irreversible. Null if it always is.</param>
/// <param name="Condition">What the user must know to be true. It continues a sentence that begins with "if".</param>
public sealed record IrreversibleStep(string Command, string? Flag, string Condition)
{
    private const string HostIsOff = "the host of the VM is switched off", StaysLarge = "the disk never has to shrink again";

    /// <summary>With one of these flags, a command changes nothing.</summary>
    private static readonly string[] Previews = ["--help", "--dry-run", "--show"];

    /// <summary>The first step that matches a command counts.</summary>
    public static ImmutableArray<IrreversibleStep> All { get; } =
    [
        new("kctl node remove", "--force", "the node and its guests are gone for good"),
        new("kctl node remove", null, "the node is gone for good"),
        new("kctl node leave", null, "the node should leave the cluster for good"),
        new("kctl node reset", null, "the node should forget its cluster and its networks"),
        new("kctl cluster revoke", null, "no further host needs this token"),
        new("kcored recover", null, "the lost nodes are off and never return with their disks"),
        new("kctl cluster recover-finalize", null, "no guest of a lost node still runs"),
        new("kctl network release-orphans", null, "no guest still uses these addresses"),
        new("kctl failover vm", "--owner-is-off", $"{HostIsOff}, and the VM may lose its latest writes"),
        new("kctl failover vm", "--force", "the VM may lose its latest writes"),
        new("kctl restore vm", "--owner-is-off", HostIsOff),
        new("kctl restore vm", "--replace", "the backup is better than the disks of the VM and their replica"),
        new("kctl set disk", "--size", StaysLarge),
        new("kctl set vm", "--disk", StaysLarge),
        new("kctl backup delete", null, "nobody needs these backups"),
        new("kctl delete vm", null, "nobody needs the VM or its data"),
        new("kctl delete", null, "nobody needs it any more"),
    ];

    /// <summary>Returns the step that a command line performs, also through <c>sudo</c> or <c>ssh</c>. Null if it can be undone.</summary>
    public static IrreversibleStep? Of(string commandLine)
    {
        // ssh gets its command in quotes, and a flag can have its value after an equals sign.
        string[] words = Unwrapped([.. commandLine.Split(' ').Select(word => word.Trim('\''))]);
        string[] flags = [.. words.Select(word => word.Split('=')[0])];
        return words.Any(Previews.Contains) ? null : All.FirstOrDefault(step => step.Matches(words, flags));
    }

    private static string[] Unwrapped(string[] words) => words switch
    {
        ["sudo", .. var command] => Unwrapped(command),
        ["ssh", _, .. var command] => Unwrapped(command),
        _ => words,
    };

    private bool Matches(string[] words, string[] flags) =>
        words.AsSpan().StartsWith(Command.Split(' ')) && (Flag is null || flags.Contains(Flag));
}
