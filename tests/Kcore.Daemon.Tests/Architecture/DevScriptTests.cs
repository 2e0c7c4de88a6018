using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The scripts that decide whether a change passes do not overlook a failure.</summary>
[Trait("Category", "long")]
public sealed class DevScriptTests : IDisposable
{
    private const string Passed = """<UnitTestResult testName="A.B" outcome="Passed"/>""";
    private const string Skipped = """<UnitTestResult testName="A.C" outcome="NotExecuted"><Message>no root</Message></UnitTestResult>""";
    private const string Failed = """<UnitTestResult testName="A.D" outcome="Error"><Message>1 &lt;&#xA;2</Message></UnitTestResult>""";

    private readonly DirectoryInfo _tree = Directory.CreateTempSubdirectory("kcore dev ");

    [Theory]
    [InlineData(Passed + Skipped, 0, 0, "  skipped A.C: no root\n1 passed, 0 failed, 1 skipped")]
    [InlineData(Passed + Failed, 1, 1, "  FAILED  A.D: 1 < 2\n1 passed, 1 failed, 0 skipped")]
    [InlineData(Passed, 134, 1, "  FAILED  P: the test run ended with 134: last line\n1 passed, 1 failed, 0 skipped")]
    [InlineData(null, 124, 1, "  FAILED  P: stopped at its time limit: last line\n0 passed, 1 failed, 0 skipped")]
    [InlineData(Skipped, 0, 1, "all its tests were skipped\n0 passed, 1 failed, 1 skipped")]
    [InlineData("", 0, 1, "no test matches it\n0 passed, 1 failed, 0 skipped")]
    public async Task The_report_passes_only_if_tests_ran_and_none_failed(string? results, int status, int exitCode, string end)
    {
        Write("P.status", $"{status}\n");
        Write("P.log", "last line\n");
        if (results is not null)
        {
            Write("P.trx", $"""<TestRun xmlns="urn:any">{results}</TestRun>""");
        }

        string report = Path.Combine(Repository.Root, "scripts/parts/test-report.cs");
        CommandResult result = await RunAsync("dotnet", "run", "--file", report, "-p:RunAnalyzers=false", "--", _tree.FullName);

        Assert.EndsWith(end + "\n", result.Stdout, StringComparison.Ordinal);
        Assert.Equal(exitCode, result.ExitCode);
    }

    [Theory]
    [InlineData("nothing", 0, "4 passed, 0 failed, 2 skipped")]
    [InlineData("demo", 1, "  FAILED  ./dev demo\n4 passed, 1 failed, 2 skipped")]
    [InlineData("lint", 1, "  FAILED  ./dev lint\n4 passed, 1 failed, 2 skipped")]
    [InlineData("test", 1, "  FAILED  ./dev test\n2 passed, 1 failed, 1 skipped")]
    [InlineData("test long", 1, "  FAILED  ./dev test long\n2 passed, 1 failed, 1 skipped")]
    public async Task Continuous_integration_fails_with_each_of_its_steps(string failing, int exitCode, string end)
    {
        Write("dev", $"""
            #!/bin/sh
            [ "$*" != '{failing}' ] || exit 1
            [ "$1" != test ] || echo '2 passed, 0 failed, 1 skipped'
            """);

        CommandResult result = await RunAsync(Path.Combine(await CopyAsync(".ci"), "run"));

        Assert.EndsWith(end + "\n", result.Stdout, StringComparison.Ordinal);
        Assert.Equal(exitCode, result.ExitCode);
    }

    [Fact]
    public async Task The_linter_finds_missing_quotes_in_a_new_shell_script()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/shellcheck"), "needs shellcheck (./dev setup installs it)");
        Write("new script", "#!/bin/sh\nrm $1\n");

        CommandResult result = await RunAsync(Path.Combine(await CopyAsync("scripts"), "lint"), "shell");

        Assert.Matches("new script:2:.*SC2086", result.Stdout);
        Assert.Equal(1, result.ExitCode);
    }

    [Fact]
    public void Every_exempt_shell_script_still_exists() => Assert.Empty(
        Repository.Read("scripts/parts/exempt-shell-scripts").Split('\n').Where(line => line is [not '#', ..])
            .Except(Repository.Files(), StringComparer.Ordinal));

    public void Dispose() => _tree.Delete(recursive: true);

    private static Task<CommandResult> RunAsync(string program, params string[] arguments) =>
        Command.RunAsync(program, arguments, limit: TimeSpan.FromMinutes(10));

    private async Task<string> CopyAsync(string folder)
    {
        await Command.OutputAsync("cp", "-r", Path.Combine(Repository.Root, folder), _tree.FullName);
        return Path.Combine(_tree.FullName, folder);
    }

    private void Write(string name, string text) => Executable.Write(Path.Combine(_tree.FullName, name), text);
}
