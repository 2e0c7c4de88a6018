using Kcore.Contracts;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

// Reuse of released addresses, and the replicated clock that measures their quarantine.
public sealed partial class ConsensusState
{
    /// <summary>
    /// The largest step of the clock in milliseconds. If more time has passed, the clock falls behind, which only makes the quarantine longer.
    /// </summary>
    public const ulong ClockStepMax = 3_600_000;

    /// <summary>Milliseconds that have passed at least since the clock was first needed. 0 before. Thread-safe.</summary>
    public ulong Clock => _tables.Clock;

    private Outcome Apply(ulong index, ConsensusCommand.AdvanceClock advance)
    {
        if (advance.Seen >= index)
        {
            return Refuse(ErrorCode.InvalidArgument, $"Entry {advance.Seen} was not applied before entry {index}.");
        }

        if (advance.Millis > Clock && advance.Millis - Clock > ClockStepMax)
        {
            return Refuse(ErrorCode.InvalidArgument, $"The clock reads {Clock} ms and can't jump to {advance.Millis} ms.");
        }

        _tables.Clock = Math.Max(Clock, advance.Millis);
        return new Outcome(
            ConsensusResult.Done.Instance,
            [.. _tables.Pools.Values.Where(pool => pool.Advance(advance.Seen, Clock, index)).Select(Announce)]);
    }

    private Outcome Apply(ulong index, ConsensusCommand.Reclaim reclaim)
    {
        if (!_tables.Pools.TryGetValue(reclaim.Network, out AddressPool? pool))
        {
            return Refuse(ErrorCode.NotFound, $"Network {reclaim.Network} has no pool.");
        }

        IEnumerable<uint> held = _tables.Leases.Values.Where(l => l.Network == reclaim.Network).Select(l => Ipv4.ToNumber(l.Address));
        return pool.Reclaim(held, reclaim.IsImmediate, index)
            ? Change(Announce(pool))
            : Unchanged;
    }
}
