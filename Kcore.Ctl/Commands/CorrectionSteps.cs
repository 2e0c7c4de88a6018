using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands;

/// <summary>Changes one word of an invalid command line. The result may need more changes. The most probable one comes first.</summary>
internal static class CorrectionSteps
{
    /// <summary>Options whose value people write without the option, for example <c>kctl get ips private</c>.</summary>
    private static readonly string[] Implied = ["--network", "--to"];

    public static IEnumerable<ImmutableArray<string>> From(ParseResult parsed, Correction.Line line)
    {
        Command command = parsed.CommandResult.Command;
        ImmutableArray<string> path = [.. line.Path.Select(c => c.Name)];
        ImmutableArray<string> unknown = UnknownWords.Of(parsed);
        if (unknown is not [{ } word, ..] || line.Rest.IndexOf(word) is var at && at < 0)
        {
            return command.Subcommands.Count == 0 ? []
                : path is [var group] && ForeignWords.Kind(group) is { } listed ? [["get", listed, .. line.Rest]]
                : line.Rest.IsEmpty ? [[.. path, command.Subcommands[0].Name]]
                : [];
        }

        ImmutableArray<string> others = line.Rest.RemoveAt(at);
        string? second = unknown.Skip(1).FirstOrDefault(w => !w.StartsWith('-'));
        return UnknownWords.IsOption(word) ? Option(parsed.CommandResult, [.. path, .. line.Rest], path.Length + at)
            : word.Equals("help", StringComparison.OrdinalIgnoreCase) ? [[.. path, .. others, "--help"]]
            : path.IsEmpty ? First(command, word, second, others)
            : command.Subcommands.Count == 0 ? TooMany(parsed.CommandResult, path, line.Rest, at)
            : path is [var noun] && ForeignWords.Kind(noun) is { } kind ? AfterKind(command, kind, word, others)
            : AfterVerb(command, path, word, others);
    }

    /// <summary>Replaces the first word, for example in <c>kctl list vms</c>, <c>kctl vm ls</c> and <c>kctl drain</c>.</summary>
    private static IEnumerable<ImmutableArray<string>> First(Command root, string word, string? second, ImmutableArray<string> others)
    {
        if (ForeignWords.Phrases.TryGetValue(word, out ImmutableArray<string> phrases))
        {
            ImmutableArray<string> rest = second is not null && ForeignWords.Kind(second) == "vm" ? others.Remove(second) : others;
            foreach (string phrase in phrases)
            {
                if (!phrase.EndsWith('*'))
                {
                    yield return [.. phrase.Split(' '), .. rest];
                }
                else if (rest is [var first, ..] && !UnknownWords.IsOption(first))
                {
                    yield return [.. phrase.Split(' ')[..^1], .. rest];
                }
            }

            yield return [.. phrases[^1].Split(' ')];
        }

        if (ForeignWords.Verbs.TryGetValue(word, out string? verb))
        {
            yield return [verb, .. others];
        }

        if (ForeignWords.Kind(word) is { } kind)
        {
            if (second is not null)
            {
                yield return [second, kind, .. others.Remove(second)];
                yield return ["describe", kind, .. others];
            }

            yield return ["get", kind, .. others];
            yield break;
        }

        (string Group, string Name)[] nested = [.. root.Subcommands.SelectMany(g => g.Subcommands.Where(c => ForeignWords.Kind(c.Name) is null).Select(c => (g.Name, c.Name)))];
        foreach ((string group, string name) in nested.Where(n => n.Name.Equals(word, StringComparison.OrdinalIgnoreCase)))
        {
            yield return [group, name, .. others];
        }

        string[] known = [.. root.Subcommands.SelectMany(Names), .. ForeignWords.Verbs.Keys, .. ForeignWords.Phrases.Keys, .. CommandAliases.All.SelectMany(names => names)];
        if (WordDistance.Nearest(known, word) is { } near)
        {
            yield return [near, .. others];
        }

        if (WordDistance.Nearest([.. nested.Select(n => n.Name)], word) is { } inside)
        {
            yield return [nested.First(n => n.Name == inside).Group, inside, .. others];
        }
    }

    /// <summary>Corrects <c>kctl network ls</c>, where the verb belongs before the object, and <c>kctl network reclam</c>.</summary>
    private static IEnumerable<ImmutableArray<string>> AfterKind(Command command, string kind, string word, ImmutableArray<string> others)
    {
        // The nearest word would be drain, which does the opposite.
        if (kind == "node" && word.Equals("undrain", StringComparison.OrdinalIgnoreCase))
        {
            yield return ["node", "drain", .. others, "--undo"];
            yield break;
        }

        // Its own subcommand comes before a verb of other tools: kctl reboot node restarts no VM.
        if (command.Subcommands.Any(c => c.Name == word))
        {
            yield return [command.Name, word, .. others];
        }

        string[] verbs = [.. command.Parents.OfType<Command>().SelectMany(root => root.Subcommands).SelectMany(Names), .. ForeignWords.Verbs.Keys];
        string? verb = verbs.FirstOrDefault(v => v.Equals(word, StringComparison.OrdinalIgnoreCase));
        if (verb is null && WordDistance.Nearest([.. command.Subcommands.Select(c => c.Name)], word) is { } own)
        {
            yield return [command.Name, own, .. others];
        }

        if ((verb ?? WordDistance.Nearest(verbs, word)) is { } near)
        {
            // Use the verb of kctl here, because the parser would find this command again behind an unknown one.
            yield return [ForeignWords.Verbs.GetValueOrDefault(near, near), kind, .. others];
        }

        yield return ["describe", kind, word, .. others];
    }

