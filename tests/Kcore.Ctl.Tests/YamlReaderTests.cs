using Kcore.Transfers.Formats;
using YamlDotNet.RepresentationModel;

namespace Kcore.Ctl.Tests;

/// <summary>How YAML is loaded for manifests, settings, image catalogues and user data.</summary>
public sealed class YamlReaderTests
{
    private const int Depth = 16;

    /// <summary>Each key has nine aliases of the key before. Its hash would visit 9^12 values.</summary>
    private static readonly string _nestedKeys =
        "? &a [x,x,x,x,x,x,x,x,x]\n: 1\n" + string.Concat(Enumerable.Range(0, 12).Select(i => $"? &{(char)('b' + i)} [{string.Join(',', Enumerable.Repeat($"*{(char)('a' + i)}", 9))}]\n: 1\n"));

    [Fact]
    public void Aliases_may_stand_for_a_limited_number_of_values()
    {
        YamlFormatException refused = Assert.Throws<YamlFormatException>(() => YamlReader.Load(_nestedKeys, Depth));
        Assert.Contains($"{YamlReader.MaxAliased} values", refused.Message, StringComparison.Ordinal);
        Assert.Equal(11, refused.Line);

        string many = $"base: &base {{a: 1, b: 2}}\nall:\n{string.Concat(Enumerable.Repeat("- *base\n", 1000))}";
        var root = Assert.IsType<YamlMappingNode>(Assert.Single(YamlReader.Load(many, Depth)).RootNode);
        Assert.Equal(1000, Assert.IsType<YamlSequenceNode>(root.Children["all"]).Children.Count);
    }

    [Theory]
    [InlineData("a: 1\nb: &b [*b]", 2, "stands for nothing")]
    [InlineData("a: 1\nb: *b", 2, "stands for nothing")]
    [InlineData("a: 1\nb: [[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]", 2, "16 levels")]
    [InlineData("a: 1\na: 2", 2, "")]
    [InlineData("a: 1\n\tb: 2", 2, "")]
    [InlineData("a: 1\nb: x: y", 2, "")]
    [InlineData("a: 1\nb:\u00a02\nc: 3", 2, "non-breaking space")]
    [InlineData("a: {b: c\nd: e}", 1, "may be missing")]
    public void A_mistake_is_reported_with_its_line(string text, long line, string reason)
    {
        YamlFormatException refused = Assert.Throws<YamlFormatException>(() => YamlReader.Load(text, Depth));
        Assert.Equal(line, refused.Line);
        Assert.Contains(reason, refused.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Byte_order_marks_of_joined_files_are_ignored() =>
        Assert.Equal(["a", "b"], YamlReader.Load("\ufeffa\n---\n\ufeffb\n", Depth).Select(d => ((YamlScalarNode)d.RootNode).Value));
}
