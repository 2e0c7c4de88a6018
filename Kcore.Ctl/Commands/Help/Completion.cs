using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Ctl.Commands.Vms;

namespace Kcore.Ctl.Commands.Help;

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

        words = Normalise(root, words);
        string last = words.LastOrDefault("");
        Command command = root;
        Command? group = null;
        Option? open = null;
        int given = 0;
        foreach (string before in words.SkipLast(1))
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

        if (open is not null)
        {
            return Matching(ValuesOf(open.Name, ObjectNames.KindOf(open), existing), last);
        }

        if (last.StartsWith('-'))
        {
            return Matching(OptionsOf(root, command).SelectMany(Candidates), last);
        }

        if (command.Subcommands.Count > 0)
        {
            // If no kind begins with the word, it is the name in kctl stop web-01.
            string[] kinds = Matching(command.Subcommands.Where(c => !c.Hidden).SelectMany(Candidates), last);
            bool takesVm = group == root && given == 0 && (command.Name == "describe" || ImpliedKind.Of(command) == "vm");
            return kinds.Length == 0 && takesVm ? Matching(existing("vm"), last) : kinds;
        }

        Argument? argument = command.Arguments.ElementAtOrDefault(given)
            ?? command.Arguments.LastOrDefault(a => a.Arity.MaximumNumberOfValues > 1);
        if (argument is null)
        {
            return [];
        }

        // Rollback and clone also take VM/SNAPSHOT.
        bool isSnapshot = given == 0 && group?.Name is "rollback" or "clone" && last.Contains('/', StringComparison.Ordinal);
        return Matching(ValuesOf(argument.Name, isSnapshot ? "snapshot" : ObjectNames.KindOf(argument, command, group), existing), last);
    }

    /// <summary>Returns the words as the parser takes them. The last one is still the word at the cursor.</summary>
    public static ImmutableArray<string> Normalise(RootCommand root, ImmutableArray<string> words)
    {
        // Bash passes `--network=private` as three words.
        words = [.. words.SkipLast(1).Where(word => word != "="), .. words.TakeLast(1).Select(word => word == "=" ? "" : word)];

        // An unfinished second word can still become a kind.
        return words.Length > 2 ? ImpliedKind.Add(root, words) : words;
    }

    private static string[] Matching(IEnumerable<string> candidates, string start) =>
        [.. candidates.Where(candidate => candidate == File || candidate.StartsWith(start, StringComparison.OrdinalIgnoreCase))];

    private static IEnumerable<string> Candidates(Symbol symbol) =>
        _offeredAliases.Where(alias => symbol is Command command && command.Aliases.Contains(alias))
            .Prepend(symbol.Name).Select(name => $"{name}\t{symbol.Description}");

    private static IEnumerable<Option> OptionsOf(RootCommand root, Command command) => command.Options.Concat(command.Parents.OfType<Command>().Append(root).SelectMany(c => c.Options.Where(o => o.Recursive))).Distinct().Where(o => !o.Hidden);

    private static IEnumerable<string> ValuesOf(string name, string kind, Func<string, IEnumerable<string>> existing) =>
        _values.TryGetValue(name, out string? values) ? values.Split(' ')
        : name is "FILE" || kind is "file" or "path" or "directory" or "dir" or "key" or "iso" ? [File]
        : ObjectNames.IsKind(kind) ? existing(kind) : [];
}
