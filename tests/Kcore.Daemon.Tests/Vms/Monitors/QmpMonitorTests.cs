using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Vms.Monitors;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Monitors;

/// <summary>Faults that a working QEMU does not have: no answer, a violation of the protocol, or a late answer.</summary>
public sealed class QmpMonitorTests : IDisposable
{
    private const string Greeting = """{"QMP": {"version": {"qemu": {"micro": 22, "minor": 2, "major": 7}, "package": ""}, "capabilities": ["oob"]}}""";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-qmp-").FullName;
    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly SteppedTime _time = new();

    public QmpMonitorTests()
    {
        _listener.Bind(new UnixDomainSocketEndPoint(SocketPath));
        _listener.Listen();
    }

    private string SocketPath => Path.Combine(_directory, "control");

    public void Dispose()
    {
        _listener.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task A_socket_that_another_program_holds_is_given_up()
    {
        Task<QmpMonitor> connecting = QmpMonitor.ConnectAsync(SocketPath, _time, CancellationToken.None);

        await PassesAsync(connecting);

        Assert.Contains("another program", (await Assert.ThrowsAsync<IOException>(() => connecting)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_late_answer_ends_its_own_call_alone()
    {
        (QmpMonitor monitor, StreamReader commands, StreamWriter answers) = await ConnectAsync();
        await using QmpMonitor _ = monitor;

        Task late = monitor.ContinueAsync(CancellationToken.None);
        Assert.Equal("""{"execute":"cont","id":2}""", await commands.ReadLineAsync());
        await PassesAsync(late);
        await Assert.ThrowsAsync<IOException>(() => late);

        Task<GuestReport> report = monitor.ReportAsync(CancellationToken.None);
        await commands.ReadLineAsync();
        await answers.WriteAsync("{\"return\": {}, \"id\": 2}\r\n{\"event\": \"STOP\"}\r\n{\"return\": {\"status\": \"paused\"}, \"id\": 3}\r\n");

        Assert.Equal(new GuestReport(GuestState.Paused, "QEMU reports 'paused'", "QEMU 7.2.22"), await report.WaitAsync(Timeout));
    }

    [Theory]
    [InlineData("{\"return\": ")]
    [InlineData("{\"unknown\": 1}")]
    [InlineData("long")]
    [InlineData("end")]
    public async Task A_connection_that_cannot_be_read_ends_with_its_calls(string answer)
    {
        (QmpMonitor monitor, StreamReader commands, StreamWriter answers) = await ConnectAsync();
        await using QmpMonitor _ = monitor;
        Task call = monitor.ContinueAsync(CancellationToken.None);
        await commands.ReadLineAsync();

        if (answer == "end")
        {
            await answers.DisposeAsync();
        }
        else
        {
            await answers.WriteAsync(answer == "long" ? new string('a', QmpReader.MaxMessage + 1) : answer + "\r\n");
        }

        await Assert.ThrowsAsync<IOException>(() => call.WaitAsync(Timeout));
        Assert.Equal(GuestEnd.Unknown, await monitor.Ended.WaitAsync(Timeout));
        await Assert.ThrowsAsync<IOException>(() => monitor.ContinueAsync(CancellationToken.None));
    }

    private async Task<(QmpMonitor Monitor, StreamReader Commands, StreamWriter Answers)> ConnectAsync()
    {
        Task<QmpMonitor> connecting = QmpMonitor.ConnectAsync(SocketPath, _time, CancellationToken.None);
        var stream = new NetworkStream(await _listener.AcceptAsync(), ownsSocket: true);
        var commands = new StreamReader(stream, Encoding.UTF8);
        var answers = new StreamWriter(stream) { AutoFlush = true };
        await answers.WriteAsync(Greeting + "\r\n");
        Assert.Equal("""{"execute":"qmp_capabilities","id":1,"arguments":{"enable":["oob"]}}""", await commands.ReadLineAsync());
        await answers.WriteAsync("{\"return\": {}, \"id\": 1}\r\n");
        return (await connecting.WaitAsync(Timeout), commands, answers);
    }

    /// <summary>Advances time until the call ends.</summary>
    private Task PassesAsync(Task call) => Until.SeenAsync(Timeout, "the call ends", () =>
    {
        _time.Advance(TimeSpan.FromSeconds(5));
        return Task.FromResult(call.IsCompleted ? null : "it waits");
    });
}
