using System.Collections.Frozen;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Nics;

/// <summary>What a node has observed about its NICs. It is not stored; after a restart, the node observes it again.</summary>
internal sealed record NicObservations
{
    /// <summary>The log has permanently refused an address for these attachments.</summary>
    public IReadOnlySet<AttachmentId> Refused { get; init; } = FrozenSet<AttachmentId>.Empty;

    /// <summary>These attachments have an address, but the log has no lease for it (<see cref="LostLeases"/>).</summary>
    public IReadOnlySet<AttachmentId> Lost { get; init; } = FrozenSet<AttachmentId>.Empty;

    /// <summary>These attachments were prepared for a move that has ended before the hand-over (<see cref="EndedMoves"/>).</summary>
    public IReadOnlySet<AttachmentId> Abandoned { get; init; } = FrozenSet<AttachmentId>.Empty;

    /// <summary>This node has taken over the NICs of these moves. If the user detaches such a NIC before the log knows, it must not be created again.</summary>
    public IReadOnlySet<MoveId> TakenOver { get; init; } = FrozenSet<MoveId>.Empty;
}

/// <summary>
/// Decides what a node does for its NICs: to agree with the replicated log about their addresses, and for moves. The decision depends only on the current
/// records, catalog and observations, so missed changes, their order, lost answers and crashes only delay the next step. Pure.
/// </summary>
internal static class NicRules
{
    public static IEnumerable<NicStep> Plan(NodeId self, CatalogView view, AttachmentSet set, NicObservations observed) =>
        view.Moves.Select(move => Next(move, view, set.Records.GetValueOrDefault(move.Nic.Attachment), self, observed))
            // Leases are lost only in a recovery of the log.
            .Concat((observed.Lost.Count == 0 ? set.Unsettled : set.All).Select(nic => Next(nic, set, observed)))
            .OfType<NicStep>();

    /// <summary>Returns the new records of NICs whose guests have begun to use their IPv6 addresses.</summary>
    /// <param name="ports">The ports of these guests, separated by spaces.</param>
    public static IEnumerable<AttachmentRecord> Heard(string ports, CatalogView view, AttachmentSet set)
    {
        string[] devices = ports.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return from nic in devices.Length == 0 ? [] : set.Wanted
               where devices.Contains(nic.Device)
               let prefix = view.NetworksByUid.GetValueOrDefault(nic.Network)?.Prefix6
               where prefix is not null
               let next = nic with { Prefix6 = prefix.Value.BaseAddress, UsesIpv6 = true }
               where next != nic
               select next;
    }

    /// <summary>The command that performs a step.</summary>
    /// <param name="step">The step.</param>
    /// <param name="self">This node.</param>
    /// <param name="validUntil">The last log index at which an address may be allocated.</param>
    public static ConsensusCommand Command(NicStep.OfLease step, NodeId self, ulong validUntil) => (step, step.Nic) switch
    {
        (NicStep.Acquire, var nic) => new ConsensusCommand.Allocate(nic.Id, nic.Network, nic.Name, nic.Mac, self, nic.Wanted, validUntil, IsRecyclable: nic.Rest is not null),
        (NicStep.Commit, var nic) => new ConsensusCommand.UseReserve(nic.Id, nic.Network, nic.Name, nic.Mac, self, nic.Address!, nic.Grant!.Value),
        (NicStep.Adopt, var nic) => new ConsensusCommand.AdoptLost(nic.Id, nic.Network, nic.Name, nic.Mac, self, nic.Address!),
        (_, { Keep: true } nic) => new ConsensusCommand.Keep(nic.Id, self, nic.Network),
        (_, var nic) => new ConsensusCommand.Release(nic.Id, self, nic.Network, nic.Rest is null ? NextHolder.SameName : NextHolder.Anyone),
    };

    private static NicStep? Next(AttachmentRecord nic, AttachmentSet set, NicObservations observed) => nic.State switch
    {
        NicState.Waiting when !observed.Refused.Contains(nic.Id) => new NicStep.Acquire(nic),
        NicState.Reserved when !IsMacReleasing(nic, set) => new NicStep.Commit(nic),
        NicState.Leased when observed.Lost.Contains(nic.Id) => new NicStep.Adopt(nic),
        NicState.Arriving when observed.Abandoned.Contains(nic.Id) => new NicStep.Remove(nic),

        // Otherwise the address would go back to the node's reserve instead of being kept.
        NicState.Releasing when nic is { Keep: true, Grant: not null } && !observed.Refused.Contains(nic.Id) => new NicStep.Commit(nic),
        NicState.Releasing when nic.IsResting => null,
        NicState.Releasing => nic.Local ? new NicStep.Remove(nic) : new NicStep.Release(nic),
        _ => null,
    };

    /// <summary>The previous record of this NIC may have got a lease after all. The log accepts one lease for each MAC of a network.</summary>
    private static bool IsMacReleasing(AttachmentRecord nic, AttachmentSet set) =>
        set.All.Any(r => r.State == NicState.Releasing && r.Network == nic.Network && r.Mac.Equals(nic.Mac));

    private static NicStep? Next(MoveFact move, CatalogView view, AttachmentRecord? record, NodeId self, NicObservations observed)
    {
        if (move.Nic.To == self && !move.TargetKnows)
        {
            // The NIC has left again, and is about to return. Otherwise both arrivals would replace each other's record for ever.
            bool isOvertaken = view.Moves.Any(later => later.Move == record?.PreparedFor && later.Begun > move.Begun);
            return isOvertaken ? null : Arrival(move, record, observed);
        }

        if (move.Nic.From == self && !move.IsPending && !move.SourceKnows)
        {
            // A NIC that leaves soon after its arrival may have no complete record yet. The record must be removed after the arrival was processed.
            bool isArriving = view.Moves.Any(m => m.Nic.Attachment == move.Nic.Attachment && m.Nic.To == self && !m.IsPending && !m.TargetKnows && m.HandedOver < move.HandedOver);
            return record is not null && record.HasLeft(move, self) ? new NicStep.LetGo(move)
                : isArriving ? null
                : new NicStep.Acknowledge(move);
        }

        return null;
    }

    private static NicStep? Arrival(MoveFact move, AttachmentRecord? record, NicObservations observed) => (move.IsPending, record) switch
    {
        (_, null) => observed.TakenOver.Contains(move.Move) ? new NicStep.Acknowledge(move) : new NicStep.Prepare(move),

        // The record belongs to an earlier attempt that was aborted.
        (_, { PreparedFor: { } other }) when other != move.Move => new NicStep.Prepare(move),
        (true, _) => null,
        (false, { PreparedFor: not null }) => new NicStep.TakeOver(move),

        // The NIC left this node and returned, before this node had removed it.
        (false, { Since: var since }) when since < move.HandedOver => new NicStep.TakeOver(move),
        _ => new NicStep.Acknowledge(move),
    };
}
