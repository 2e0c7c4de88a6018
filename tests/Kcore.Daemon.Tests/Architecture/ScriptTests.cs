using System.Text;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>
/// Checks the types of JavaScript files, and lints them and shell scripts. <c>tests/scripts/exempt</c> lists the files that are older than this.
/// </summary>
public sealed class ScriptTests : IDisposable
{
    private const string Tools = "tests/scripts";

    private static readonly string[] Exempt = [.. Repository.Read($"{Tools}/exempt").Split('\n').Where(line => line.Length > 0 && line[0] != '#')];

    /// <summary>It is inside the repository, because ESLint checks no other files.</summary>
    private readonly DirectoryInfo _work = Directory.CreateDirectory(Path.Combine(Repository.Root, "out", $"scripts-{Guid.NewGuid():N}"));

    [SkippableFact]
    public async Task New_JavaScript_has_correct_types_and_a_wrong_field_of_the_API_is_found()
    {
        string planted = Plant("planted.js", "/** @param {Kcore.VmSummary} vm */\nexport const label = vm => vm.name + vm.adress + vm.reason.length;\n");
        string types = Plant("contracts.d.ts", ContractTypes.Declarations());

        // tsc also checks the exempt files that a new one imports.
        string[] findings = [.. (await FindAsync(
            $"{Tools}/node_modules/.bin/tsc",
            [
                "--checkJs", "--noEmit", "--strict", "--noUncheckedIndexedAccess", "--skipLibCheck", "--target", "es2023", "--module", "preserve",
                types, planted, .. NewFiles(IsJavaScript),
            ])).Where(line => line[0] != ' ' && !Exempt.Contains(line.Split('(')[0]))];

        AssertOnly(planted, findings, "'adress' does not exist on type 'VmSummary'", "'vm.reason' is possibly 'undefined'");
    }

    [SkippableFact]
    public async Task New_JavaScript_passes_the_linter_which_finds_an_unknown_name()
    {
        string planted = Plant("planted.js", "export const title = () => docment.title;\n");

        string[] findings = await FindAsync(
            $"{Tools}/node_modules/.bin/eslint",
            ["--config", $"{Tools}/eslint.config.mjs", "--format", $"./{Tools}/one-line.mjs", planted, .. NewFiles(IsJavaScript)]);

        AssertOnly(planted, findings, "'docment' is not defined");
    }

    [SkippableFact]
    public async Task New_shell_scripts_pass_shellcheck_which_finds_missing_quotes()
    {
        string planted = Plant("planted", "#!/bin/sh\nrm $1\n");
        Assert.True(IsShell(planted));

        string[] findings = await FindAsync("/usr/bin/shellcheck", ["--format=gcc", "--external-sources", planted, .. NewFiles(IsShell)]);

        AssertOnly(planted, findings, "SC2086");
    }

    [Fact]
    public void Every_exempt_file_is_a_script_that_still_exists() =>
        Assert.Empty(Exempt.Except(Repository.Files().Where(path => IsJavaScript(path) || IsShell(path)), StringComparer.Ordinal));

    public void Dispose() => _work.Delete(recursive: true);

    private static IEnumerable<string> NewFiles(Func<string, bool> isWanted) => Repository.Files().Except(Exempt, StringComparer.Ordinal).Where(isWanted);

    private static bool IsJavaScript(string path) => Path.GetExtension(path) is ".js" or ".mjs" or ".cjs";

    private static bool IsShell(string path)
    {
        using FileStream file = File.OpenRead(Path.Combine(Repository.Root, path));
        byte[] start = new byte[80];
        string line = Encoding.ASCII.GetString(start, 0, file.Read(start)).Split('\n')[0];
        return Path.GetExtension(path) is ".sh" or ".bash"
            || (line.StartsWith("#!", StringComparison.Ordinal) && line.Split('/', ' ').Any(word => word is "sh" or "bash" or "dash"));
    }

    /// <summary>Runs a tool in the root of the repository, and returns its lines.</summary>
    private static async Task<string[]> FindAsync(string tool, string[] arguments)
    {
        Skip.IfNot(File.Exists(Path.Combine(Repository.Root, tool)), $"needs {tool} (./dev test installs it)");
        CommandResult result = await Command.RunAsync("env", [$"--chdir={Repository.Root}", tool, .. arguments], limit: TimeSpan.FromMinutes(5));
        return (result.Stdout + result.Stderr).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    /// <summary>Checks that the tool has found the planted mistakes, and no others.</summary>
    private static void AssertOnly(string planted, string[] findings, params string[] mistakes)
    {
        string others = string.Join('\n', findings.Where(line => !line.Contains(planted, StringComparison.Ordinal)));
        Assert.True(others.Length == 0, others);
        Assert.All(mistakes, mistake => Assert.Contains(mistake, string.Join('\n', findings), StringComparison.Ordinal));
    }

    /// <returns>The path below the root.</returns>
    private string Plant(string name, string text)
    {
        string path = Path.Combine(_work.FullName, name);
        File.WriteAllText(path, text);
        return Path.GetRelativePath(Repository.Root, path);
    }
}
