namespace Kcore.Contracts;

/// <summary>Returns waits that double from <paramref name="first"/> to <paramref name="longest"/>.</summary>
/// <param name="random">Varies each wait by up to 10 %, so that nodes do not retry at the same moment.</param>
public sealed class Backoff(TimeSpan first, TimeSpan longest, Random? random = null)
{
    private int _doublings;

    public TimeSpan Next()
    {
        TimeSpan wait = first * (1L << _doublings);
        if (wait < longest)
        {
            _doublings++;
        }
        else
        {
            wait = longest;
        }

        return random is null ? wait : wait * (0.9 + (0.2 * random.NextDouble()));
    }

    public void Reset() => _doublings = 0;
}
