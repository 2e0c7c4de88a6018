using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Typos;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands;

/// <summary>
/// Adds the kind of object where only one is possible, or was in older versions: <c>kctl stop web-01</c> means <c>kctl stop vm web-01</c>.
/// Removes it where it is not part of the command: <c>kctl logs vm web-01</c>.
/// </summary>
internal static class ImpliedKind
{
    public static ImmutableArray<string> Add(RootCommand root, ImmutableArray<string> words)
    {
        if (words is ["list" or "ls", .. var flags] && NamesNoKind(root, flags))
        {
            return words.Insert(1, "vms");
        }

        Command? command = root.Subcommands.FirstOrDefault(c => c.Name == words.FirstOrDefault());
        if (command is null || words is not [_, var word, ..] || word.StartsWith('-'))
        {
            return words;
        }

        if (command.Name is "logs" or "ssh")
        {
            bool hasKind = ForeignWords.Kind(word) == "vm" && words.Length > 2 && !words[2].StartsWith('-');
            return hasKind ? words.RemoveAt(1) : words;
        }

        // In kctl snapshot list and kctl snapshot delete web-01 old, the second word is a verb and no VM.
        // A backup with a target keeps its released meaning, whatever the name of the VM.
        bool hasTarget = command.Name == "backup" && words.Any(given => given.Split('=')[0] == "--to");
        bool isPhrase = !hasTarget && ForeignPhrases.Translate(words).Any();
        if (Of(command) is not { } implied || ForeignWords.Kind(word) is not null || isPhrase)
        {
            return words;
        }

        // A user who mistypes the kind gets a suggestion instead. Older versions of backup and restore had only the subcommand vm,
        // so a VM may have a name that resembles one of the others.
        string[] names = [.. command.Subcommands.SelectMany(CommandAliases.NamesOf)];
        string[] mistypable = command.Name is "backup" or "restore" ? ["vm", "vms"] : names;
        return names.Contains(word) || WordDistance.Nearest(mistypable, word) is not null ? words : words.Insert(1, implied);
    }

    /// <summary>Returns the kind that users may leave out after a verb, or null.</summary>
    public static string? Of(Command verb) => verb switch
    {
        { Subcommands: [var only] } => only.Name,
        { Name: "attach" or "detach" } => "nic",
        { Name: "backup" or "restore" } => "vm",
        _ => null,
    };

    /// <summary>True if the words after <c>kctl list</c> are at most flags.</summary>
    private static bool NamesNoKind(RootCommand root, ImmutableArray<string> words)
    {
        if (words is [var first, ..] && !first.StartsWith('-'))
        {
            return false;
        }

        ParseResult parsed = root.Parse(["get", .. words]);
        return parsed.CommandResult.Command.Name == "get" && parsed.Action is not HelpWithExamples;
    }
}
