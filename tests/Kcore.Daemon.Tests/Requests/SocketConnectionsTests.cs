using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Api;
using Kcore.Daemon.Requests;
using Kcore.TestKit;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Requests;

public sealed class SocketConnectionsTests : IAsyncLifetime
{
    private const int Max = 4;

    private readonly string _path = Path.Combine(Path.GetTempPath(), $"kcore-connections-{Environment.ProcessId}.sock");
    private readonly TaskCompletionSource _end = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Socket> _opened = [];
    private readonly SemaphoreSlim _waiting = new(0);
    private WebApplication? _server;

    public async ValueTask InitializeAsync()
    {
        WebApplicationBuilder builder = ApiHost.NewBuilder();
        var connections = new SocketConnections(Max);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenUnixSocket(_path, listen => listen.Use(next => connection => connections.ServeAsync(connection, next))));
        _server = builder.Build();
        _server.Use((context, next) => ApiServer.EndAsync(context, next, _server.Lifetime.ApplicationStopping));
        _server.Use((context, next) => ApiServer.AnswerAsync(context, next, NullLogger.Instance));
        _server.Use(SocketConnections.AnswerAsync);
        _server.MapGet("/", () => "served");
        _server.MapGet("/wait", async () =>
        {
            _waiting.Release();
            await _end.Task;
        });
        _server.MapGet("/loop", async (CancellationToken token) =>
        {
            _waiting.Release();
            await Task.Delay(Timeout.Infinite, token);
        });
        await _server.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _end.TrySetResult();
        _opened.ForEach(s => s.Dispose());
        await _server!.DisposeAsync();
        _waiting.Dispose();
    }

    [Fact]
    public async Task Idle_connections_give_way_to_requests()
    {
        for (int i = 0; i < 3 * Max; i++)
        {
            await OpenAsync();
        }

        // The server handles new connections in any order, so wait until it has closed those that are too many.
        await Until.SeenAsync(TimeSpan.FromSeconds(30), $"{Max} open connections", () =>
        {
            int open = _opened.Count(s => !s.Poll(0, SelectMode.SelectRead));
            return Task.FromResult(open == Max ? null : $"{open}");
        });
        for (int i = 0; i < 3; i++)
        {
            Assert.Contains("served", await AskAsync("/"), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_request_that_waits_for_a_loop_is_answered_when_the_daemon_stops()
    {
        Task<string> asked = AskAsync("/loop");
        await _waiting.WaitAsync();

        _server!.Lifetime.StopApplication();

        Assert.Contains("kcored stops before the request is complete", await asked, StringComparison.Ordinal);
    }

    [Fact]
    public async Task If_all_connections_are_in_use_the_answer_names_the_program_that_has_them()
    {
        for (int i = 0; i < Max; i++)
        {
            await SendAsync(await OpenAsync(), "/wait");
            await _waiting.WaitAsync();
        }

        string answer = await AskAsync("/");

        Assert.StartsWith("HTTP/1.1 503", answer, StringComparison.Ordinal);
        Assert.Contains($"{Max} of these connections belong to process {Environment.ProcessId}", answer, StringComparison.Ordinal);
    }

    private async Task<Socket> OpenAsync()
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        _opened.Add(socket);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(_path));
        return socket;
    }

    private static async Task SendAsync(Socket socket, string path) =>
        await socket.SendAsync(Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"GET {path} HTTP/1.1\r\nHost: kcored\r\nConnection: close\r\n\r\n")));

    private async Task<string> AskAsync(string path)
    {
        Socket socket = await OpenAsync();
        await SendAsync(socket, path);
        using var reader = new StreamReader(new NetworkStream(socket), Encoding.UTF8);
        return await reader.ReadToEndAsync();
    }
}
