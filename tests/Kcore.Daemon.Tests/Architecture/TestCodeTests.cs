using System.Text.RegularExpressions;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Rules for the code of tests and benchmarks.</summary>
public sealed class TestCodeTests
{
    [Fact]
    public void Scripts_are_written_with_Executable() => Assert.Empty(FilesWith(@"SetUnixFileMode\(.*UserExecute|WriteAllText.*""#!"));

    // The gate loads changed copies of the product, so it cannot refer to the test kit.
    [Fact]
    public void Programs_are_started_with_Command() =>
        Assert.Equal(["tests/Kcore.MutationGate/Child.cs"], FilesWith(@"\bProcess\.Start\(|new Process\b|\bProcess \w+ = new\("));

    [Fact]
    public void A_test_that_changes_the_environment_runs_alone() =>
        Assert.Empty(
            FilesWith("SetEnvironmentVariable|SetCurrentDirectory|CurrentDirectory = ").Except(FilesWith(@"\[Collection.*Alone")));

    private static IEnumerable<string> FilesWith(string pattern) => Repository.Sources("tests").Concat(Repository.Sources("bench"))
        .Where(path => Path.GetFileNameWithoutExtension(path) != nameof(TestCodeTests))
        .Where(path => Regex.IsMatch(Repository.Read(path), pattern, RegexOptions.NonBacktracking, Regex.InfiniteMatchTimeout));
}
