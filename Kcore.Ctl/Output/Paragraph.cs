using System.Text.RegularExpressions;

namespace Kcore.Ctl.Output;

/// <summary>Writes a text that a terminal gets wrapped at words. Files and pipes get one line.</summary>
internal static partial class Paragraph
{
    /// <summary>Matches where a command begins. A command lasts until the end of its text.</summary>
    [GeneratedRegex(@"\bkctl |(?<=: )kcored |(?<=^-> )(?!if )|(?<=undone\): )", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex CommandStart { get; }

    /// <summary>Writes a text without a label. Its further lines are indented more than the first one.</summary>
    public static void Write(TextWriter output, string text)
    {
        string words = text.TrimStart(' ');
        int indent = text.Length - words.Length;
        Write(output, text[..indent], words, indent + 2);
    }

    /// <summary>Writes a text after its label. Its further lines begin below its first word.</summary>
    /// <param name="label">May have colours.</param>
    public static void Write(TextWriter output, string label, string text) => Write(output, label, text, Highlight.WidthOf(label));

    private static void Write(TextWriter output, string prefix, string text, int indent)
    {
        int width = (output as TerminalWriter)?.Width ?? int.MaxValue;
        List<string> lines = Wrap(text, width - Highlight.WidthOf(prefix), width - indent);
        output.WriteLine(prefix + Highlight.State(output, lines[0]));
        foreach (string line in lines.Skip(1))
        {
            output.WriteLine(new string(' ', indent) + line);
        }
    }

    /// <summary>Never breaks a word or a command, because the user may copy it. The terminal wraps one that is too long.</summary>
    private static List<string> Wrap(string text, int firstWidth, int furtherWidth)
    {
        if (text.Length <= firstWidth)
        {
            return [text];
        }

        Match command = CommandStart.Match(text);

        // A bracket or a quote before the command stays with it.
        int lastWord = text[..(command.Success ? command.Index : text.Length)].LastIndexOf(' ') + 1;
        string[] words = [.. text[..lastWord].Split(' ', StringSplitOptions.RemoveEmptyEntries), text[lastWord..]];
        List<string> lines = [words[0]];
        foreach (string word in words.Skip(1))
        {
            int width = lines.Count == 1 ? firstWidth : furtherWidth;
            bool fits = lines[^1].Length + 1 + word.Length <= width;
            if (fits || lines[^1] == "->")
            {
                lines[^1] += $" {word}";
            }
            else
            {
                lines.Add(word);
            }
        }

        return lines;
    }
}
