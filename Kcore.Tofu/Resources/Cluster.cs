using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Tofu.Resources;

/// <summary>The client of the provider, with the means to wait for the cluster.</summary>
/// <param name="stop">Ends all requests and waits with an <see cref="OperationCanceledException"/>.</param>
internal sealed class Cluster(ApiEndpoint endpoint, TimeProvider time, CancellationToken stop)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>Gossip usually needs less than a second to show a change on all nodes.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    /// <summary>A read of a VM is forwarded to its node, which may be busy with many other creations.</summary>
    public KcoreClient Client { get; } = new(endpoint, stop) { ReadTimeout = Limit };

    public void Pause() => Task.Delay(Interval, time, stop).GetAwaiter().GetResult();

    /// <summary>
    /// Sends a request that the daemon forwards to another node. A node that creates many VMs at once can be too busy to accept it. The request is
    /// then repeated for at most a minute, because the daemon states that a retry is safe.
    /// </summary>
    public T Forwarded<T>(Func<KcoreClient, Reply<T>> send)
    {
        long begun = time.GetTimestamp();
        while (true)
        {
            try
            {
                return send(Client).Value;
            }
            catch (ProblemException failure) when (failure.Problem.Retry == Retries.Safe && time.GetElapsedTime(begun) < Limit)
            {
                Pause();
            }
        }
    }

    /// <summary>Repeats a read until its result shows a change, for at most a minute.</summary>
    /// <returns>The last result.</returns>
    public T Poll<T>(Func<T> read, Func<T, bool> isDone)
    {
        long begun = time.GetTimestamp();
        T result;
        while (!isDone(result = read()) && time.GetElapsedTime(begun) < Limit)
        {
            Pause();
        }

        return result;
    }
}
