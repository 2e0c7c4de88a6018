using System.Security.Cryptography;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Runs the script of <c>./dev release-check</c> and <c>./dev soak</c> in a small repository with made-up parts.</summary>
[Trait("Category", "long")]
public sealed class ReleaseCheckTests : IDisposable
{
    private const string Script = "tests/release/check", Results = "tests/release/trial.results";

    private const string TwoParts = """
        part storm 60 'echo storm >> out/ran'
        part pages 1 'echo pages >> out/ran'
        """;

    /// <summary>The programs of its package contain their commit. The variable TOTALS is the last line of <c>./dev test</c>.</summary>
    private const string Dev = """
        #!/bin/sh -e
        echo "$*" >> out/ran
        echo "${TOTALS-3 passed, 0 failed, 0 skipped}"
        [ "$1" = deb ] || exit 0
        umask 022
        mkdir -p out/root/DEBIAN out/root/usr/bin out/root/usr/sbin
        git rev-parse HEAD | tee out/root/usr/bin/kctl > out/root/usr/sbin/kcored
        printf 'Package: kcore\nVersion: 1\nArchitecture: all\n' > out/root/DEBIAN/control
        for name in kcore terraform-provider-kcore; do
          dpkg-deb --build out/root out/${name}_1.deb
          ln -sf ${name}_1.deb out/$name.deb
        done
        """;

    private readonly string _tree = Directory.CreateTempSubdirectory("kcore-release-").FullName;

    [Fact]
    public async Task A_run_goes_on_after_a_failure_and_the_next_one_repeats_only_the_failed_part()
    {
        await CreateAsync("part first 1 'echo first >> out/ran; test -e out/repaired'\n" + TwoParts);
        await RunsAsync(1, "deb first storm pages");
        Assert.Matches(@"^first +failed +[0-9a-f]{10} +\d{4}-\d\d-\d\dT\d\d:\d\d +\d+ +1 +exit code 1$", await RowAsync("first"));

        Write("out/repaired", "");
        await RunsAsync(0, "first");
        Assert.Contains("3 of 3 parts have passed", (await RunsAsync(0, "")).Stdout, StringComparison.Ordinal);
        Assert.Contains("\nfirst failed ", Read(Results), StringComparison.Ordinal);
        await RunsAsync(0, "first storm pages", "--again");
    }

    [Fact]
    public async Task Named_parts_run_although_they_have_passed_and_a_failure_replaces_the_pass()
    {
        await CreateAsync("part first 1 'echo first >> out/ran; test ! -e out/broken'\n" + TwoParts);
        await RunsAsync(0, "deb pages first", "pages", "first");
        Assert.Matches("^storm +- +- +- +- +60$", await RowAsync("storm"));

        Write("out/broken", "");
        await RunsAsync(1, "first", "first");
        await RunsAsync(1, "first storm");
        await RunsAsync(2, "", "pages", "unknown");
    }

