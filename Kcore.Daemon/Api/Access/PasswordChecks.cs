using System.Net;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Api.Access;

/// <summary>Hashes and verifies passwords within the limits of this node. Thread-safe.</summary>
internal sealed class PasswordChecks(TimeProvider time, FailedLogins failures) : IDisposable
{
    private readonly HashQueue _queue = new();
    private readonly LoginLimiter _limiter = new();
    private readonly Lock _counting = new();
    private readonly long _start = time.GetTimestamp();

    /// <exception cref="RefusedException">Unavailable.</exception>
    public Task<PasswordHash> HashAsync(string password, CancellationToken token) => _queue.RunAsync(() => PasswordHash.Of(password), token);

    /// <param name="stored">Null if there is no such user, or the user has no password.</param>
    /// <exception cref="RefusedException">ResourceExhausted after too many attempts, or Unavailable.</exception>
    public async Task<bool> VerifyAsync(IPAddress client, string name, string password, PasswordHash? stored, CancellationToken token)
    {
        if (password.Length > PasswordHash.LengthMax)
        {
            return false;
        }

        lock (_counting)
        {
            if (_limiter.Admit(client, name, time.GetElapsedTime(_start)) is { Ticks: > 0 } wait)
            {
                throw Errors.Exhausted(
                    $"there were too many wrong passwords from {client}",
                    $"try again in {(int)Math.Ceiling(wait.TotalSeconds)} s", "a login link works at once");
            }
        }

        if (!await _queue.RunAsync(() => (stored ?? PasswordHash.None).Matches(password), token))
        {
            failures.Add(Credential.Password, stored is null ? null : name, client);
            return false;
        }

        lock (_counting)
        {
            _limiter.Succeed(client, name);
        }

        return true;
    }

    public void Dispose() => _queue.Dispose();
}
