using Kcore.Contracts;

namespace Kcore.Daemon.Requests;

/// <summary>Keeps a connection open on which nothing is sent, because its client only holds something. Proxies close silent ones, nginx after 60 s.</summary>
internal static class HeldConnection
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    /// <param name="hold">Gets the function that accepts the connection. The client must ignore what arrives on it.</param>
    public static async Task ServeAsync(ApiCall call, TimeProvider time, Func<Func<Task<Stream>>, Task> hold)
    {
        using var ended = new CancellationTokenSource();
        Task signs = Task.CompletedTask;
        try
        {
            await hold(async () =>
            {
                Stream client = await call.SwitchToAsync(Routes.DiskProtocol);
                signs = SendSignsAsync(client, time, ended.Token);
                return client;
            });
        }
        finally
        {
            // The holder notices a lost connection by itself.
            await ended.CancelAsync();
            await signs.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task SendSignsAsync(Stream client, TimeProvider time, CancellationToken token)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(token))
        {
            await client.WriteAsync("\n"u8.ToArray(), token);
        }
    }
}
