using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Operations.Metrics;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Operations.Metrics;

public sealed class MetricsServerTests
{
    [Fact]
    public async Task A_port_that_somebody_else_has_is_waited_for_and_serves_nothing_but_the_metrics()
    {
        IPEndPoint listen = TestPorts.ReserveOnLoopback();
        using TcpListener other = new(listen);
        other.Start();
        SteppedTime time = new();
        RecordedLog words = new();
        using CancellationTokenSource stop = new();
        int made = 0;
        MetricsServer metrics = new(listen, () => $"kcore_pages {++made}\n", time, words);
        Task server = metrics.RunAsync(stop.Token);
        await Until.SeenAsync("the server logs that it cannot listen", () =>
            Task.FromResult(words.Lines.Any(w => w.StartsWith($"No metrics at {listen}", StringComparison.Ordinal)) ? null : "nothing"));

        Assert.Contains($"no metrics are served at {listen}", Assert.Single(metrics.Findings).Text, StringComparison.Ordinal);
        other.Stop();
        using HttpClient client = new() { BaseAddress = new Uri($"http://{listen}") };
        string page = "";
        await Until.SeenAsync("the metrics are there", async () =>
        {
            time.Advance(TimeSpan.FromSeconds(10));
            try
            {
                page = await client.GetStringAsync(new Uri("/metrics", UriKind.Relative));
                return null;
            }
            catch (HttpRequestException e)
            {
                return e.Message;
            }
        });

        // Requests within the same second get the same page, so frequent requests cause no additional work.
        Assert.Equal("kcore_pages 1\n", page);
        Assert.Empty(metrics.Findings);
        Assert.Equal(page, await client.GetStringAsync(new Uri("/metrics", UriKind.Relative)));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal("kcore_pages 2\n", await client.GetStringAsync(new Uri("/metrics", UriKind.Relative)));
        using HttpResponseMessage status = await client.GetAsync(new Uri("/v1/status", UriKind.Relative));
        Assert.Equal(HttpStatusCode.NotFound, status.StatusCode);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => server);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Silent_connections_keep_a_collector_out_for_seconds_only()
    {
        IPEndPoint listen = TestPorts.ReserveOnLoopback();
        using CancellationTokenSource stop = new();
        Task server = new MetricsServer(listen, () => "kcore_peers 2\n", TimeProvider.System, new RecordedLog()).RunAsync(stop.Token);
        using HttpClient client = new() { BaseAddress = new Uri($"http://{listen}") };
        // Otherwise the client would reuse its open connection.
        client.DefaultRequestHeaders.ConnectionClose = true;
        await ServedAsync();
        List<TcpClient> silent = [];
        try
        {
            for (int i = 0; i < 50; i++)
            {
                silent.Add(new TcpClient());
                await silent[^1].ConnectAsync(listen);
            }

            await ServedAsync();
        }
        finally
        {
            silent.ForEach(s => s.Dispose());
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => server);

        Task<TimeSpan> ServedAsync() => Until.SeenAsync("the metrics are there", async () =>
        {
            try
            {
                return await client.GetStringAsync(new Uri("/metrics", UriKind.Relative)) is "kcore_peers 2\n" ? null : "another page";
            }
            catch (HttpRequestException e)
            {
                return e.Message;
            }
        });
    }
}
