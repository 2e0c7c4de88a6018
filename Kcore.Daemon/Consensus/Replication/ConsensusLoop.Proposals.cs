namespace Kcore.Daemon.Consensus.Replication;

// Proposals without a task for each answer. Their answers are collected while entries are applied, and then sent together.
public sealed partial class ConsensusLoop<TResult, TChange>
{
    private readonly HashSet<IProposalAnswers<TResult>> _answered = [];

    /// <summary>
    /// Like <see cref="ProposeAsync"/>, but for callers with many proposals. The result or refusal is passed to <paramref name="answers"/> exactly
    /// once, possibly before this method returns. Thread-safe.
    /// </summary>
    /// <param name="command">At most <see cref="Kcore.Raft.RaftEntry.EntryBytesMax"/> bytes. The caller must not change it afterwards.</param>
    /// <param name="number">Identifies the proposal in the answer.</param>
    /// <param name="answers">Receives the answer.</param>
    public void Propose(ReadOnlyMemory<byte> command, ulong number, IProposalAnswers<TResult> answers)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(command.Length, Kcore.Raft.RaftEntry.EntryBytesMax);
        ProposeException? refusal = TakeOrRefuse(new Input.Propose(new Proposal<TResult>(command, _time.GetTimestamp(), number, answers)));
        if (refusal is not null)
        {
            answers.Refuse(number, refusal);
            answers.Send();
        }
    }

    private void Grant(Proposal<TResult> proposal, TResult result)
    {
        proposal.Succeed(result);
        Note(proposal);
    }

    private void Refuse(Proposal<TResult> proposal, ProposeException failure)
    {
        proposal.Fail(failure);
        Note(proposal);
    }

    private void Note(Proposal<TResult> proposal)
    {
        if (proposal.Answers is { } answers)
        {
            _answered.Add(answers);
        }
    }

    private void SendAnswers()
    {
        if (_answered.Count == 0)
        {
            return;
        }

        foreach (IProposalAnswers<TResult> answers in _answered)
        {
            answers.Send();
        }

        _answered.Clear();
    }

    // Both collections are in the order of the proposals, so the oldest one comes first.
    private void RefuseOverdue()
    {
        while (_waiting.TryPeek(out Proposal<TResult>? waiting) && IsOverdue(waiting))
        {
            _waiting.Dequeue();
            if (waiting.TryAbandon())
            {
                Refuse(waiting, NoLeader(_status));
            }
        }

        while (_appended.Count > 0 && _appended.First() is var (index, appended) && IsOverdue(appended))
        {
            _appended.Remove(index);
            Refuse(appended, UnknownOutcome());
        }
    }

    private bool IsOverdue(Proposal<TResult> proposal) => _time.GetElapsedTime(proposal.Asked) >= _options.ProposeTimeout;
}
