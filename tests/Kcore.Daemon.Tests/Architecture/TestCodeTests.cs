using System.Text.RegularExpressions;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Rules for the code of tests and benchmarks.</summary>
public sealed class TestCodeTests
{
    [Fact]
    public void Scripts_are_written_with_Executable() => Assert.Empty(FilesWith(@"SetUnixFileMode\(.*UserExecute|WriteAllText.*""#!"));

    private static IEnumerable<string> FilesWith(string pattern) => Repository.Sources("tests").Concat(Repository.Sources("bench"))
        .Where(path => Path.GetFileNameWithoutExtension(path) != nameof(TestCodeTests))
        .Where(path => Regex.IsMatch(Repository.Read(path), pattern, RegexOptions.NonBacktracking, Regex.InfiniteMatchTimeout));
}
