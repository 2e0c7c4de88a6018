using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Cluster.Trust;

/// <param name="Token">Null if this node has none, or no longer needs it.</param>
internal sealed record TokenState(JoinToken? Token)
{
    /// <summary>Whether this daemon has got keys for it, or has checked it for its next start.</summary>
    public bool IsUsed { get; init; }

    /// <summary>Why the last token was refused, and when. Null if it was not.</summary>
    public (KeyAnswer Answer, DateTimeOffset At)? Refusal { get; init; }
}

/// <summary>The invitation with which this node asks for the cluster key. It is stored until the node has reached its cluster.</summary>
internal sealed class HeldToken(StateDatabase database)
{
    public const string MetaKey = "cluster.invitation";

    private readonly MetaStore _meta = new(database);
    private readonly Lock _changing = new();

    public Published<TokenState> State { get; } =
        new(new TokenState(JoinToken.TryParse(new MetaStore(database).Text(MetaKey) ?? "", out JoinToken? stored) ? stored : null));

    public void Hold(JoinToken? token)
    {
        using Lock.Scope one = _changing.EnterScope();
        Store(new TokenState(token));
    }

    /// <summary>Applies the result of a question, unless the operator has given another token meanwhile.</summary>
    public void Change(JoinToken asked, Func<TokenState, TokenState> change)
    {
        using Lock.Scope one = _changing.EnterScope();
        if (ReferenceEquals(State.Current.Token, asked))
        {
            Store(change(State.Current));
        }
    }

    private void Store(TokenState next)
    {
        if (next.Token != State.Current.Token)
        {
            _meta.Set((MetaKey, next.Token?.Print()));
        }

        State.Replace(next);
    }
}
