namespace Kcore.Daemon.Consensus.Replication;

/// <summary>
/// Receives the answers to proposals that are not awaited individually. The loop calls these methods between entries, so they must return immediately
/// and not throw.
/// </summary>
public interface IProposalAnswers<in TResult>
{
    /// <summary>The command was applied. Stores the result until <see cref="Send"/>.</summary>
    void Grant(ulong number, TResult result);

    /// <summary>The command was not applied, or its outcome is unknown. Stores the failure until <see cref="Send"/>.</summary>
    void Refuse(ulong number, ProposeException failure);

    /// <summary>Sends the answers stored since the last call. There may be none.</summary>
    void Send();
}
