using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands;

/// <summary>
/// Adds the kind of object where only one is possible, or was in older versions: <c>kctl stop web-01</c> means <c>kctl stop vm web-01</c>. Removes it where it is not part
/// of the command: <c>kctl logs vm web-01</c>.
/// </summary>
internal static class ImpliedKind
{
    public static ImmutableArray<string> Add(RootCommand root, ImmutableArray<string> words)
    {
        if (words is not [var verb, var word, ..] || word.StartsWith('-') || root.Subcommands.FirstOrDefault(c => c.Name == verb) is not { } command)
        {
            return words;
        }

        string? implied = command.Subcommands is [var only] ? only.Name : command.Name is "attach" or "detach" ? "nic" : null;
        if (command.Name is "backup" or "restore" && command.Subcommands.All(c => c.Name != word) && ForeignWords.Kind(word) is null
            && WordDistance.Nearest(["vm", "vms"], word) is null)
        {
            // Older versions had only this subcommand, so a VM may have a name that resembles one of the others.
            return words.Insert(1, "vm");
        }

        // Whoever mistypes the kind gets a suggestion instead.
        return implied is not null && ForeignWords.Kind(word) is null && WordDistance.Nearest([.. command.Subcommands.SelectMany(c => c.Aliases.Prepend(c.Name))], word) is null ? words.Insert(1, implied)
            : command.Name is "logs" or "ssh" && ForeignWords.Kind(word) == "vm" && words.Length > 2 && !words[2].StartsWith('-') ? words.RemoveAt(1)
            : words;
    }
}
