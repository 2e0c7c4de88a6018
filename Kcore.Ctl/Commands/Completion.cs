using System.Collections.Immutable;
using System.CommandLine;

namespace Kcore.Ctl.Commands;

/// <summary>
/// Answers the completion scripts of the shells. <c>kctl __complete WORD...</c> prints how the last word can continue: one candidate per line, followed by a tab and its
/// description.
/// </summary>
internal static class Completion
{
    public const string Verb = "__complete";

    /// <summary>The answer if the word is the name of a file, which the shell completes itself.</summary>
    public const string File = ":file";

    /// <summary>The aliases that are terms of their own. Abbreviations and plurals would only lengthen the lists.</summary>
    private static readonly ImmutableArray<string> _offeredAliases = ["migrate"];

    /// <summary>The values of options and arguments that accept only some words.</summary>
    private static readonly ImmutableDictionary<string, string> _values = ImmutableDictionary.CreateRange(StringComparer.Ordinal,
    [
        KeyValuePair.Create("--output", "table wide json yaml name"),
        KeyValuePair.Create("--type", "nat bridge vxlan routed"),
        KeyValuePair.Create("--encryption", "none wireguard"),
        KeyValuePair.Create("--address-reuse", "never quarantine"),
        KeyValuePair.Create("--adopt", "any reserved off"),
        KeyValuePair.Create("--role", "viewer operator admin"),
        KeyValuePair.Create("--restart", "on-failure always never"),
        KeyValuePair.Create("--hypervisor", "qemu cloud-hypervisor"),
        KeyValuePair.Create("--state", string.Join(' ', VmSelection.States).ToLowerInvariant()),
        KeyValuePair.Create("--sort", VmSelection.SortNames),
        KeyValuePair.Create("--for", "running stopped failed ready alive deleted"),
        KeyValuePair.Create("SHELL", "bash zsh fish"),
        KeyValuePair.Create("KIND", "guests nodes disks storages"),
        KeyValuePair.Create("SUBJECT", "vm"),
        KeyValuePair.Create("HOW", "none wireguard"),
    ]);

    /// <param name="words">The words after <c>kctl</c>, up to the cursor. The last one can be empty.</param>
    /// <param name="existing">Returns the names of all objects of a kind.</param>
    public static IEnumerable<string> Of(RootCommand root, ImmutableArray<string> words, Func<string, IEnumerable<string>> existing)
    {
        if (words is ["help", .. { Length: > 0 } explained])
        {
            words = explained;
        }

        // Bash passes `--network=private` as three words.
        string last = words is [.., var word] && word != "=" ? word : "";
        Command command = root;
        Command? group = null;
        Option? open = null;
        int given = 0;
        foreach (string before in words.Take(words.Length - 1).Where(w => w != "="))
        {
            if (open is not null)
            {
                open = null;
            }
            else if (before.StartsWith('-'))
            {
                open = OptionsOf(root, command).FirstOrDefault(o => (o.Name == before || o.Aliases.Contains(before)) && o.ValueType != typeof(bool) && o.ValueType != typeof(bool?));
            }
            else if (command.Subcommands.FirstOrDefault(c => c.Name == before || c.Aliases.Contains(before)) is { } below)
            {
                (group, command) = (command, below);
            }
            else
            {
                given++;
            }
        }

        IEnumerable<string> found = open is not null ? ValuesOf(open.Name, ObjectNames.KindOf(open), existing)
            : last.StartsWith('-') ? OptionsOf(root, command).SelectMany(Candidates)
            : command.Subcommands.Where(c => !c.Hidden).SelectMany(Candidates).Concat(
                command.Arguments.ElementAtOrDefault(Math.Min(given, command.Arguments.Count - 1)) is { } argument && (given < command.Arguments.Count || argument.Arity.MaximumNumberOfValues > 1)
                    ? ValuesOf(argument.Name, ObjectNames.KindOf(argument, command, group), existing)
                    : []);
        return found.Where(f => f == File || f.StartsWith(last, StringComparison.OrdinalIgnoreCase));
    }

    private static IEnumerable<string> Candidates(Symbol symbol) =>
        _offeredAliases.Where(alias => symbol is Command command && command.Aliases.Contains(alias))
            .Prepend(symbol.Name).Select(name => $"{name}\t{symbol.Description}");

    private static IEnumerable<Option> OptionsOf(RootCommand root, Command command) => command.Options.Concat(command.Parents.OfType<Command>().Append(root).SelectMany(c => c.Options.Where(o => o.Recursive))).Distinct().Where(o => !o.Hidden);

    private static IEnumerable<string> ValuesOf(string name, string kind, Func<string, IEnumerable<string>> existing) =>
        _values.TryGetValue(name, out string? values) ? values.Split(' ')
        : name is "FILE" || kind is "file" or "path" or "directory" or "key" ? [File]
        : kind.Length > 0 ? existing(kind) : [];
}
