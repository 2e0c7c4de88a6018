using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.TestKit;

namespace Kcore.SystemTests.Documentation;

/// <summary>A Markdown file of the repository.</summary>
/// <param name="Path">Relative to the root of the repository.</param>
internal sealed partial record MarkdownPage(string Path, string Text)
{
    public static ImmutableArray<MarkdownPage> All { get; } =
        [.. Repository.Files().Where(path => path.EndsWith(".md", StringComparison.Ordinal)).Select(path => new MarkdownPage(path, Repository.Read(path)))];

    public static IEnumerable<MarkdownPage> Guide => All.Where(page => page.Path.StartsWith("docs/guide/", StringComparison.Ordinal));

    /// <summary>The pages that users read.</summary>
    public static IEnumerable<MarkdownPage> Manual => All.Where(page =>
        System.IO.Path.GetDirectoryName(page.Path) is "docs" or "docs/guide" or "docs/reference" || page.Path is "README.md");

    /// <summary>Counted as <c>wc -w</c> does.</summary>
    public int Words => Text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length;

    /// <summary>The headings, with their leading number signs.</summary>
    public IEnumerable<string> Headings => Heading().Matches(Fence().Replace(Text, "")).Select(match => match.Value);

    /// <summary>The anchors that GitHub gives the headings.</summary>
    public IEnumerable<string> Anchors => Headings.Select(heading => NotInAnchor().Replace(heading.TrimStart('#', ' '), "").Replace(' ', '-'));

    /// <summary>The targets of links and pictures within the repository. A target without a path is on this page.</summary>
    public IEnumerable<string> Links => Link().Matches(Code().Replace(Fence().Replace(Text, ""), ""))
        .Select(match => match.Groups["target"].Value).Where(target => !target.Contains(':', StringComparison.Ordinal));

    public ImmutableArray<ShownCommand> Commands => ShownCommand.ReadAll(Text.Split('\n'));

    public static MarkdownPage At(string path) => All.Single(page => page.Path == path);

    /// <summary>Returns the text below a heading of the second level.</summary>
    public MarkdownPage Section(string title) =>
        this with { Text = Text.Split("\n## ").Single(section => section.StartsWith(title + "\n", StringComparison.Ordinal)) };

    [GeneratedRegex("^#+ .+$", RegexOptions.Multiline, matchTimeoutMilliseconds: 10000)]
    private static partial Regex Heading();

    [GeneratedRegex("^```.*?^```", RegexOptions.Multiline | RegexOptions.Singleline, matchTimeoutMilliseconds: 10000)]
    private static partial Regex Fence();

    [GeneratedRegex("`[^`\n]*`", RegexOptions.None, matchTimeoutMilliseconds: 10000)]
    private static partial Regex Code();

    [GeneratedRegex("""(?:\]\(|<img src=")(?<target>[^)"\s]+)""", RegexOptions.None, matchTimeoutMilliseconds: 10000)]
    private static partial Regex Link();

    [GeneratedRegex(@"[^\w -]", RegexOptions.None, matchTimeoutMilliseconds: 10000)]
    private static partial Regex NotInAnchor();
}