    [Fact]
    public async Task Parts_get_the_recorded_package_also_after_another_build()
    {
        await CreateAsync("""
            part first 1 'echo other > out/kcore.deb'
            part second 1 'cat "$KCORE_BIN/kcored" >> out/ran; cp "$KCORE_DEB" out/seen'
            """);
        string commit = (await GitAsync("rev-parse", "HEAD")).Trim();

        await RunsAsync(0, $"deb {commit}");

        string checksum = Convert.ToHexStringLower(SHA256.HashData(await File.ReadAllBytesAsync(Path.Combine(_tree, "out/seen"))));
        Assert.Contains($"\npackage {commit} {checksum}\n", Read(Results), StringComparison.Ordinal);
        Assert.DoesNotContain(_tree, Read(Results), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("raft/Node.cs", true)]
    [InlineData("raft/New.cs", true)]
    [InlineData("bench/vms/README.md", true)]
    [InlineData("bench/vms/Storm.cs", false)]
    [InlineData("tests/NodeTests.cs", false)]
    public async Task After_a_fix_only_the_named_part_runs_again_and_each_result_has_its_commit(string file, bool changesPackage)
    {
        await CreateAsync(TwoParts);
        await RunsAsync(0, "deb storm pages");
        string first = await HeadAsync();
        Write(file, "changed");
        Assert.Contains(file, (await RunsAsync(2, "")).Stderr, StringComparison.Ordinal);

        await CommitAsync();
        string list = (await RunsAsync(0, changesPackage ? "deb pages" : "pages", "pages")).Stdout;

        Assert.Matches($"^storm +passed +{first} ", await RowAsync("storm"));
        Assert.Matches($"^pages +passed +{await HeadAsync()} ", await RowAsync("pages"));
        Assert.Equal(changesPackage, list.Contains("since these parts passed: storm\n", StringComparison.Ordinal));
        await RunsAsync(0, "");
    }

    [Fact]
    public async Task Another_version_begins_again()
    {
        await CreateAsync(TwoParts);
        await RunsAsync(0, "deb storm pages");
        Write("Directory.Build.props", "<Version>2.0.0</Version>");
        await CommitAsync();

        Assert.Contains("begins again", (await CheckAsync("--list")).Stdout, StringComparison.Ordinal);
        await RunsAsync(0, "deb storm pages");
    }

    [Fact]
    public async Task Paired_parts_run_together_and_others_wait_for_both()
    {
        await CreateAsync("""
            part before 1 'mkfifo out/pipe'
            paired reader 1 'word=$(cat out/pipe); sleep 0.5; echo "$word" >> out/ran'
            paired writer 1 'echo together > out/pipe'
            part after 1 'echo after >> out/ran'
            """);

        await RunsAsync(0, "deb together after");
    }

    [Fact]
    public async Task The_result_names_the_seed_of_its_run()
    {
        await CreateAsync("part one 1 'echo @SEED@ > out/seed'");
        await RunsAsync(0, "deb");
        Assert.EndsWith($" seed {Read("out/seed").Trim()}", await RowAsync("one"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("tests one 1 slow rest", 0, "passed .* 3 passed, 0 failed, 0 skipped")]
    [InlineData("tests one 1 slow rest 'TOTALS=\"3 passed, 0 failed, 10 skipped\"'", 1, "skipped .* 3 passed, 0 failed, 10 skipped")]
    [InlineData("tests one 1 slow rest 'TOTALS=\"0 passed, 0 failed, 0 skipped\"'", 1, "failed .* no test ran")]
    [InlineData("part one 1 'TOTALS= ./dev test kernels'", 1, "failed .* no test ran")]
    [InlineData("part one 1 'echo \"  skipped a fault\"'", 1, "skipped .* 1 skipped")]
    [InlineData("part one 1 'echo edited >> raft/Node.cs'", 1, "void .* the sources changed while it ran")]
    [InlineData("part one 1 'test -z \"$KCORE_SIM_SEED\" -a -n \"$KCORE_TEST_CACHE\"'", 0, "passed .* 1")]
    public async Task A_part_passes_only_if_all_of_it_ran(string part, int exitCode, string row)
    {
        await CreateAsync(part);
        Assert.Equal(exitCode, (await CheckAsync()).ExitCode);
        Assert.Matches($"^one +{row}$", await RowAsync("one"));
    }

    [Fact]
    public async Task Each_part_of_a_layer_leaves_out_the_tests_of_the_earlier_ones()
    {
        await CreateAsync("tests a 1 slow A,B\ntests other 1 sim rest\ntests b 1 slow C\ntests c 1 slow rest");
        await RunsAsync(0, "deb test slow --filter A,B test sim test slow --filter C --except A,B test slow --except A,B,C");
    }

    [Theory]
    [InlineData("tests a 1 slow A", "no part takes the rest of the layer slow")]
    [InlineData("tests a 1 slow rest\ntests b 1 slow B", "follows a")]
    [InlineData("part a 1 true\npart a 1 true", "two parts have the name a")]
    public async Task Parts_that_would_miss_a_test_are_refused(string parts, string reason)
    {
        await CreateAsync(parts);
        Assert.Contains(reason, (await RunsAsync(2, "")).Stderr, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("release-check", "\ndrills ")]
    [InlineData("soak", "\neveryday ")]
    public async Task The_parts_of_this_repository_are_valid(string command, string part)
    {
        Assert.SkipUnless(Path.Exists(Path.Combine(Repository.Root, ".git")), "needs a git clone");
        string list = await Command.OutputAsync(Path.Combine(Repository.Root, "dev"), command, "--list");
        Assert.Contains(part, list, StringComparison.Ordinal);
    }

    public void Dispose() => Directory.Delete(_tree, recursive: true);

    private async Task CreateAsync(string parts)
    {
        foreach (string file in (string[])["scripts/parts/common.sh", "scripts/parts/sdk.sh", "packaging/common.sh"])
        {
            Write(file, Repository.Read(file));
        }

        Write("Directory.Build.props", "<Version>1.0.0</Version>");
        Write("raft/Node.cs", "");
        Write("out/ran", "");
        Write(".gitignore", "out/\n");
        Write("tests/release/trial.parts", parts);
        Executable.Write(Path.Combine(_tree, "dev"), Dev);
        Executable.Copy(Path.Combine(Repository.Root, Script), Path.Combine(_tree, Script));
        await GitAsync("init", "--quiet");
        await CommitAsync();
    }

    private string Read(string file) => File.ReadAllText(Path.Combine(_tree, file));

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
        Command.RunAsync("env", ["KCORE_SIM_SEED=1", "KCORE_TEST_CACHE=cache", Path.Combine(_tree, Script), "trial", .. arguments]);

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

    private async Task<string> HeadAsync() => (await GitAsync("rev-parse", "--short=10", "HEAD")).Trim();

    private Task<string> GitAsync(params string[] arguments) => Command.OutputAsync("git", ["-C", _tree, .. arguments]);
}
