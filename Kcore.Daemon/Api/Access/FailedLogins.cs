using System.Net;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Api.Access;

internal enum Credential
{
    Password,
    Link,
    Code,
}

/// <summary>Records each failed login in the journal, and a bounded number of them as events. Thread-safe.</summary>
internal sealed partial class FailedLogins(LocalNode self, EventLog events, TimeProvider time, ILogger logger)
{
    /// <summary>Separate budgets, so that a flood of wrong passwords hides no wrong code, which follows a right password.</summary>
    private readonly Dictionary<Credential, EventBudget> _budgets =
        Enum.GetValues<Credential>().ToDictionary(c => c, _ => new EventBudget());

    private readonly Lock _counting = new();
    private readonly long _start = time.GetTimestamp();

    /// <param name="user">Null unless the user exists. An unknown name may be a password that was typed into the wrong field.</param>
    public void Add(Credential wrong, string? user, IPAddress client)
    {
        string what = wrong switch { Credential.Password => "password", Credential.Link => "login link", _ => "second factor" };
        string who = user is null ? "an unknown user" : $"user {user}";
        Log.Failed(logger, what, who, client);
        using Lock.Scope one = _counting.EnterScope();
        if (_budgets[wrong].Take($"failed login: wrong {what} for {who} from {client}", time.GetElapsedTime(_start)) is { } message)
        {
            using IDisposable byNobody = events.Actors.Begin(null, "", []);
            events.Add(EventTypes.LoginFailed, message, self.Id.ToString());
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1567, LogLevel.Warning, "Wrong {Credential} for {User} from {Client}")]
        public static partial void Failed(ILogger logger, string credential, string user, IPAddress client);
    }
}
