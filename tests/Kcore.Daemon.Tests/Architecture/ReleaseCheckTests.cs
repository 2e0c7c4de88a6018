using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Runs the script of <c>./dev release-check</c> in a small repository with made-up parts.</summary>
[Trait("Category", "long")]
public sealed class ReleaseCheckTests : IDisposable
{
    private const string Script = "tests/release/check", Results = "tests/release/results";

    private const string Sets = """
        files raft raft ':!raft/notes'
        files web web
        files guide docs/guide.md

        """;

    private const string TwoParts = """
        part storm 60 raft 'echo storm >> out/ran'
        part pages 1 'web guide' 'echo pages >> out/ran'
        """;

    /// <summary>Stands for <c>./dev test</c>. The variable TOTALS is its last line.</summary>
    private const string Dev = """
        #!/bin/sh
        echo "$*" >> out/ran
        echo "${TOTALS-3 passed, 0 failed, 0 skipped}"
        """;

    private readonly string _tree = Directory.CreateTempSubdirectory("kcore-release-").FullName;

    [Fact]
    public async Task A_run_goes_on_after_a_failure_and_the_next_one_repeats_only_the_failed_part()
    {
        await CreateAsync("part first 1 raft 'echo first >> out/ran; test -e out/repaired'\n" + TwoParts);
        await RunsAsync(1, "first storm pages");
        Assert.Matches(@"^first +failed +[0-9a-f]{8} +\d{4}-\d\d-\d\dT\d\d:\d\d +\d+ +1 +no +exit code 1$", await RowAsync("first"));

        Write("out/repaired", "");
        await RunsAsync(0, "first");
        await RunsAsync(0, "");
        Assert.Contains("3 of 3 parts have passed", (await CheckAsync("--list")).Stdout, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Named_parts_run_although_they_have_passed_and_a_failure_replaces_the_pass()
    {
        await CreateAsync("part first 1 raft 'echo first >> out/ran; test ! -e out/broken'\n" + TwoParts);
        await RunsAsync(0, "pages first", "pages", "first");
        Assert.Matches("^storm +- +- +- +- +60 +no$", await RowAsync("storm"));

        Write("out/broken", "");
        await RunsAsync(1, "first", "first");
        await RunsAsync(1, "first storm");
        await RunsAsync(2, "", "pages", "unknown");
    }

    [Theory]
    [InlineData("raft/Node.cs", "storm")]
    [InlineData("raft/New.cs", "storm")]
    [InlineData("docs/guide.md", "pages")]
    [InlineData("raft/README.md", "")]
    [InlineData("raft/notes/first", "")]
    [InlineData("docs/other.md", "")]
    public async Task A_commit_voids_only_the_parts_that_check_its_file(string file, string voided)
    {
        await CreateAsync(TwoParts);
        await RunsAsync(0, "storm pages");
        Write(file, "changed");
        await CommitAsync();
        Assert.EndsWith(voided == "storm" ? "no: the code has changed" : "yes", await RowAsync("storm"), StringComparison.Ordinal);
        await RunsAsync(0, voided);
    }

    [Fact]
    public async Task A_commit_voids_a_part_whose_files_have_a_long_common_directory()
    {
        Write("tests/Simulation/Story.cs", "");
        await CreateAsync("files sim tests/Simulation\npart sim 1 sim 'echo sim >> out/ran'");
        await RunsAsync(0, "sim");
        Write("tests/Simulation/Story.cs", "changed");
        await RunsAsync(2, "");
        await CommitAsync();
        await RunsAsync(0, "sim");
    }

    [Fact]
    public async Task Another_command_voids_the_pass_of_its_part()
    {
        await CreateAsync(TwoParts);
        await RunsAsync(0, "storm pages");
        Write("tests/release/parts", Sets + TwoParts.Replace("echo storm", "echo longer", StringComparison.Ordinal));
        await RunsAsync(0, "longer");
    }

    [Theory]
    [InlineData("web/page.ts")]
    [InlineData("web/untracked.ts")]
    public async Task Uncommitted_changes_are_refused_before_any_part_runs(string file)
    {
        await CreateAsync(TwoParts);
        await RunsAsync(0, "pages", "pages");
        Write(file, "changed");
        Assert.EndsWith("no: uncommitted changes", await RowAsync("pages"), StringComparison.Ordinal);
        Assert.Contains(file, (await RunsAsync(2, "")).Stderr, StringComparison.Ordinal);
        await RunsAsync(0, "storm", "storm");
    }

    [Fact]
    public async Task The_results_count_in_a_shallow_clone()
    {
        await CreateAsync(TwoParts);
        await RunsAsync(0, "storm pages");
        await CommitAsync();
        string clone = Path.Combine(_tree, "out/clone");
        await GitAsync("clone", "--quiet", "--depth=1", $"file://{_tree}", clone);

        Assert.Contains("2 of 2 parts have passed", await Command.OutputAsync(Path.Combine(clone, Script), "--list"), StringComparison.Ordinal);
        Assert.DoesNotContain(_tree, await File.ReadAllTextAsync(Path.Combine(clone, Results)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tests one 1 raft slow rest", 0, "passed .* yes +3 passed, 0 failed, 0 skipped")]
    [InlineData("tests one 1 raft slow rest 'TOTALS=\"3 passed, 0 failed, 10 skipped\"'", 1, "skipped .* no +3 passed, 0 failed, 10 skipped")]
    [InlineData("tests one 1 raft slow rest 'TOTALS=\"0 passed, 0 failed, 0 skipped\"'", 1, "failed .* no +no test ran")]
    [InlineData("tests one 1 raft slow rest TOTALS=", 1, "failed .* no +no test ran")]
    [InlineData("part one 1 raft 'echo \"  skipped a fault\"'", 1, "skipped .* no +1 skipped")]
    [InlineData("part one 1 raft 'echo edited >> raft/Node.cs'", 1, "void .* no +its files changed while it ran")]
    [InlineData("part one 1 raft 'test -z \"$KCORE_SIM_SEED\" -a -n \"$KCORE_TEST_CACHE\"'", 0, "passed .* yes")]
    public async Task A_part_passes_only_if_all_of_it_ran(string part, int exitCode, string row)
    {
        await CreateAsync(part);
        Assert.Equal(exitCode, (await CheckAsync()).ExitCode);
        Assert.Matches($"^one +{row}$", await RowAsync("one"));
    }

    [Fact]
    public async Task Each_part_of_a_layer_leaves_out_the_tests_of_the_earlier_ones()
    {
        await CreateAsync("tests a 1 raft slow A,B\ntests other 1 raft sim rest\ntests b 1 raft slow C\ntests c 1 raft slow rest");
        await RunsAsync(0, "test slow --filter A,B test sim test slow --filter C --except A,B test slow --except A,B,C");
    }

    [Theory]
    [InlineData("tests a 1 raft slow A", "no part takes the rest of the layer slow")]
    [InlineData("tests a 1 raft slow rest\ntests b 1 raft slow B", "follows a")]
    [InlineData("part a 1 raft true\npart a 1 raft true", "two parts have the name a")]
    [InlineData("part a 1 gossip true", "unknown set gossip")]
    [InlineData("files gossip renamed\npart a 1 gossip true", "no committed file matches renamed")]
    public async Task Parts_that_would_miss_a_test_or_a_change_are_refused(string parts, string reason)
    {
        await CreateAsync(parts);
        Assert.Contains(reason, (await RunsAsync(2, "")).Stderr, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task The_parts_of_this_repository_are_valid()
    {
        Skip.IfNot(Path.Exists(Path.Combine(Repository.Root, ".git")), "needs a git clone");
        Assert.Contains("\nstorm-1 ", await Command.OutputAsync(Path.Combine(Repository.Root, "dev"), "release-check", "--list"), StringComparison.Ordinal);
    }

    public void Dispose() => Directory.Delete(_tree, recursive: true);

    private async Task CreateAsync(string parts)
    {
        foreach (string file in (string[])["raft/Node.cs", "raft/README.md", "web/page.ts", "docs/guide.md", "out/ran"])
        {
            Write(file, "");
        }

        Write(".gitignore", "out/\n");
        Write("tests/release/parts", Sets + parts);
        Directory.CreateDirectory(Path.Combine(_tree, "out"));
        Executable.Write(Path.Combine(_tree, "dev"), Dev);
        Executable.Copy(Path.Combine(Repository.Root, Script), Path.Combine(_tree, Script));
        await GitAsync("init", "--quiet");
        await CommitAsync();
    }

    /// <summary>Checks the exit code of a run, and the words that its parts have written.</summary>
    private async Task<CommandResult> RunsAsync(int exitCode, string ran, params string[] arguments)
    {
        Write("out/ran", "");
        CommandResult result = await CheckAsync(arguments);
        Assert.True(result.ExitCode == exitCode, result.ToString());
        Assert.Equal(ran, string.Join(' ', await File.ReadAllLinesAsync(Path.Combine(_tree, "out/ran"))));
        return result;
    }

    private async Task<string> RowAsync(string part) =>
        (await CheckAsync("--list")).OrThrow().Stdout.Split('\n').Single(line => line.StartsWith(part + " ", StringComparison.Ordinal));

    private Task<CommandResult> CheckAsync(params string[] arguments) =>
        Command.RunAsync("env", ["KCORE_SIM_SEED=1", "KCORE_TEST_CACHE=cache", Path.Combine(_tree, Script), .. arguments]);

    private void Write(string file, string text)
    {
        string path = Path.Combine(_tree, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    private async Task CommitAsync()
    {
        await GitAsync("add", "--all");
        await GitAsync("-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false", "commit", "--quiet", "--message=test");
    }

    private Task<string> GitAsync(params string[] arguments) => Command.OutputAsync("git", ["-C", _tree, .. arguments]);
}
