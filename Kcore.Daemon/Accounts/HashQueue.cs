using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Accounts;

/// <summary>Computes one password hash at a time, so that logins take at most one CPU from the guests. Thread-safe.</summary>
internal sealed class HashQueue : IDisposable
{
    public const int Length = 32;

    private readonly SemaphoreSlim _places = new(Length), _turn = new(1);

    /// <exception cref="RefusedException">Unavailable, if the queue is full.</exception>
    public async Task<T> RunAsync<T>(Func<T> hash, CancellationToken token)
    {
        if (!await _places.WaitAsync(TimeSpan.Zero, token))
        {
            throw Errors.Unavailable("this node is busy with other logins", "try again, or use another node or a login link");
        }

        try
        {
            await _turn.WaitAsync(token);
            try
            {
                // A thread of its own, because the loops of the daemon need those of the pool.
                return await Task.Factory.StartNew(hash, token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }
            finally
            {
                _turn.Release();
            }
        }
        finally
        {
            _places.Release();
        }
    }

    public void Dispose()
    {
        _places.Dispose();
        _turn.Dispose();
    }
}
