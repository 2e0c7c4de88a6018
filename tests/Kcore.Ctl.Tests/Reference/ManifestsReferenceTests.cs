using Kcore.Client;
using Kcore.TestKit;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Tests.Reference;

/// <summary>Compares the reference of manifests with their readers. A reader lists all fields or kinds that it knows when it refuses an unknown one.</summary>
public sealed class ManifestsReferenceTests
{
    private static readonly ReferencePage Page = new("manifests");

    [Theory]
    [InlineData("Field of a network", "Network", "{zzzzzzzzzz: 1}")]
    [InlineData("Field of a VM", "VM", "{zzzzzzzzzz: 1}")]
    [InlineData("Field of a NIC", "VM", "{nics: [{zzzzzzzzzz: 1}]}")]
    [InlineData("Field of a disk", "VM", "{disks: [{image: debian-12, zzzzzzzzzz: 1}]}")]
    [InlineData("Field of a firewall group", "Group", "{zzzzzzzzzz: 1}")]
    [InlineData("Field of a schedule", "Backup", "{zzzzzzzzzz: 1}")]
    public void The_page_lists_the_fields_that_are_read(string table, string kind, string spec)
    {
        string? difference = Page.Difference(Known(kind, spec, "known here: "), Listed(table));

        Assert.True(difference is null, difference);
    }

    [Fact]
    public void The_page_lists_the_kinds_that_are_read()
    {
        string? difference = Page.Difference(Known("zzzzzzzzzz", "{}", "the kinds are "), Listed("Kind"));

        Assert.True(difference is null, difference);
    }

    [Fact]
    public void Each_kind_has_an_example_that_is_accepted()
    {
        IEnumerable<string> examples = Page.Text.Split("```yaml\n").Skip(1).Select(rest => rest.Split("```")[0]);
        IEnumerable<Manifest> manifests = examples.SelectMany(example => ManifestFile.Parse(Page.Path, example));

        Assert.Equal(typeof(Manifest).GetNestedTypes().ToHashSet(), manifests.Select(manifest => manifest.GetType()).ToHashSet());
    }

    private static IEnumerable<string> Listed(string table) => Page.Rows(table).SelectMany(row => ReferencePage.CodeIn(row[0]));

    private static string[] Known(string kind, string spec, string beginning)
    {
        ProblemException refusal = Assert.Throws<ProblemException>(() => ManifestFile.Parse("test", $"kind: {kind}\nmetadata: {{name: a}}\nspec: {spec}"));
        string list = Assert.Single(refusal.Problem.Details);
        Assert.StartsWith(beginning, list, StringComparison.Ordinal);
        return list[beginning.Length..].Split(", ");
    }
}
