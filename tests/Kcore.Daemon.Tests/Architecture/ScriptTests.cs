using System.Text;
using System.Text.Json.Nodes;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Checks the types of the web UI and lints it. Also lints the shell scripts, except those in <c>exempt-shell-scripts</c>.</summary>
public sealed class ScriptTests : IDisposable
{
    private const string Web = "Kcore.Web";

    private static readonly string[] Exempt =
        [.. Repository.Read("tests/Kcore.Daemon.Tests/Architecture/exempt-shell-scripts").Split('\n').Where(line => line.Length > 0 && line[0] != '#')];

    /// <summary>It is inside the npm project, because ESLint checks no other files.</summary>
    private readonly DirectoryInfo _work = Directory.CreateDirectory(Path.Combine(Repository.Root, Web, "obj", $"scripts-{Guid.NewGuid():N}"));

    [Fact]
    public async Task The_web_UI_passes_tsc_and_ESLint_which_find_a_wrong_field_of_the_API_and_text_as_HTML()
    {
        string planted = Plant("planted.ts", """
            import type { Schema } from "../../src/api/types";
            export const show = (vm: Schema<"VmSummary">) => { document.body.innerHTML = vm.adress + vm.reason.length; };
            """);
        string[] files = [.. Repository.Files().Where(IsScript).Append(planted).Select(path => Path.Combine(Repository.Root, path))];
        string project = Path.Combine(Repository.Root, Plant("tsconfig.json", $$"""
            { "extends": "../../tsconfig.json", "compilerOptions": { "tsBuildInfoFile": "tsc.json" }, "files": ["{{string.Join("\", \"", files)}}"] }
            """));
        Assert.Equal(0, (await NpmAsync("run", "types")).ExitCode);

        // Indented lines explain the finding above them.
        CommandResult types = await NpmAsync("exec", "--", "tsc", "--project", project);
        string[] findings = [.. LinesOf(types).Where(line => line[0] != ' ')];
        AssertOnly(Path.GetRelativePath(Web, planted), findings, "'adress' does not exist", "'vm.reason' is possibly 'undefined'");

        CommandResult lint = await NpmAsync(["exec", "--", "eslint", "--no-ignore", "--format", "json", "--parser-options", $"project:'{project}'", .. files]);
        Assert.True(lint.Stdout.StartsWith('['), lint.Stderr);
        findings =
        [
            .. from file in JsonNode.Parse(lint.Stdout)!.AsArray()
               from finding in file!["messages"]!.AsArray()
               select $"{file["filePath"]}:{finding!["line"]}: {finding["message"]} ({finding["ruleId"]})",
        ];
        AssertOnly(planted, findings, "no-restricted-syntax");
    }

    [Fact]
    public void All_JavaScript_and_TypeScript_belongs_to_the_web_UI() =>
        Assert.All(Repository.Files().Where(IsScript), path => Assert.StartsWith(Web + "/", path, StringComparison.Ordinal));

    [Fact]
    public void The_package_names_each_library_of_the_web_UI_with_its_licence()
    {
        JsonNode locked = JsonNode.Parse(Repository.Read($"{Web}/package-lock.json"))!["packages"]!;
        IEnumerable<string> direct = JsonNode.Parse(Repository.Read($"{Web}/package.json"))!["dependencies"]!.AsObject().Select(library => library.Key);

        // npm marks the packages that only the tools need.
        IEnumerable<string> all = locked.AsObject().Where(p => p.Key.Length > 0 && p.Value!["dev"] is null).Select(p => p.Key["node_modules/".Length..]);
        Assert.Equal(
            direct.Union(all, StringComparer.Ordinal).Select(name => $"{name} ({locked[$"node_modules/{name}"]!["license"]})").Order(StringComparer.Ordinal),
            Repository.Read("packaging/debian/copyright").Split('\n').Where(line => line.StartsWith("  * ", StringComparison.Ordinal))
                .Select(line => line[4..]).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void The_lock_file_works_with_every_registry() =>
        Assert.DoesNotContain("\"resolved\"", Repository.Read($"{Web}/package-lock.json"), StringComparison.Ordinal);

    [SkippableFact]
    public async Task New_shell_scripts_pass_shellcheck_which_finds_missing_quotes()
    {
        string planted = Plant("planted", "#!/bin/sh\nrm $1\n");
        Assert.True(IsShell(planted));

        Skip.IfNot(File.Exists("/usr/bin/shellcheck"), "needs shellcheck (./dev test installs it)");
        IEnumerable<string> files = Repository.Files().Except(Exempt, StringComparer.Ordinal).Where(IsShell);

        CommandResult result = await RunAsync("", ["shellcheck", "--format=gcc", "--external-sources", planted, .. files]);

        AssertOnly(planted, LinesOf(result), "SC2086");
    }

    [Fact]
    public void Every_exempt_file_is_a_shell_script_that_still_exists() =>
        Assert.Empty(Exempt.Except(Repository.Files().Where(IsShell), StringComparer.Ordinal));

    public void Dispose() => _work.Delete(recursive: true);

    private static bool IsScript(string path) => Path.GetExtension(path) is ".js" or ".jsx" or ".mjs" or ".cjs" or ".ts" or ".tsx" or ".mts" or ".cts";

    private static bool IsShell(string path)
    {
        using FileStream file = File.OpenRead(Path.Combine(Repository.Root, path));
        byte[] start = new byte[80];
        string line = Encoding.ASCII.GetString(start, 0, file.Read(start)).Split('\n')[0];
        return Path.GetExtension(path) is ".sh" or ".bash"
            || (line.StartsWith("#!", StringComparison.Ordinal) && line.Split('/', ' ').Any(word => word is "sh" or "bash" or "dash"));
    }

    /// <summary>Uses only the tools that the build has installed.</summary>
    private static Task<CommandResult> NpmAsync(params string[] arguments) => RunAsync(Web, ["npm", "--silent", "--offline", .. arguments]);

    private static Task<CommandResult> RunAsync(string folder, string[] command) =>
        Command.RunAsync("env", [$"--chdir={Path.Combine(Repository.Root, folder)}", .. command], limit: TimeSpan.FromMinutes(10));

    private static string[] LinesOf(CommandResult result) => (result.Stdout + result.Stderr).Split('\n', StringSplitOptions.RemoveEmptyEntries);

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
