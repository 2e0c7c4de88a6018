using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.TestKit;
using Markdig;
using Markdig.Extensions.AutoIdentifiers;
using Markdig.Renderers.Html;
using Markdig.Syntax;

namespace Kcore.SystemTests.Documentation;

/// <summary>A Markdown file of the repository.</summary>
/// <param name="Path">Relative to the root of the repository.</param>
internal sealed partial record MarkdownPage(string Path, string Text)
{
    private static readonly MarkdownPipeline GitHub =
        new MarkdownPipelineBuilder().UsePipeTables().UseAutoIdentifiers(AutoIdentifierOptions.GitHub).Build();

    public static ImmutableArray<MarkdownPage> All { get; } =
        [.. Repository.Files().Where(path => path.EndsWith(".md", StringComparison.Ordinal)).Select(path => new MarkdownPage(path, Repository.Read(path)))];

    public static IEnumerable<MarkdownPage> Guide => All.Where(page => page.Path.StartsWith("docs/guide/", StringComparison.Ordinal));

    /// <summary>The pages that users read.</summary>
    public static IEnumerable<MarkdownPage> Manual => All.Where(page =>
        System.IO.Path.GetDirectoryName(page.Path) is "docs" or "docs/guide" or "docs/reference" || page.Path is "README.md");

    /// <summary>Counted as <c>wc -w</c> does.</summary>
    public int Words => Text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length;

    /// <summary>The headings, with their leading number signs.</summary>
    public IEnumerable<string> Headings => HeadingBlocks().Select(heading => Text.Substring(heading.Span.Start, heading.Span.Length));

    /// <summary>The anchors that GitHub gives the headings.</summary>
    public IEnumerable<string> Anchors => HeadingBlocks().Select(heading => heading.GetAttributes().Id!);

    /// <summary>The targets of links and pictures within the repository. A target without a path is on this page.</summary>
    public IEnumerable<string> Links => Link().Matches(Markdown.ToHtml(Text, GitHub))
        .Select(match => match.Groups["target"].Value).Where(target => !target.Contains(':', StringComparison.Ordinal));

    public ImmutableArray<ShownCommand> Commands => ShownCommand.ReadAll(Text.Split('\n'));

    public static MarkdownPage At(string path) => All.Single(page => page.Path == path);

    /// <summary>Returns the text below a heading of the second level.</summary>
    public MarkdownPage Section(string title) =>
        this with { Text = Text.Split("\n## ").Single(section => section.StartsWith(title + "\n", StringComparison.Ordinal)) };

    private IEnumerable<HeadingBlock> HeadingBlocks() => Markdown.Parse(Text, GitHub).Descendants<HeadingBlock>();

    /// <summary>Reads the rendered page, because a page can also contain links as HTML.</summary>
    [GeneratedRegex("""<(?:a href|img src)="(?<target>[^"]+)""", RegexOptions.None, matchTimeoutMilliseconds: 10000)]
    private static partial Regex Link();
}
