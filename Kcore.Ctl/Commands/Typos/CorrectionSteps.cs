using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using static Kcore.Ctl.Commands.Typos.CorrectionStep;

namespace Kcore.Ctl.Commands.Typos;

/// <summary>Changes one word of an invalid command line. The result may need more changes. The most probable one comes first.</summary>
internal static class CorrectionSteps
{
    /// <summary>Options whose value people write without the option, for example <c>kctl get ips private</c>.</summary>
    private static readonly string[] Implied = ["--network", "--to"];

    public static IEnumerable<CorrectionStep> From(ParseResult parsed, Correction.Line line)
    {
        Command command = parsed.CommandResult.Command;
        ImmutableArray<string> path = [.. line.Path.Select(c => c.Name)];
        ImmutableArray<string> unknown = UnknownWords.Of(parsed);
        if (unknown is not [{ } word, ..] || line.Rest.IndexOf(word) is var at && at < 0)
        {
            return command.Subcommands.Count == 0 ? [] : TooFew(parsed.CommandResult, path, line.Rest);
        }

        ImmutableArray<string> others = line.Rest.RemoveAt(at);
        string? second = unknown.Skip(1).FirstOrDefault(w => !w.StartsWith('-'));
        return UnknownWords.IsOption(word) ? Option(parsed.CommandResult, [.. path, .. line.Rest], path.Length + at)
            : word.Equals("help", StringComparison.OrdinalIgnoreCase) ? [Guess([.. path, .. others, "--help"])]
            : path.IsEmpty ? First(command, word, second, others)
            : command.Subcommands.Count == 0 ? TooMany(parsed.CommandResult, path, line.Rest, at)
            : path is [var noun] && ForeignWords.Kind(noun) is { } kind ? AfterKind(command, kind, word, others)
            : AfterVerb(command, path, word, second, others);
    }

    /// <summary>Completes a group of commands, for example in <c>kctl nodes</c> and <c>kctl cluster</c>.</summary>
    private static IEnumerable<CorrectionStep> TooFew(CommandResult group, ImmutableArray<string> path, ImmutableArray<string> rest)
    {
        if (path is [var noun] && ForeignWords.Kind(noun) is { } kind)
        {
            // The singular can be a verb. A list after kctl backup would look as if a backup had succeeded.
            bool isPlural = group.IdentifierToken.Value.EndsWith('s');
            yield return new CorrectionStep(["get", kind, .. rest], isPlural ? Assumption.None : Assumption.Guess);
        }
        else if (rest.IsEmpty)
        {
            yield return Guess([.. path, group.Command.Subcommands[0].Name]);
        }
    }

    /// <summary>Replaces the first word, for example in <c>kctl inspect vm</c>, <c>kctl vms</c> and <c>kctl drain</c>.</summary>
    private static IEnumerable<CorrectionStep> First(Command root, string word, string? second, ImmutableArray<string> others)
    {
        if (ForeignWords.Verbs.TryGetValue(word, out string? verb))
        {
            yield return Translation([verb, .. others]);
        }

        if (ForeignWords.Kind(word) is { } kind)
        {
            if (second is not null)
            {
                yield return Translation([second, kind, .. others.Remove(second)]);
                yield return Guess(["describe", kind, .. others]);
            }

            yield return new CorrectionStep(["get", kind, .. others], second is null ? Assumption.None : Assumption.Guess);
            yield break;
        }

        (string Group, string Name)[] nested = [.. root.Subcommands.SelectMany(g => g.Subcommands.Where(c => ForeignWords.Kind(c.Name) is null).Select(c => (g.Name, c.Name)))];
        foreach ((string group, string name) in nested.Where(n => n.Name.Equals(word, StringComparison.OrdinalIgnoreCase)))
        {
            yield return Guess([group, name, .. others]);
        }

        string[] known =
        [
            .. root.Subcommands.SelectMany(CommandAliases.NamesOf), .. ForeignWords.Verbs.Keys,
            .. CommandAliases.All.SelectMany(names => names), .. ForeignPhrases.FirstWords,
        ];
        if (WordDistance.Nearest(known, word) is { } near && near != word)
        {
            yield return Guess([near, .. others]);
        }

        if (WordDistance.Nearest([.. nested.Select(n => n.Name)], word) is { } inside)
        {
            yield return Guess([nested.First(n => n.Name == inside).Group, inside, .. others]);
        }
    }

    /// <summary>Corrects <c>kctl network ls</c>, where the verb belongs before the object, and <c>kctl network reclam</c>.</summary>
    private static IEnumerable<CorrectionStep> AfterKind(Command command, string kind, string word, ImmutableArray<string> others)
    {
        // The nearest word would be drain, which does the opposite.
        if (kind == "node" && word.Equals("undrain", StringComparison.OrdinalIgnoreCase))
        {
            yield return Guess(["node", "drain", .. others, "--undo"]);
            yield break;
        }

        // Its own subcommand comes before a verb of other tools: kctl reboot node restarts no VM.
        if (command.Subcommands.Any(c => c.Name == word))
        {
            yield return Guess([command.Name, word, .. others]);
        }

        IEnumerable<Command> top = command.Parents.OfType<Command>().SelectMany(root => root.Subcommands);
        string[] verbs = [.. top.SelectMany(CommandAliases.NamesOf), .. ForeignWords.Verbs.Keys];
        string? verb = verbs.FirstOrDefault(v => v.Equals(word, StringComparison.OrdinalIgnoreCase));
        if (verb is null && WordDistance.Nearest([.. command.Subcommands.Select(c => c.Name)], word) is { } own)
        {
            yield return Guess([command.Name, own, .. others]);
        }

        if ((verb ?? WordDistance.Nearest(verbs, word)) is { } near)
        {
            // Use the verb of kctl here, because the parser would find this command again behind an unknown one.
            ImmutableArray<string> swapped = [ForeignWords.Verbs.GetValueOrDefault(near, near), kind, .. others];
            yield return verb is null ? Guess(swapped) : Translation(swapped);
        }

        yield return Guess(["describe", kind, word, .. others]);
    }

