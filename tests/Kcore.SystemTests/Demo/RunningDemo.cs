using System.Text.Json.Nodes;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Demo;

/// <summary>Runs <c>demo/run --stay</c>, and the commands of a second terminal.</summary>
internal sealed class RunningDemo : IAsyncDisposable
{
    /// <summary>The directory of the demo, as its own processes see it.</summary>
    public const string State = "/run/kcore-demo";

    /// <summary>The root directory of these processes, for a shell command.</summary>
    public const string Root = "/proc/$(cat out/demo.pid)/root";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(5);

    public RunningDemo()
    {
        string log = Path.Combine(Work, "output"), programs = Path.GetDirectoryName(Binaries.Daemon)!;
        File.WriteAllText(log, "");
        Dictionary<string, string> environment = new(StringComparer.Ordinal) { [Binaries.Variable] = programs };
        Process = BackgroundProcess.Start(Path.Combine(Repository.Root, "demo/run"), ["--stay", "--details"], log, environment);
    }

    /// <summary>A temporary directory for the test.</summary>
    public string Work { get; } = Directory.CreateTempSubdirectory("kcore-demo-test-").FullName;

    public BackgroundProcess Process { get; }

    public string Output => File.ReadAllText(Process.LogPath);

    /// <summary>Runs a command in the repository. Like sudo, it passes no variables on.</summary>
    public static Task<CommandResult> TryAsync(string command) =>
        Command.RunAsync("env", ["-i", $"--chdir={Repository.Root}", "PATH=/usr/bin:/bin", "sh", "-c", command], limit: _timeout);

    public static async Task<string> RunAsync(string command) => (await TryAsync(command)).OrThrow().Stdout;

    public static Task ProtectedAsync(string vm) => Until.SeenAsync(_timeout, $"{vm} is protected", async () =>
        await TryAsync($"demo/kctl describe vm {vm} -o json") is var result
        && result.ExitCode == 0 && (bool?)JsonNode.Parse(result.Stdout)?["copy"]?["isComplete"] == true ? null : result.ToString());

    /// <summary>Waits for the end of the story, and returns the link to the web UI.</summary>
    public async Task<string> LinkAsync()
    {
        await Until.SeenAsync(3 * _timeout, "the story ends", () =>
            Task.FromResult(Process.HasExited || Output.Contains("Ctrl-C", StringComparison.Ordinal) ? null : Output));
        Assert.False(Process.HasExited, Output);
        return Assert.Single(Output.Split(' ', '\n'), word => word.StartsWith("http://127.0.0.1:", StringComparison.Ordinal));
    }

    /// <summary>Runs the command with this beginning that the demo has suggested.</summary>
    public Task<string> RunPrintedAsync(string start)
    {
        const string Sudo = "sudo ";
        string[] lines = Output.Split('\n', StringSplitOptions.TrimEntries);
        return RunAsync(Assert.Single(lines, line => line.StartsWith(Sudo + start, StringComparison.Ordinal))[Sudo.Length..]);
    }

    public async ValueTask DisposeAsync()
    {
        await Process.DisposeAsync();
        Directory.Delete(Work, recursive: true);
    }
}
