using System.Buffers.Binary;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

/// <summary>The result of the latest comparison between this member's state and the leader's state.</summary>
/// <param name="Index">The log index at which both were hashed.</param>
/// <param name="IsEqual">Remains false after the first difference, because nothing repairs it.</param>
public sealed record StateComparison(ulong Index, bool IsEqual);

// All members must compute the same state from the log. This part verifies it at run time. A difference is only reported, because no program can decide which
// of two states is correct.
public sealed partial class ConsensusState
{
    // Other entries may lie between a hash and its comparison, and the leader may change in between. Therefore a few hashes are kept.
    private const int HashesMax = 4;

    // Local to this member and not part of the replicated state. After restoring a snapshot the member has no hashes, so it skips the comparison.
    private readonly SortedDictionary<ulong, UInt128> _hashes = [];

    private volatile StateComparison? _comparison;

    /// <summary>Null before the first comparison. Thread-safe.</summary>
    public StateComparison? Comparison => _comparison;

    private Outcome HashState(ulong index)
    {
        UInt128 hash = BinaryPrimitives.ReadUInt128BigEndian(StateHash().AsSpan());
        if (_hashes.Count == HashesMax)
        {
            _hashes.Remove(_hashes.Keys.First());
        }

        _hashes[index] = hash;
        return new Outcome(new ConsensusResult.Hashed(index, hash), []);
    }

    private Outcome Apply(ConsensusCommand.CompareState compare)
    {
        if (!_hashes.TryGetValue(compare.Index, out UInt128 own))
        {
            return Unchanged;
        }

        bool isEqual = own == compare.Hash;
        if (_comparison is null or { IsEqual: true })
        {
            _comparison = new StateComparison(compare.Index, isEqual);
        }

        return isEqual ? Unchanged : Change(new ConsensusChange.StateDiffers(compare.Index, own, compare.Hash));
    }
}
