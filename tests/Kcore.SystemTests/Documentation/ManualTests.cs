using System.Reflection;
using System.Text.RegularExpressions;
using Kcore.SystemTests.Drills;
using Kcore.TestKit;

namespace Kcore.SystemTests.Documentation;

/// <summary>The form of the manual. <see cref="DocumentationTests"/> runs its commands.</summary>
[Trait("Category", "short")]
public sealed partial class ManualTests
{
    [Fact]
    public void The_guide_can_be_read_in_an_evening()
    {
        Assert.DoesNotContain(MarkdownPage.Guide.Select(page => (page.Path, page.Words)), page => page.Words > 1800);
        Assert.InRange(MarkdownPage.Guide.Sum(page => page.Words), 1, 19_999);
    }

    [Fact]
    public void Every_page_of_the_guide_says_what_the_web_UI_can_do() => Assert.Empty(
        from page in MarkdownPage.Guide where !page.Text.Contains("web UI", StringComparison.Ordinal) select page.Path);

    [Fact]
    public void The_web_UI_has_every_label_that_the_guide_names()
    {
        HashSet<string> texts = Repository.Files("Kcore.Web/src")
            .SelectMany(path => Repository.Read(path).Split(['"', '<', '>'], StringSplitOptions.TrimEntries))
            .Select(text => text.TrimEnd('…')).ToHashSet(StringComparer.Ordinal);
        string[] labels =
        [
            .. from page in MarkdownPage.Guide
               from bold in Bold().Matches(page.Text)
               let text = bold.Groups["text"].Value
               where char.IsUpper(text[0]) && text[^1] is not ('.' or ',')
               from label in text.Split(" > ")
               select label,
        ];

        Assert.NotEmpty(labels);
        Assert.Empty(labels.Except(texts, StringComparer.Ordinal));
    }

    [Fact]
    public void No_page_names_a_commit()
    {
        Assert.Matches(Commit(), "commit 8febbfe");
        Assert.Empty(
            from page in MarkdownPage.Manual
            from commit in Commit().Matches(page.Text)
            select $"{page.Path}: {commit.Value}");
    }

    [Fact]
    public void Every_link_leads_to_a_file_and_its_heading()
    {
        string[] broken = [.. BrokenLinks(MarkdownPage.All.ToDictionary(page => page.Path, page => page.Anchors.ToArray()))];

        Assert.True(broken.Length == 0, string.Join('\n', broken));
    }

    [Fact]
    public void The_index_has_every_page_of_the_manual() => Assert.Empty(
        MarkdownPage.Manual.Select(page => Path.GetRelativePath("docs", page.Path))
            .Except([.. MarkdownPage.At("docs/README.md").Links, "README.md", "../README.md"], StringComparer.Ordinal));

    [Fact]
    public void Every_page_with_commands_is_run() => Assert.Equal(
        PageScript.All.Select(script => script.Page).Order(StringComparer.Ordinal),
        MarkdownPage.Manual.Where(page => !page.Commands.IsEmpty).Select(page => page.Path).Order(StringComparer.Ordinal));

    [Fact]
    public void Every_procedure_of_the_disaster_recovery_is_a_drill() => Assert.Equal(
        MarkdownPage.At(Drill.Page).Headings.Where(h => h.StartsWith("## ", StringComparison.Ordinal)).Select(h => h[3..]).Order(StringComparer.Ordinal),
        typeof(Drill).Assembly.GetTypes().SelectMany(type => type.GetMethods()).SelectMany(CustomAttributeData.GetCustomAttributes)
            .Where(attribute => attribute.ConstructorArguments is [{ Value: Drill.Procedure }, _])
            .Select(attribute => (string)attribute.ConstructorArguments[1].Value!).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal));

    [Theory]
    [InlineData("high-availability", "high availability", "HA", "failover", "fencing", "paused", "replica", "witness")]
    [InlineData("live-migration", "live migration", "transfer", "CPU", "timeout")]
    [InlineData("maintenance", "maintenance mode")]
    [InlineData("backups", "backup schedule", "incremental", "retention", "prune", "intact", "crash-consistent")]
    [InlineData("firewall", "firewall group", "security group", "port forwarding")]
    [InlineData("disks", "detached disk", "resize", "hot-plug")]
    [InlineData("vms", "vCPU", "NIC", "clone", "free capacity")]
    [InlineData("images", "VNC console")]
    [InlineData("access", "web UI")]
    [InlineData("concepts", "quorum", "Raft log")]
    public void A_search_for_a_word_of_the_field_finds_its_page(string page, params string[] terms) =>
        Assert.All(terms, term => Assert.Contains(term, MarkdownPage.At($"docs/guide/{page}.md").Text, StringComparison.Ordinal));

    private static IEnumerable<string> BrokenLinks(Dictionary<string, string[]> anchors) =>
        from page in MarkdownPage.All
        from link in page.Links
        let parts = link.Split('#')
        let path = Path.GetFullPath(parts[0] is "" ? Path.GetFileName(page.Path) : parts[0], Path.GetDirectoryName(Path.Combine(Repository.Root, page.Path))!)
        let target = Path.GetRelativePath(Repository.Root, path)
        where !Path.Exists(path) || (parts is [_, var anchor] && !anchors[target].Contains(anchor, StringComparer.OrdinalIgnoreCase))
        select $"{page.Path}: {link}";

    /// <summary>Labels of the web UI, such as <c>**Nodes > Add node**</c>, or a warning, which ends with a period or a comma.</summary>
    [GeneratedRegex(@"\*\*(?<text>[^*]+)\*\*", RegexOptions.ExplicitCapture, 10000)]
    private static partial Regex Bold();

    /// <summary>A short or full hash with digits and letters, or the released commit that has only digits.</summary>
    [GeneratedRegex(@"\b(6859027|(?!ed25519)(?=[a-f]*\d)(?=\d*[a-f])([0-9a-f]{7}|[0-9a-f]{40}))\b", RegexOptions.ExplicitCapture, 10000)]
    private static partial Regex Commit();
}
