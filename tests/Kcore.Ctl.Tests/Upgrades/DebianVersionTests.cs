using Kcore.Ctl.Upgrades;
using Kcore.TestKit.Processes;

namespace Kcore.Ctl.Tests.Upgrades;

public sealed class DebianVersionTests
{
    private const string AskDpkg = """
        while [ $# -gt 0 ]; do
          if dpkg --compare-versions "$1" lt "$2"; then echo -1; elif dpkg --compare-versions "$1" eq "$2"; then echo 0; else echo 1; fi
          shift 2
        done
        """;

    private static readonly string[] Pieces = ["0", "1", "9", "10", "007", "20261230032434000000000", ".", ".", "+", "~", "a", "Z", "git", "-1", "-0"];

    [Theory]
    [InlineData("0.1.0+git1277.18e2f6a", "0.2.0")]
    [InlineData("0.2.0~1", "0.2.0")]
    [InlineData("0.2.0", "0.2.0+20261230032434.5f0c2a91d7")]
    [InlineData("0.9.0", "0.10.0")]
    [InlineData("9", "1:0")]
    public void Later_versions_are_higher(string earlier, string later) =>
        Assert.Equal((true, false), (DebianVersion.IsLower(earlier, than: later), DebianVersion.IsLower(later, than: earlier)));

    [Fact]
    public async Task The_order_is_that_of_dpkg()
    {
        var random = new Random(1);
        string Tail() => string.Concat(random.GetItems(Pieces, random.Next(3)));
        (string Left, string Right)[] pairs = [.. Enumerable.Range(0, 200).Select(_ => $"1{Tail()}").Select(start => (start + Tail(), start + Tail()))];

        string expected = await Command.OutputAsync("sh", ["-c", AskDpkg, "sh", .. pairs.SelectMany(pair => (string[])[pair.Left, pair.Right])]);

        Assert.Equal(
            pairs.Zip(expected.Split('\n'), (pair, order) => $"{pair} {order}"),
            pairs.Select(pair => FormattableString.Invariant($"{pair} {Math.Sign(DebianVersion.Order.Compare(pair.Left, pair.Right))}")));
    }
}
