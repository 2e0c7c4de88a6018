using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Tasks;

/// <summary>A worker whose job listens on a socket that only the daemon can reach. Disposing this object ends the job.</summary>
internal sealed class ServingWorker : IAsyncDisposable
{
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource _ending;
    private readonly TimeProvider _time;
    private readonly string _socket;

    /// <param name="order">Gets the path of the socket.</param>
    /// <param name="token">Ends the job.</param>
    public ServingWorker(TransferWorkers workers, Func<string, WorkerOrder> order, TimeProvider time, CancellationToken token)
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-");
        (_socket, _time) = (Path.Combine(directory.FullName, "job"), time);
        _ending = CancellationTokenSource.CreateLinkedTokenSource(token);
        Ended = RunAsync();

        async Task RunAsync()
        {
            try
            {
                await workers.RunAsync(order(_socket), JobGrant.OfDaemon, task: null, _ending.Token);
            }
            finally
            {
                directory.Delete(recursive: true);
            }
        }
    }

    /// <summary>Has the <see cref="RefusedException"/> of a job that has failed.</summary>
    public Task Ended { get; }

    /// <summary>Waits until the job listens.</summary>
    /// <exception cref="RefusedException">The job has failed.</exception>
    /// <exception cref="IOException">The job has ended.</exception>
    public async Task ListensAsync(CancellationToken token)
    {
        while (!File.Exists(_socket))
        {
            if (await Task.WhenAny(Ended, Task.Delay(Poll, _time, token)) == Ended)
            {
                await Ended;
                throw new IOException("the process that reads the backup has ended");
            }

            token.ThrowIfCancellationRequested();
        }
    }

    /// <inheritdoc cref="ListensAsync" path="/exception"/>
    public async Task<Stream> ConnectAsync(CancellationToken token)
    {
        await ListensAsync(token);
        return await Host.Current.ConnectAsync(_socket, token);
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await Ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }
}
