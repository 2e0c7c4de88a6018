using System.Collections.Immutable;

namespace Kcore.Daemon.Events;

/// <summary>Who has requested a change.</summary>
/// <param name="User">The name of the user of the client, or <c>uid N</c> if the node has no name for it.</param>
/// <param name="Login">The user who has logged in, if this is another one, for example before <c>sudo</c>.</param>
/// <param name="Node">The node on which the client runs.</param>
/// <param name="Via"><c>kctl</c>, <c>page</c> or <c>api</c>, as the client says.</param>
internal sealed record EventActor(string User, string? Login, string Node, string Via)
{
    /// <summary>True for a viewer or an operator. The jobs of this user may change only VMs.</summary>
    public bool IsLimited { get; init; }

    public string Name => Login is null ? User : $"{Login} as {User}";
}

/// <summary>
/// Knows for whom an event is recorded. The code that serves a request acts for its user. Loops do not know the request, so the request names the events of
/// a VM that it causes.
/// </summary>
internal sealed class EventActors(TimeProvider time)
{
    /// <summary>A loop may record its event just after the request has seen the result.</summary>
    public static readonly TimeSpan Lingering = TimeSpan.FromSeconds(2);

    private static readonly AsyncLocal<Scope?> Ambient = new();

    private ImmutableList<Scope> _expecting = [];

    /// <summary>The user for whom the calling code works. Null in loops.</summary>
    public static EventActor? Current => Ambient.Value is { EndedAt: null } scope ? scope.Actor : null;

    /// <summary>Lets the calling method work for a user, until the result is disposed.</summary>
    /// <param name="types">The next event of each of these types for the VM counts for the user, too.</param>
    public IDisposable Begin(EventActor? actor, string vm, ImmutableArray<EventType> types)
    {
        var scope = new Scope(actor, vm, [.. types], time);
        if (!types.IsEmpty)
        {
            ImmutableInterlocked.Update(ref _expecting, all => all.RemoveAll(s => s.IsOver).Add(scope));
        }

        return Ambient.Value = scope;
    }

    /// <summary>Returns the user who has caused an event. Call this once for each event.</summary>
    public EventActor? Of(EventType type, string? vm) => Current ?? _expecting.FindLast(s => s.TryTake(type, vm))?.Actor;

    private sealed class Scope(EventActor? actor, string vm, HashSet<EventType> types, TimeProvider time) : IDisposable
    {
        private readonly Lock _taking = new();

        public EventActor? Actor => actor;

        public long? EndedAt { get; private set; }

        public bool IsOver => EndedAt is { } end && time.GetElapsedTime(end) > Lingering;

        public bool TryTake(EventType type, string? subject)
        {
            lock (_taking)
            {
                return subject == vm && !IsOver && types.Remove(type);
            }
        }

        public void Dispose() => EndedAt = time.GetTimestamp();
    }
}
