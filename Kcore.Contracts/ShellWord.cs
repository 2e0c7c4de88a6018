namespace Kcore.Contracts;

/// <summary>Writes a word of a command so that it can be pasted into a shell.</summary>
public static class ShellWord
{
    public static string Of(string word) =>
        word is [not '~', ..] && word.All(c => char.IsAsciiLetterOrDigit(c) || "-_./:=@,+%~".Contains(c, StringComparison.Ordinal))
            ? word
            : $"'{word.Replace("'", "'\\''", StringComparison.Ordinal)}'";
}
