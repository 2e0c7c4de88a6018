using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.State;

// Refuses commands that would make the state too large. Only the leader checks this, before it writes a command to the log.
// Apply must not, because members of all versions have to compute the same state.
public sealed partial class ConsensusState
{
    /// <summary>Near its limit, the state is measured again after this many bytes of commands.</summary>
    private const int MeasureEveryBytes = 1 << 20;

    // The size of the state when it was last encoded, and the size of the commands since. Neither is part of the replicated state.
    private int _measuredBytes;
    private long _unmeasuredBytes;

    internal ConsensusLimits Limits { get; init; } = new();

    /// <summary>The number of live entries that the state has in the catalog.</summary>
    internal int FactCount =>
        _tables.Nodes.Count + _tables.RemovedNodes.Count + _tables.Mesh.Rows.Count
        + _tables.Pools.Count + _tables.Pools.Values.Sum(pool => pool.ParkedCount)
        + _tables.Leases.Count + _tables.Moves.Rows.Count + _tables.Protections.Rows.Count
        + (_tables.Level > 0 ? 1 : 0) + (DissolvedInto is null ? 0 : 1);

    private ConsensusResult.Refused? RejectGrowth(ReadOnlySpan<byte> bytes, int pending)
    {
        CommandCodec.TryDecode(bytes, out ConsensusCommand? command, out _);
        return command switch
        {
            ConsensusCommand.Allocate allocate when AddsLease(allocate) => RejectNew(pending),
            ConsensusCommand.CreatePool create when !_tables.Pools.ContainsKey(create.Network) => RejectNew(pending),
            ConsensusCommand.PutProtection put when _tables.Protections.Find(put.Row.Vm) is null => RejectNew(pending),
            ConsensusCommand.NodeAdd add when !_tables.Nodes.ContainsKey(new NodeId(add.Member.NodeUid)) => RejectNode() ?? RejectNew(pending),
            ConsensusCommand.GrantReserve => RejectFacts(Limits.FactsForReserves, ReserveLimits.PerNodeMax, pending),
            ConsensusCommand.BeginMove begin when !_tables.Moves.TryGet(begin.Move, out _) => RejectFacts(Limits.Facts, 1, pending),
            ConsensusCommand.AdoptLost adopt when !_tables.Leases.ContainsKey(adopt.Attachment) => RejectFacts(Limits.Facts, 1, pending),
            ConsensusCommand.SetAddresses { Next: not null } => RejectFacts(Limits.Facts, 1, pending),
            ConsensusCommand.JoinMesh => RejectFacts(Limits.Facts, 1, pending),
            _ => null,
        };
    }

    /// <summary>False for a repeated request, and for a NIC that takes over the lease of its MAC.</summary>
    private bool AddsLease(ConsensusCommand.Allocate allocate)
    {
        AddressPool? pool = _tables.Pools.GetValueOrDefault(allocate.Network);
        bool hasHolder = pool is not null && pool.TryGetHolder(AddressPool.MacNumber(allocate.Mac), out _);
        return !hasHolder && !_tables.Leases.ContainsKey(allocate.Attachment);
    }

    private ConsensusResult.Refused? RejectNew(int pending) => RejectFacts(Limits.FactsForNew, 1, pending) ?? RejectBytes();

    private ConsensusResult.Refused? RejectNode() =>
        _tables.Nodes.Count >= Limits.Nodes ? Exhausted($"The cluster has reached its limit of {Limits.Nodes} nodes.") : null;

    /// <param name="limit">The number of facts that the command must not exceed.</param>
    /// <param name="added">The number of facts that the command can add. Each pending entry is assumed to add as many.</param>
    /// <param name="pending">The number of entries that are not applied yet.</param>
    private ConsensusResult.Refused? RejectFacts(int limit, int added, int pending)
    {
        int facts = FactCount;
        if (facts + added > limit)
        {
            return Exhausted(
                $"The Raft log has {facts} facts, and the limit for this request is {limit}; {CatalogSpace.CommittedAdvice}.");
        }

        bool mayExceed = facts + (added * (pending + 1L)) > limit;
        return mayExceed
            ? new ConsensusResult.Refused(ErrorCode.Unavailable, $"{pending} earlier requests may use up the limit of {limit} facts; ask again.")
            : null;
    }

    // An ordinary command adds less to the state than its own size, so the state is encoded only near the limit.
    private ConsensusResult.Refused? RejectBytes()
    {
        if (_unmeasuredBytes >= MeasureEveryBytes && _measuredBytes + _unmeasuredBytes > Limits.StateBytes)
        {
            _ = Encoded();
        }

        if (_measuredBytes <= Limits.StateBytes)
        {
            return null;
        }

        return Exhausted(
            $"The state of the Raft log has {_measuredBytes} bytes, and the limit is {Limits.StateBytes}. "
            + "It remembers the released addresses of each network; delete a network that has had many guests.");
    }

    private void NoteGrowth(ConsensusCommand? command, int bytes)
    {
        // These commands can change the size by any amount.
        bool needsMeasuring =
            command is ConsensusCommand.DeletePool or ConsensusCommand.Reclaim or ConsensusCommand.Recover or ConsensusCommand.FinishRecovery;
        _unmeasuredBytes += needsMeasuring ? Math.Max(Limits.StateBytes, MeasureEveryBytes) : bytes;
    }

    private static ConsensusResult.Refused Exhausted(string text) => new(ErrorCode.ResourceExhausted, text);
}
