using System.CommandLine;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Arguments;

/// <summary>Accepts yes and no after a flag. The parser of the command line accepts only true and false.</summary>
internal static class BooleanFlag
{
    /// <summary>Converts <c>--isolated=yes</c> to <c>--isolated=true</c> if <c>--isolated</c> is a flag of any command.</summary>
    public static string Normalise(Command root, string word) =>
        word.Split('=', 2) is [['-', ..] name, var text] && BooleanText.Parse(text) is { } value && IsFlag(root, name) ? $"{name}={(value ? "true" : "false")}" : word;

    private static bool IsFlag(Command command, string name) =>
        command.Options.Any(o => o is Option<bool> or Option<bool?> && (o.Name == name || o.Aliases.Contains(name)))
        || command.Subcommands.Any(c => IsFlag(c, name));
}
