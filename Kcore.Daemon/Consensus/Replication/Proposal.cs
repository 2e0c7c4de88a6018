namespace Kcore.Daemon.Consensus.Replication;

/// <summary>
/// One proposed command. Either the loop appends it or the caller abandons it, and the first one decides. A caller that was told "nothing was
/// written" can therefore rely on it.
/// </summary>
/// <param name="command">The command.</param>
/// <param name="asked">When it was proposed, as a timestamp of the loop's clock.</param>
/// <param name="number">Identifies the proposal in the answer.</param>
/// <param name="answers">Receives the answer. Null if the caller awaits <see cref="Result"/>.</param>
internal sealed class Proposal<TResult>(ReadOnlyMemory<byte> command, long asked, ulong number = 0, IProposalAnswers<TResult>? answers = null)
{
    private const int Waiting = 0;
    private const int Appended = 1;
    private const int Abandoned = 2;

    private readonly TaskCompletionSource<TResult>? _completion =
        answers is null ? new(TaskCreationOptions.RunContinuationsAsynchronously) : null;

    private int _state = Waiting;

    public ReadOnlyMemory<byte> Command { get; } = command;

    public long Asked { get; } = asked;

    public IProposalAnswers<TResult>? Answers { get; } = answers;

    /// <summary>The term in which the command was appended.</summary>
    public ulong Term { get; set; }

    /// <summary>The result, for a caller that awaits it.</summary>
    public Task<TResult> Result => _completion!.Task;

    /// <summary>Marks the command as being appended. Returns false if the caller has already abandoned it.</summary>
    public bool TryBeginAppend() => Interlocked.CompareExchange(ref _state, Appended, Waiting) == Waiting;

    /// <summary>Undoes <see cref="TryBeginAppend"/> after the core refused the command.</summary>
    public void CancelAppend() => Interlocked.CompareExchange(ref _state, Waiting, Appended);

    /// <summary>Abandons the command. Returns true if it was not written and never will be.</summary>
    public bool TryAbandon() => Interlocked.CompareExchange(ref _state, Abandoned, Waiting) != Appended;

    public void Succeed(TResult result)
    {
        Answers?.Grant(number, result);
        _completion?.TrySetResult(result);
    }

    public void Fail(ProposeException failure)
    {
        Answers?.Refuse(number, failure);
        _completion?.TrySetException(failure);
    }
}
