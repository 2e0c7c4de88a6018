using System.Text.Json.Nodes;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The linters of the web UI see every file and find real mistakes. <c>./dev lint</c> runs them on the sources.</summary>
public sealed class WebProjectTests : IDisposable
{
    private const string Web = "Kcore.Web";

    /// <summary>It is inside the npm project, because ESLint checks no other files.</summary>
    private readonly DirectoryInfo _work = Directory.CreateDirectory(Path.Combine(Repository.Root, Web, "obj", $"{Guid.NewGuid():N}"));

    [Trait("Category", "long")]
    [Fact]
    public async Task Tsc_and_ESLint_find_a_wrong_field_of_the_API_and_text_as_HTML()
    {
        string planted = Plant("planted.ts", """
            import type { Schema } from "../../src/api/types";
            export const show = (vm: Schema<"VmSummary">) => { document.body.innerHTML = vm.adress + vm.reason.length; };
            """);
        string project = Plant("tsconfig.json", """
            { "extends": "../../tsconfig.json", "compilerOptions": { "tsBuildInfoFile": "tsc.json" }, "include": ["planted.ts"] }
            """);
        (await NpmAsync("run", "types")).OrThrow();

        string types = (await NpmAsync("exec", "--", "tsc", "--project", project)).Stdout;
        string findings = (await NpmAsync("exec", "--", "eslint", "--no-ignore", planted)).Stdout;

        Assert.Contains("'adress' does not exist", types, StringComparison.Ordinal);
        Assert.Contains("'vm.reason' is possibly 'undefined'", types, StringComparison.Ordinal);
        Assert.Contains("no-restricted-syntax", findings, StringComparison.Ordinal);
    }

    [Fact]
    public void All_JavaScript_and_TypeScript_is_where_the_linters_look() =>
        Assert.All(Repository.Files().Where(IsScript), path => Assert.Matches(@"^Kcore\.Web/(src/.*\.tsx?|[^/]*\.mjs)$", path));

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

    public void Dispose() => _work.Delete(recursive: true);

    private static bool IsScript(string path) => Path.GetExtension(path) is ".js" or ".jsx" or ".mjs" or ".cjs" or ".ts" or ".tsx" or ".mts" or ".cts";

    /// <summary>Uses only the tools that the build has installed.</summary>
    private static Task<CommandResult> NpmAsync(params string[] arguments) => Command.RunAsync(
        "env", [$"--chdir={Path.Combine(Repository.Root, Web)}", "npm", "--silent", "--offline", .. arguments],
        limit: TimeSpan.FromMinutes(10));

    private string Plant(string name, string text)
    {
        string path = Path.Combine(_work.FullName, name);
        File.WriteAllText(path, text);
        return path;
    }
}