    /// <summary>Corrects the word after a verb, for example in <c>kctl get pods</c>, <c>kctl get netwroks</c> and <c>kctl stop web-01</c>.</summary>
    private static IEnumerable<CorrectionStep> AfterVerb(
        Command command, ImmutableArray<string> path, string word, string? second, ImmutableArray<string> others)
    {
        string[] names = [.. command.Subcommands.SelectMany(CommandAliases.NamesOf)];

        // kubectl also takes the kind and the name as one word.
        if (word.Split('/') is [var prefix, var name] && ForeignWords.Kind(prefix) is not null)
        {
            yield return Translation([.. path, prefix, name, .. others]);
        }

        if (path is ["get"] && names.Contains($"{word}s"))
        {
            yield return Translation([.. path, $"{word}s", .. others]);
        }

        // A single word is a name, also if it resembles a kind as node-b does.
        if (path is ["describe"] && second is null && ForeignWords.Kind(word) is null)
        {
            yield return new CorrectionStep([.. path, "vm", word, .. others], Assumption.Kind);
        }

        if (ForeignWords.Kind(word) is { } kind)
        {
            if (names.Contains(kind))
            {
                yield return Translation([.. path, kind, .. others]);
            }
            else if (ForeignWords.Pairs.TryGetValue((path[0], kind), out string? pair))
            {
                if (!pair.StartsWith("get ", StringComparison.Ordinal))
                {
                    yield return Guess([.. pair.Split(' '), .. others]);
                }

                yield return Guess([.. pair.Split(' ')]);
            }
        }

        // A word with a digit is the name of an object rather than a misspelled command.
        if (!word.Any(char.IsAsciiDigit) && WordDistance.Nearest([.. names.Where(n => n.Length > 2)], word) is { } near)
        {
            yield return Guess([.. path, near, .. others]);
        }

        // Most objects are VMs. The other kinds are listed if the command does not accept one.
        bool mayBeVm = path is ["describe" or "delete" or "set" or "move" or "wait"] || (path is ["get"] && word.Any(char.IsAsciiDigit));
        if (mayBeVm && ForeignWords.Kind(word) is null)
        {
            yield return Guess([.. path, "vm", word, .. others]);
        }

        if (command.Subcommands is [var only] && ForeignWords.Kind(word) is null)
        {
            yield return Guess([.. path, only.Name, word, .. others]);
        }

        if (path is ["cluster"])
        {
            yield return Translation([word, .. others]);
        }
    }

    /// <summary>Finds the place of a word that a complete command does not accept.</summary>
    private static IEnumerable<CorrectionStep> TooMany(
        CommandResult command, ImmutableArray<string> path, ImmutableArray<string> rest, int at)
    {
        string word = rest[at];
        if (at > 0 && rest[at - 1].StartsWith("--", StringComparison.Ordinal) && BooleanText.Parse(word) is { } value)
        {
            yield return Guess([.. path, .. rest[..(at - 1)], $"{rest[at - 1]}={(value ? "true" : "false")}", .. rest[(at + 1)..]]);
        }

        foreach (string option in Implied.Where(name => command.Command.Options.Any(o => o.Name == name && command.GetResult(o) is null)))
        {
            // The word is certainly a network only where the command needs one.
            ImmutableArray<string> words = [.. path, .. rest.Insert(at, option)];
            yield return path is ["get", "ips"] ? Translation(words) : Guess(words);
        }

        // The unknown word can also stand before the command, for example in kctl clustr status.
        IEnumerable<Command> groups = command.Command.Parents.OfType<Command>().SelectMany(root => root.Subcommands).Where(c => c.Subcommands.Count > 0);
        if (path is [var name] && WordDistance.Nearest([.. groups.Select(c => c.Name)], word) is { } group)
        {
            yield return Guess([group, name, .. rest.RemoveAt(at)]);
        }

        if (path is ["get", var kind])
        {
            yield return Guess(["describe", kind, .. rest]);
        }
    }

    private static IEnumerable<CorrectionStep> Option(CommandResult command, ImmutableArray<string> args, int at)
    {
        string[] parts = args[at].Split('=', 2);
        string flag = parts[0].TrimStart('-', '–', '—');
        string value = parts.Length > 1 ? $"={parts[1]}" : "";
        ImmutableArray<string> known = Options(command), others = args.RemoveAt(at);
        if (known.Contains(flag))
        {
            // A flag with its two dashes was only in the wrong place.
            yield return parts[0] == $"--{flag}" ? Translation(args) : Guess(args.SetItem(at, $"--{flag}{value}"));
        }

        foreach (string counterpart in ForeignWords.Flags.GetValueOrDefault(flag, []))
        {
            if (counterpart.Length == 0)
            {
                yield return ForeignWords.MeansAll(flag) ? Translation(others) : Guess(others);
            }
            else if (known.Contains(counterpart.Split(' ')[0][2..]))
            {
                yield return Translation(others.InsertRange(at, (counterpart + value).Split(' ')));
            }
        }

        if ((flag.Length > 2 || args[at].StartsWith("--", StringComparison.Ordinal)) && WordDistance.Nearest([.. known.Where(k => k.Length > 2)], flag) is { } near)
        {
            yield return Guess(args.SetItem(at, $"--{near}{value}"));
        }

        // The option may stand before the command that it belongs to.
        if (command.Command.Subcommands.Count > 0 && at < args.Length - 1)
        {
            yield return Translation(others.Add(args[at]));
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
}
