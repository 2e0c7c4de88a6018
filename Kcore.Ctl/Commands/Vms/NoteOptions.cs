using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The options of <c>kctl create vm</c> and <c>kctl set vm</c> for the labels. The daemon validates them.</summary>
internal static class NoteOptions
{
    public static Option<string[]> Labels() =>
        new("--label") { Description = "a label such as env=prod, for kctl get vms -l; repeatable", HelpName = "KEY=VALUE" };

    public static Option<string[]> Removals() => new("--remove-label") { Description = "remove the label with this key; repeatable", HelpName = "LABEL" };

    /// <summary>Returns the labels of all occurrences of an option. Null if it is not given.</summary>
    /// <exception cref="ProblemException">A value is empty.</exception>
    public static ImmutableSortedDictionary<string, string>? Read(ParseResult parsed, Option<string[]> option) =>
        parsed.GetValue(option) is not { Length: > 0 } given ? null
        : Array.Exists(given, text => LabelText.Parse(text).IsEmpty)
            ? throw CommandFailure.Invalid(
                $"{option.Name} needs a value", parsed.HelpCommand())
        : LabelText.Parse(string.Join(',', given));
}
