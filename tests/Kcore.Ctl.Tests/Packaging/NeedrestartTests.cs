using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Ctl.Tests.Packaging;

/// <summary>The script with which needrestart restarts the daemon.</summary>
public sealed class NeedrestartTests : IDisposable
{
    private const string Restarted = "systemctl restart kcored.service\n";

    private readonly string _bin = Directory.CreateTempSubdirectory("needrestart").FullName;

    [Theory]
    [InlineData("done", false, Restarted)]
    [InlineData("running", false, "kcore: kcored is not restarted, because a task is running")]
    [InlineData("done", true, "kcore: kcored is not restarted, because a disk is being transferred")]
    public async Task Only_an_idle_daemon_is_restarted(string state, bool hasTransfer, string expected)
    {
        var task = new TaskInfo("a-1", "backup", "nightly", """back up "state":"running" """, "a", null, state, DateTimeOffset.UnixEpoch);
        var transfer = new DiskTransfer("web-01", "read", "a", DateTimeOffset.UnixEpoch);
        string tasks = JsonSerializer.Serialize(new TaskReport([task], []), ApiJson.Default.TaskReport);
        string transfers = JsonSerializer.Serialize(new TransferReport(hasTransfer ? [transfer] : [], []), ApiJson.Default.TransferReport);
        using var daemon = new FakeDaemon(line => FakeDaemon.Reply(line.Split(' ')[1] switch
        {
            Routes.Tasks => tasks,
            Routes.OpenTransfers => transfers,
            _ => "",
        }));

        string output = await RunAsync(daemon.Path);

        Assert.StartsWith(expected, output, StringComparison.Ordinal);
        Assert.Single(output.TrimEnd().Split('\n'));
    }

    [Fact]
    public async Task A_daemon_that_does_not_listen_is_restarted() => Assert.Equal(Restarted, await RunAsync(Path.Combine(_bin, "none")));

    public void Dispose() => Directory.Delete(_bin, recursive: true);

    private async Task<string> RunAsync(string socket)
    {
        Executable.Write(Path.Combine(_bin, "systemctl"), "#!/bin/sh\necho systemctl \"$@\"");
        var variables = new Dictionary<string, string>(StringComparer.Ordinal) { ["PATH"] = _bin, ["KCORE_SOCKET"] = socket };
        string script = Path.Combine(Repository.Root, "packaging/needrestart/restart-kcored");
        return (await Command.RunAsync(script, [], variables)).OrThrow().Stdout;
    }
}
