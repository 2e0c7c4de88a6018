using System.Text.Json.Nodes;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Tofu;

/// <summary>A directory with a configuration, in which the real tofu runs. Its network namespace reaches no registry.</summary>
internal sealed class Workspace(string netns, string directory, ITestOutputHelper output)
{
    private const string Requirement = """
        terraform {
          required_providers {
            kcore = { source = "kcore/kcore" }
          }
        }

        """;

    private static readonly string Program = Path.Combine(Repository.Root, "out/tools/opentofu/bin/tofu");

    public Dictionary<string, string> Variables { get; } = new(StringComparer.Ordinal)
    {
        ["KCORE_SOCKET"] = "",
        ["HOME"] = directory,
        ["TMPDIR"] = Directory.CreateDirectory(Path.Combine(directory, "tmp")).FullName,
        ["XDG_DATA_DIRS"] = Path.Combine(directory, "usr/share"),
        ["CHECKPOINT_DISABLE"] = "1",
        ["TF_CLI_CONFIG_FILE"] = "",
        ["TF_INPUT"] = "0",
        ["TF_CLI_ARGS"] = "-no-color",
    };

    public static void SkipWithoutTofu() =>
        Assert.SkipUnless(File.Exists(Program), "needs tofu in out/tools/opentofu, which ./dev test long installs with micromamba");

    /// <summary>Runs a test on three nodes of its own, with a workspace that uses the socket of the third one.</summary>
    /// <param name="usesPackage">False uses the provider that was built with the tests, which is not native.</param>
    public static Task RunAsync(ITestOutputHelper output, Func<ProtectedCluster, Workspace, Task> test, bool usesPackage = false)
    {
        SkipWithoutTofu();
        Skip.For(usesPackage ? PackageFile.WhyNot() : null);
        return ProtectedCluster.RunAsync(output, async cluster =>
        {
            string directory = Path.Combine(cluster.Lan.Directory, "tofu");
            var workspace = new Workspace(cluster.C.Namespace, directory, output) { Variables = { ["KCORE_SOCKET"] = cluster.C.Socket } };
            if (usesPackage)
            {
                await workspace.InstallAsync(PackageFile.Provider);
            }
            else
            {
                Install(directory);
            }

            await workspace.ConfigureAsync("");
            await workspace.RunAsync("init");
            await test(cluster, workspace);
        });
    }

    /// <summary>Unpacks a package of the provider, and removes the files of an earlier one as dpkg does.</summary>
    public Task InstallAsync(string package) =>
        Command.OutputAsync("sh", "-euc", """rm -rf "${1:?}/usr"; dpkg-deb --extract "$0" "$1" """, package, directory);

    public Task ConfigureAsync(string resources) => WriteAsync("main.tf", Requirement + resources);

    public Task WriteAsync(string file, string text)
    {
        string path = Path.Combine(directory, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        return File.WriteAllTextAsync(path, text);
    }

    /// <returns>The standard output.</returns>
    public async Task<string> RunAsync(params string[] words) => (await TryAsync(words)).OrThrow().Stdout;

    public Task<string> ApplyAsync(params string[] more) => RunAsync(["apply", "-auto-approve", .. more]);

    public Task<string> DestroyAsync() => ApplyAsync("-destroy");

    public BackgroundProcess BeginApply() => BackgroundProcess.Start("ip", Line("apply", "-auto-approve"), Path.Combine(directory, "apply.log"), Variables);

    public async Task<JsonNode> OutputAsync(string name) => JsonNode.Parse(await RunAsync("output", "-json", name))!;

    /// <summary>Returns a line for each resource that the plan changes, such as <c>kcore_vm.web: replace</c>.</summary>
    public async Task<string[]> ChangesAsync() =>
    [
        .. (await RunAsync("plan", "-json")).Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!)
            .Where(message => (string?)message["type"] == "planned_change")
            .Select(message => $"{message["change"]!["resource"]!["addr"]}: {message["change"]!["action"]}")
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>Fails with the whole plan, which shows the attributes.</summary>
    public Task AssertNoChangesAsync() => RunAsync("plan", "-detailed-exitcode");

    /// <summary>Asserts that the plan fails with a text, which tofu may have wrapped.</summary>
    /// <param name="words">Another command than the plan.</param>
    public async Task AssertRefusedAsync(string reason, params string[] words)
    {
        CommandResult plan = await TryAsync(words is [] ? ["plan"] : words);
        Assert.True(plan.ExitCode == 1 && plan.Stderr.ReplaceLineEndings(" ").Contains(reason, StringComparison.Ordinal), plan.ToString());
    }

    /// <summary>Creates a local mirror whose provider is a script that starts the assembly.</summary>
    private static void Install(string root)
    {
        string mirror = Directory.CreateDirectory($"{root}/usr/share/terraform/plugins/registry.opentofu.org/kcore/kcore/0.1.0/linux_amd64").FullName;
        string script = Path.Combine(mirror, "terraform-provider-kcore");
        Executable.Write(script, $"#!/bin/sh\nexec dotnet '{AppContext.BaseDirectory}terraform-provider-kcore.dll'\n");
    }

    private async Task<CommandResult> TryAsync(params string[] words)
    {
        CommandResult result = await Command.RunAsync("ip", Line(words), Variables, limit: ProtectedCluster.WaitTimeout);
        output.WriteLine(result.ToString());
        return result;
    }

    private string[] Line(params string[] words) => ["netns", "exec", netns, Program, $"-chdir={directory}", .. words];
}
