namespace Kcore.TestKit;

/// <summary>A page of <c>docs/reference</c> that tests compare with the code. Its generated part, if any, follows the <see cref="Notice"/>.</summary>
public sealed class ReferencePage(string name)
{
    private const string Variable = "KCORE_WRITE_DOCS";
    private const string Rewrite = $"{Variable}=1 ./dev test unit --filter Reference";
    private const string Notice = $"The rest of this page is generated from the code. `{Rewrite}` rewrites it.\n\n";

    /// <summary>Whether tests write the generated parts of the manual.</summary>
    public static bool IsRewriting => Environment.GetEnvironmentVariable(Variable) == "1";

    public string Path { get; } = $"docs/reference/{name}.md";

    public string Text => Repository.Read(Path);

    /// <summary>Escapes the characters of a help text that Markdown would interpret, also in a table.</summary>
    public static string Escaped(string text) => string.Concat(text.ReplaceLineEndings(" ").Select(c => c switch
    {
        '\\' or '`' or '*' or '<' or '|' => $"\\{c}",
        _ => c.ToString(),
    }));

    /// <summary>Returns the texts that are marked as code.</summary>
    public static IEnumerable<string> CodeIn(string markdown) => markdown.Split('`').Where((_, index) => index % 2 == 1);

    /// <summary>Returns the lines of a table.</summary>
    public static IEnumerable<string> Table(IReadOnlyList<string> head, IEnumerable<IReadOnlyList<string>> rows) =>
        rows.Prepend([.. head.Select(_ => "---")]).Prepend(head).Select(cells => $"| {string.Join(" | ", cells)} |");

    /// <summary>Returns the cells of all tables whose first column has this title, without their heads.</summary>
    public IEnumerable<IReadOnlyList<string>> Rows(string title) =>
        from block in Text.Split("\n\n")
        where block.StartsWith($"| {title} |", StringComparison.Ordinal)
        from line in block.Trim().Split('\n').Skip(2)
        select line.Split('|', StringSplitOptions.TrimEntries)[1..^1];

    /// <summary>Compares a list of the page with the code.</summary>
    /// <returns>A line for each entry that only one of them has, or that the page repeats. Null if they agree.</returns>
    public string? Difference(IEnumerable<string> inCode, IEnumerable<string> onPage)
    {
        string[] wanted = [.. inCode], listed = [.. onPage];
        string[] faults =
        [
            .. wanted.Except(listed, StringComparer.Ordinal).Select(entry => $"{Path} lacks {entry}"),
            .. listed.Except(wanted, StringComparer.Ordinal).Select(entry => $"{Path} has {entry}, but the code does not"),
            .. listed.CountBy(entry => entry, StringComparer.Ordinal).Where(entry => entry.Value > 1).Select(entry => $"{Path} repeats {entry.Key}"),
        ];
        return faults.Length == 0 ? null : string.Join('\n', faults);
    }

    /// <summary>Compares the generated part of the page with these lines. If the variable is set, it replaces this part first.</summary>
    /// <returns>How to correct the page. Null if the page is up to date.</returns>
    public string? DifferenceFromGenerated(IEnumerable<string> lines) =>
        DifferenceOfFile(Path, $"{Text.Split(Notice)[0]}{Notice}{string.Join('\n', lines).TrimEnd()}\n");

    /// <summary>As <see cref="DifferenceFromGenerated"/>, for a file that is generated as a whole.</summary>
    public static string? DifferenceOfFile(string path, string wanted)
    {
        if (IsRewriting)
        {
            File.WriteAllText(System.IO.Path.Combine(Repository.Root, path), wanted);
        }

        return string.Equals(Repository.Read(path), wanted, StringComparison.Ordinal) ? null : $"{path} is out of date. Run: {Rewrite}";
    }
}
