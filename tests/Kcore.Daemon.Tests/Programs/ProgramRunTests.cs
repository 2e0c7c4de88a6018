using System.Globalization;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Programs;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Programs;

public sealed class ProgramRunTests : IDisposable
{
    private readonly ScriptedHost _host = new();

    private UnitCommands Commands => new(_host, _host.PathOf(""));

    public void Dispose() => _host.Dispose();

    [Theory]
    [InlineData("cat", 1 << 20, 0)]
    [InlineData("cat >&2", 0, 4096)]
    [InlineData(":", 0, 0)]
    public async Task No_full_pipe_blocks_a_program(string script, int outputBytes, int errorBytes)
    {
        ProgramRun run = new("sh", ["-c", $"{script}; exit 3"], Until.Timeout, TimeProvider.System) { Input = new string('x', 1 << 20) };
        (ProgramEnd end, string output) = await run.ReadAsync(default);
        Assert.Equal((3, outputBytes, errorBytes), (end.Code, output.Length, end.Error.Length));
    }

    [Fact]
    public async Task Endless_output_is_a_failure() =>
        Assert.Equal("yes printed more than 32 MiB", await new UnitCommands(_host).RunAsync("yes", [], default));

    [Fact]
    public async Task A_cancelled_call_kills_its_program()
    {
        _host.Script("slow", "echo $$ > pid; hang");
        await CancelAsync(token => Commands.RunAsync("slow", [], token));
        int pid = int.Parse(await File.ReadAllTextAsync(_host.PathOf("pid")), CultureInfo.InvariantCulture);
        await Until.SeenAsync("it has ended", () => Task.FromResult(RunningProcess.Find(pid, _ => true) is null ? null : "it runs"));
    }

    [Fact]
    public async Task A_cancelled_call_lets_the_script_of_a_host_bridge_finish()
    {
        _host.Script("sh", ": > hangs; while [ -e hangs ]; do sleep 0.01; done; echo moved; : > finished");
        await CancelAsync(token => new HostBridgeScript(_host.PathOf("bridges"), Commands).MoveAsync("br0", "eth0", default, token));
        File.Delete(_host.PathOf("hangs"));
        await ExistsAsync("finished");
    }

    private async Task CancelAsync(Func<CancellationToken, Task> call)
    {
        using CancellationTokenSource stop = new();
        Task running = call(stop.Token);
        await ExistsAsync("hangs");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }

    private Task<TimeSpan> ExistsAsync(string file) =>
        Until.SeenAsync($"{file} exists", () => Task.FromResult(File.Exists(_host.PathOf(file)) ? null : "no file"));
}
