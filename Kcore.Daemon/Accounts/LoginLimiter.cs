using System.Net;
using System.Net.Sockets;

namespace Kcore.Daemon.Accounts;

/// <summary>
/// Slows down the guessing of passwords. It counts attempts by the address of the client and never by the name alone, so that a stranger cannot lock a user
/// out. Pure, and not thread-safe.
/// </summary>
internal sealed class LoginLimiter
{
    public const int EntriesMax = 4096;

    private const int Ipv6PrefixBytes = 8, DoublingsMax = 16;

    private static readonly TimeSpan Retention = TimeSpan.FromHours(1);

    /// <summary>Several users can share a network, so it has more attempts and shorter waits.</summary>
    private static readonly Rule ForName = new(5, TimeSpan.FromMinutes(5)), ForNetwork = new(20, TimeSpan.FromSeconds(30));

    private readonly Dictionary<Key, Attempts> _attempts = [];

    public int Count => _attempts.Count;

    /// <summary>Counts an attempt as failed before its password is checked, so that parallel attempts do not escape the limit.</summary>
    /// <param name="now">A monotonic time.</param>
    /// <returns>Zero if the attempt is allowed. Otherwise the time until the next one is, and nothing was counted.</returns>
    public TimeSpan Admit(IPAddress client, string name, TimeSpan now)
    {
        Key user = KeyOf(client, name), network = NetworkOf(client);
        long wait = Math.Max(ForName.WaitOf(Find(user, now), now).Ticks, ForNetwork.WaitOf(Find(network, now), now).Ticks);
        if (wait > 0)
        {
            return TimeSpan.FromTicks(wait);
        }

        Add(network, now);
        Add(user, now);
        return TimeSpan.Zero;
    }

    /// <summary>The network gets only this attempt back. Otherwise a user could clear the count between guesses for other names.</summary>
    public void Succeed(IPAddress client, string name)
    {
        _attempts.Remove(KeyOf(client, name));
        Key network = NetworkOf(client);
        if (_attempts.TryGetValue(network, out Attempts known))
        {
            _attempts[network] = known with { Failed = Math.Max(0, known.Failed - 1) };
        }
    }

    /// <summary>Counts a code of a second factor, from any address. Only a client with the password or a link gets this far.</summary>
    /// <inheritdoc cref="Admit"/>
    public TimeSpan AdmitCode(string secretId, TimeSpan now)
    {
        var key = new Key(IPAddress.None, secretId);
        if (ForName.WaitOf(Find(key, now), now) is { Ticks: > 0 } wait)
        {
            return wait;
        }

        Add(key, now);
        return TimeSpan.Zero;
    }

    public void SucceedCode(string secretId) => _attempts.Remove(new Key(IPAddress.None, secretId));

    private static Key KeyOf(IPAddress client, string name) => new(client, name[..Math.Min(name.Length, Account.NameMax)].ToLowerInvariant());

    /// <summary>A client with IPv6 can choose any address of its /64 (RFC 8981).</summary>
    private static Key NetworkOf(IPAddress client)
    {
        byte[] bytes = client.GetAddressBytes();
        if (client.AddressFamily == AddressFamily.InterNetworkV6)
        {
            bytes.AsSpan(Ipv6PrefixBytes).Clear();
        }

        return new Key(new IPAddress(bytes), null);
    }

    private Attempts Find(Key key, TimeSpan now) => _attempts.TryGetValue(key, out Attempts known) && now - known.Last < Retention ? known : default;

    private void Add(Key key, TimeSpan now)
    {
        if (_attempts.Count >= EntriesMax && !_attempts.ContainsKey(key))
        {
            _attempts.Remove(_attempts.MinBy(entry => entry.Value.Last).Key);
        }

        _attempts[key] = new Attempts(Find(key, now).Failed + 1, now);
    }

    /// <param name="Name">Null counts all names.</param>
    private readonly record struct Key(IPAddress Client, string? Name);

    private readonly record struct Attempts(int Failed, TimeSpan Last);

    /// <summary>After the free attempts, the wait begins with a second and doubles.</summary>
    private sealed record Rule(int Free, TimeSpan WaitMax)
    {
        public TimeSpan WaitOf(Attempts attempts, TimeSpan now) => attempts.Failed < Free
            ? TimeSpan.Zero
            : attempts.Last - now + TimeSpan.FromTicks(Math.Min(WaitMax.Ticks, TimeSpan.TicksPerSecond << Math.Min(attempts.Failed - Free, DoublingsMax)));
    }
}
