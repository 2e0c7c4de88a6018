using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>The result of one committed command and the changes that it made, in order.</summary>
public readonly record struct ApplyOutcome<TResult, TChange>(TResult Result, ImmutableArray<TChange> Changes);

/// <summary>
/// The state that every node computes from the committed commands. Only the consensus loop calls it, one call at a time. It must be deterministic: no
/// clock, no randomness, and no order that differs between machines.
/// </summary>
/// <typeparam name="TResult">The result of one command.</typeparam>
/// <typeparam name="TChange">One fact that was added or removed.</typeparam>
public interface IStateMachine<TResult, TChange>
{
    /// <summary>
    /// Executes one committed command. The command can contain any bytes. If no version can decode it, every node must refuse it in the same way,
    /// because an exception would stop all of them.
    /// </summary>
    /// <exception cref="Persistence.RaftLog.NewerVersionException">Only a newer version can execute the command. Nothing was changed.</exception>
    ApplyOutcome<TResult, TChange> Apply(ulong index, ReadOnlyMemory<byte> command);

    /// <summary>
    /// Called on the leader before a command is written to the log. Refuses commands that this version cannot execute. Once committed, such a command
    /// would stop every member with this version. Also refuses commands that would make the state too large.
    /// </summary>
    /// <param name="command">The encoded command.</param>
    /// <param name="pending">The number of entries that are in the log, but not applied yet.</param>
    /// <param name="refusal">The answer to the proposer.</param>
    bool TryRefuse(ReadOnlyMemory<byte> command, int pending, [MaybeNullWhen(false)] out TResult refusal);

    /// <summary>Serializes the whole state. Equal states must give equal bytes.</summary>
    byte[] TakeSnapshot();

    /// <summary>Replaces the whole state by a snapshot of <see cref="TakeSnapshot"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a snapshot. The state is unchanged.</exception>
    /// <exception cref="Persistence.RaftLog.NewerVersionException">A newer version took the snapshot. The state is unchanged.</exception>
    void Restore(ReadOnlyMemory<byte> snapshot);

    /// <summary>Returns the changes that would create the current state from an empty one.</summary>
    ImmutableArray<TChange> EnumerateAll();
}

/// <summary>
/// Receives everything that is applied, in log order. The loop calls these methods directly, so they must return immediately and not throw. After a
/// restart the log is replayed and reported again, so effects must be idempotent, for example by storing the index with them.
/// </summary>
public interface IConsensusObserver<TResult, TChange>
{
    /// <summary>
    /// Called once, when <see cref="Restored"/> and <see cref="Applied"/> have reported everything that the store contained as committed. All later
    /// calls report new changes. Also called if the store was empty.
    /// </summary>
    void Opened(ulong index);

    /// <summary>A snapshot replaced the state. <paramref name="all"/> contains all current facts.</summary>
    void Restored(ulong index, ImmutableArray<TChange> all);

    /// <summary>One command was applied.</summary>
    void Applied(ulong index, TResult result, ImmutableArray<TChange> changes);

    /// <summary>Term, role, leader, voters or fault changed.</summary>
    void StatusChanged(LogStatus status);
}
