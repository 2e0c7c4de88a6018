using System.IO.Compression;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Kcore.Client;
using Kcore.Ctl.Ui;
using Kcore.TestKit;

namespace Kcore.Ctl.Tests;

/// <summary>The files and the requests that <c>kctl ui</c> serves.</summary>
public sealed class UiServerTests
{
    [Fact]
    public Task The_files_of_the_page_are_cached_and_the_page_itself_is_not() => WithPageAsync(async (client, _) =>
    {
        using HttpResponseMessage page = await client.GetAsync("");
        string[] files = [.. (await page.Content.ReadAsStringAsync()).Split('"').Where(word => word.StartsWith("app-", StringComparison.Ordinal))];

        Assert.Equal("no-store", page.Headers.CacheControl?.ToString());
        Assert.Equal(2, files.Length);
        foreach (string name in files)
        {
            using HttpResponseMessage file = await client.GetAsync(name);
            Assert.Equal((false, TimeSpan.FromDays(365)), (file.Headers.CacheControl!.NoStore, file.Headers.CacheControl.MaxAge));
            Assert.Equal(name.EndsWith(".js", StringComparison.Ordinal) ? "text/javascript" : "text/css", file.Content.Headers.ContentType?.MediaType);
        }

        using HttpResponseMessage missing = await client.GetAsync("app-OLDER.js");
        Assert.Equal((HttpStatusCode.NotFound, true), (missing.StatusCode, missing.Headers.CacheControl!.NoStore));
    });

    [Theory]
    [InlineData("br, GZIP;q=0.5", true)]
    [InlineData("gzip;q=0", false)]
    [InlineData("br", false)]
    public Task A_file_is_compressed_only_for_a_client_that_accepts_gzip(string accepted, bool isCompressed) => WithPageAsync(async (client, _) =>
    {
        client.DefaultRequestHeaders.Add("Accept-Encoding", accepted);

        using HttpResponseMessage file = await client.GetAsync("licences.txt");

        Assert.Equal(isCompressed ? "gzip" : "", string.Concat(file.Content.Headers.ContentEncoding));
        await using Stream body = await file.Content.ReadAsStreamAsync();
        using var text = new StreamReader(isCompressed ? new GZipStream(body, CompressionMode.Decompress) : body);
        Assert.Contains("Mozilla Public License Version 2.0", await text.ReadToEndAsync(), StringComparison.Ordinal);
    });

    [Fact]
    public Task An_upload_keeps_its_media_type() => WithPageAsync(async (client, daemon) =>
    {
        using var content = new StringContent("bytes", new MediaTypeHeaderValue("application/octet-stream"));

        using HttpResponseMessage answer = await client.PutAsync("v1/uploads/1", content);

        Assert.Equal((HttpStatusCode.OK, "bytes"), (answer.StatusCode, daemon.LastBody));
        Assert.Contains("Content-Type: application/octet-stream", daemon.LastHead, StringComparison.Ordinal);
    });

    [Fact]
    public async Task The_end_of_the_server_sends_nothing_on_a_connection_that_the_browser_opened_in_advance()
    {
        using TcpClient spare = new();

        await WithPageAsync(async (client, _) =>
        {
            await spare.ConnectAsync(IPAddress.Loopback, client.BaseAddress!.Port);

            // The server accepts connections in their order. After an answer on a later one, it has the spare one too.
            using HttpClient later = NewClient();
            (await later.GetAsync(client.BaseAddress)).Dispose();
        });

        Assert.Equal(0, spare.Available);
    }

    [Fact]
    public async Task The_end_of_the_server_does_not_confirm_a_change_that_the_daemon_has_not_answered()
    {
        TaskCompletionSource asked = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using var silent = new FakeDaemon(_ => []) { HoldOpen = true, AfterAnswer = (_, _) => asked.SetResult() };
        using HttpClient client = NewClient();
        Task change = Task.CompletedTask;

        await ServeAsync(client, silent, () =>
        {
            change = client.DeleteAsync("v1/networks/private");
            return Task.WhenAny(change, asked.Task);
        });

        await Assert.ThrowsAsync<TimeoutException>(() => change.WaitAsync(TimeSpan.FromSeconds(1)));
    }

    private static HttpClient NewClient() => new(new SocketsHttpHandler { UseProxy = false });

    private static async Task WithPageAsync(Func<HttpClient, FakeDaemon, Task> use)
    {
        using var daemon = new FakeDaemon(_ => FakeDaemon.Reply("{}"));
        using HttpClient client = NewClient();
        await ServeAsync(client, daemon, () => use(client, daemon));
    }

    /// <summary>Starts a server, logs the client in, and ends the server after the use.</summary>
    private static async Task ServeAsync(HttpClient client, FakeDaemon daemon, Func<Task> use)
    {
        using var server = UiServer.Start(TestPorts.Reserve(), new SocketEndpoint(daemon.Path), UiSecrets.New());
        using CancellationTokenSource end = new();
        Task running = server.RunAsync(end.Token);
        client.BaseAddress = new Uri(server.Access.Origin + server.Access.Root);
        client.DefaultRequestHeaders.Add("Origin", server.Access.Origin);
        await client.GetStringAsync(server.Access.Address);
        await use();
        await end.CancelAsync();
        await running;
    }
}