    /// <summary>Corrects the word after a verb, for example in <c>kctl get pods</c>, <c>kctl get netwroks</c> and <c>kctl stop web-01</c>.</summary>
    private static IEnumerable<ImmutableArray<string>> AfterVerb(Command command, ImmutableArray<string> path, string word, ImmutableArray<string> others)
    {
        if (ForeignWords.Kind(word) is { } kind)
        {
            if (command.Subcommands.SelectMany(Names).Contains(kind))
            {
                yield return [.. path, kind, .. others];
            }
            else if (ForeignWords.Pairs.TryGetValue((path[0], kind), out string? pair))
            {
                if (!pair.StartsWith("get ", StringComparison.Ordinal))
                {
                    yield return [.. pair.Split(' '), .. others];
                }

                yield return [.. pair.Split(' ')];
            }
        }

        // A word with a digit is the name of an object rather than a misspelled command.
        if (!word.Any(char.IsAsciiDigit) && WordDistance.Nearest([.. command.Subcommands.SelectMany(Names).Where(n => n.Length > 2)], word) is { } near)
        {
            yield return [.. path, near, .. others];
        }

        // Most objects are VMs. The other kinds are listed if the command does not accept one.
        if (path is ["describe" or "delete" or "set" or "move" or "wait"] && ForeignWords.Kind(word) is null)
        {
            yield return [.. path, "vm", word, .. others];
        }

        if (command.Subcommands is [var only] && ForeignWords.Kind(word) is null)
        {
            yield return [.. path, only.Name, word, .. others];
        }

        if (path is ["cluster"])
        {
            yield return word is "ls" or "show" or "get" or "list" ? ["cluster", "status"] : [word, .. others];
        }
    }

    /// <summary>Finds the place of a word that a complete command does not accept.</summary>
    private static IEnumerable<ImmutableArray<string>> TooMany(CommandResult command, ImmutableArray<string> path, ImmutableArray<string> rest, int at)
    {
        string word = rest[at];
        if (at > 0 && rest[at - 1].StartsWith("--", StringComparison.Ordinal) && BooleanText.Parse(word) is { } value)
        {
            yield return [.. path, .. rest[..(at - 1)], $"{rest[at - 1]}={(value ? "true" : "false")}", .. rest[(at + 1)..]];
        }

        foreach (string option in Implied.Where(name => command.Command.Options.Any(o => o.Name == name && command.GetResult(o) is null)))
        {
            yield return [.. path, .. rest.Insert(at, option)];
        }

        // The unknown word can also stand before the command, for example in kctl clustr status.
        IEnumerable<Command> groups = command.Command.Parents.OfType<Command>().SelectMany(root => root.Subcommands).Where(c => c.Subcommands.Count > 0);
        if (path is [var name] && WordDistance.Nearest([.. groups.Select(c => c.Name)], word) is { } group)
        {
            yield return [group, name, .. rest.RemoveAt(at)];
        }

        if (path is ["get", var kind])
        {
            yield return ["describe", kind, .. rest];
        }
    }

    private static IEnumerable<ImmutableArray<string>> Option(CommandResult command, ImmutableArray<string> args, int at)
    {
        string[] parts = args[at].Split('=', 2);
        string flag = parts[0].TrimStart('-', '–', '—');
        string value = parts.Length > 1 ? $"={parts[1]}" : "";
        ImmutableArray<string> known = Options(command), others = args.RemoveAt(at);
        if (known.Contains(flag))
        {
            yield return args.SetItem(at, $"--{flag}{value}");
        }

        foreach (string counterpart in ForeignWords.Flags.GetValueOrDefault(flag, []))
        {
            if (counterpart.Length == 0)
            {
                yield return others;
            }
            else if (known.Contains(counterpart.Split(' ')[0][2..]))
            {
                yield return others.InsertRange(at, (counterpart + value).Split(' '));
            }
        }

        if ((flag.Length > 2 || args[at].StartsWith("--", StringComparison.Ordinal)) && WordDistance.Nearest([.. known.Where(k => k.Length > 2)], flag) is { } near)
        {
            yield return args.SetItem(at, $"--{near}{value}");
        }

        // The option may stand before the command that it belongs to.
        if (command.Command.Subcommands.Count > 0 && at < args.Length - 1)
        {
            yield return others.Add(args[at]);
        }
    }

    /// <summary>Returns the long options that a command accepts, without their dashes.</summary>
    private static ImmutableArray<string> Options(CommandResult command)
    {
        var known = ImmutableArray.CreateBuilder<string>();
        for (SymbolResult? at = command; at is CommandResult result; at = result.Parent)
        {
            known.AddRange(
                from option in result.Command.Options
                where !option.Hidden && (option.Recursive || at == command)
                from name in option.Aliases.Prepend(option.Name)
                where name.StartsWith("--", StringComparison.Ordinal)
                select name[2..]);
        }

        return known.ToImmutable();
    }

    private static IEnumerable<string> Names(Command command) => command.Aliases.Prepend(command.Name);
}
