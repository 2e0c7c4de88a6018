using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.State;

/// <summary>A command that can be written to the cluster's replicated log. <see cref="CommandCodec"/> encodes it.</summary>
public abstract record ConsensusCommand
{
    private ConsensusCommand()
    {
    }

    /// <summary>Creates the cluster. This is entry 1 of every log.</summary>
    /// <param name="ClusterId">128 random bits.</param>
    /// <param name="Epoch">1. Each recovery after the loss of a majority increases it by one.</param>
    public sealed record Found(UInt128 ClusterId, uint Epoch) : ConsensusCommand;

    /// <summary>Admits a node, or updates the store and the name of an admitted node. Node names are unique.</summary>
    public sealed record NodeAdd(MemberId Member, string Name) : ConsensusCommand;

    /// <summary>Records or replaces the public key of an admitted node. Idempotent.</summary>
    public sealed record RecordNodeKey(NodeId NodeUid, Cluster.Trust.PublicNodeKey Key) : ConsensusCommand;

    /// <summary>Removes a node permanently. It gets no more addresses and can return only under a new uid. Idempotent.</summary>
    /// <param name="NodeUid">The node.</param>
    /// <param name="ReleaseLeases">Also ends the node's leases. If false, the removal is refused while the node has any.</param>
    /// <param name="Holder">Who can get the addresses of these leases. <see cref="NextHolder.Anyone"/> is not allowed, because the guests may still run.</param>
    public sealed record NodeRemove(NodeId NodeUid, bool ReleaseLeases, NextHolder Holder = NextHolder.ByNetwork) : ConsensusCommand;

    /// <summary>
    /// Dissolves a cluster that never had an address pool, so that its members can join <paramref name="Target"/>. The cluster allocates nothing afterwards.
    /// </summary>
    public sealed record Dissolve(UInt128 Target) : ConsensusCommand;

    /// <summary>Creates the address pool of one overlay. Name, VNI and subnet must not collide with those of another pool.</summary>
    /// <param name="Network">The network's uid. Repeating the same creation succeeds.</param>
    /// <param name="Name">The network's name.</param>
    /// <param name="Vni">1 to 16,777,215.</param>
    /// <param name="Subnet">IPv4, /8 to /30, host bits clear.</param>
    /// <param name="Gateway">An address inside the subnet that is neither its first nor its last.</param>
    /// <param name="Exclusions">Addresses that are never allocated, at most <see cref="CommandCodec.ExclusionsMax"/>.</param>
    /// <param name="Reuse">Whether a released address can be allocated again.</param>
    /// <param name="Reserve">
    /// Number of addresses that each node gets in advance on request, so that it can use them without a quorum. At most <see cref="ReserveLimits.PerNodeMax"/>,
    /// and at most half of the pool.
    /// </param>
    public sealed record CreatePool(
        NetworkUid Network,
        string Name,
        uint Vni,
        IPNetwork Subnet,
        IPAddress Gateway,
        ImmutableArray<IPAddress> Exclusions,
        AddressReuse Reuse = AddressReuse.Never,
        int Reserve = 0) : ConsensusCommand
    {
        // ImmutableArray compares by reference, but two specifications with the same content must be equal.
        public bool Equals(CreatePool? other) =>
            other is not null
            && Network == other.Network
            && Name == other.Name
            && Vni == other.Vni
            && Subnet.Equals(other.Subnet)
            && Gateway.Equals(other.Gateway)
            && Exclusions.SequenceEqual(other.Exclusions)
            && Reuse == other.Reuse
            && Reserve == other.Reserve;

        public override int GetHashCode() => HashCode.Combine(Network, Name, Vni);
    }

    /// <summary>Deletes a pool. Refused while addresses of the pool are leased. Deleting a pool that does not exist succeeds.</summary>
    public sealed record DeletePool(NetworkUid Network) : ConsensusCommand;

    /// <summary>Allocates one address for the lifetime of one attachment. Repeating the command returns the same address.</summary>
    /// <param name="Attachment">The idempotency key.</param>
    /// <param name="Network">The pool.</param>
    /// <param name="NicName">For display; up to 255 bytes of UTF-8.</param>
    /// <param name="Mac">Six bytes, unicast, unique in the network.</param>
    /// <param name="NodeUid">
    /// The node that hosts the NIC. Only this node can release the address. No node reserves the address: the first node that allocates one for a NIC with this
    /// name and MAC gets it.
    /// </param>
    /// <param name="Wanted">The requested address, or null for the next free one.</param>
    /// <param name="ValidUntil">
    /// The last log index at which the command may still allocate. At most <see cref="ConsensusState.RequestLifetime"/> above the commit index that the
    /// proposer knew.
    /// </param>
    /// <param name="IsRecyclable">
    /// The NIC belongs to a short-lived guest, which will release the address to <see cref="NextHolder.Anyone"/>. Such a NIC gets a released address that is
    /// available again, before an unused one.
    /// </param>
    public sealed record Allocate(
        AttachmentId Attachment,
        NetworkUid Network,
        string NicName,
        PhysicalAddress Mac,
        NodeId NodeUid,
        IPAddress? Wanted,
        ulong ValidUntil,
        bool IsRecyclable = false) : ConsensusCommand;

    /// <summary>
    /// Gives an admitted node its address in the encrypted mesh. The node's address for routing between hosts follows from it. Both remain valid until the node
    /// is removed. Idempotent.
    /// </summary>
    public sealed record JoinMesh(NodeId NodeUid) : ConsensusCommand;

    /// <summary>
    /// Releases the address of an attachment permanently. The attachment id never gets an address again, even if its delayed <see cref="Allocate"/> arrives
    /// after the release. Idempotent.
    /// </summary>
    /// <param name="Attachment">The attachment that holds the address.</param>
    /// <param name="NodeUid">The node that hosts the NIC.</param>
    /// <param name="Network">The network on which the address was requested.</param>
    /// <param name="Holder">Who can get the address next.</param>
    public sealed record Release(AttachmentId Attachment, NodeId NodeUid, NetworkUid Network, NextHolder Holder = NextHolder.ByNetwork)
        : ConsensusCommand;

    /// <summary>
    /// Like <see cref="Release"/>, but the address stays reserved for the name and the MAC of the NIC, as if it had been allocated without a node. Idempotent.
    /// </summary>
    public sealed record Keep(AttachmentId Attachment, NodeId NodeUid, NetworkUid Network) : ConsensusCommand;

    /// <summary>
    /// Advances the clock of the log, which measures how long released addresses stay in quarantine. The clock counts elapsed time, is unrelated to the time of
    /// day, and never goes back.
    /// </summary>
    /// <param name="Seen">A log index that was applied before the leader read its clock.</param>
    /// <param name="Millis">The new reading in milliseconds; at most <see cref="ConsensusState.ClockStepMax"/> above the previous one.</param>
    public sealed record AdvanceClock(ulong Seen, ulong Millis) : ConsensusCommand;

    /// <summary>
    /// Makes every address of a network that was allocated once and has no holder available again. These addresses first pass the quarantine, and are used only
    /// when no unused address is left. Idempotent.
    /// </summary>
    /// <param name="IsImmediate">The addresses skip the quarantine. Those that are in it already stay there.</param>
    public sealed record Reclaim(NetworkUid Network, bool IsImmediate = false) : ConsensusCommand;

    /// <summary>
    /// Marks a lease as orphaned: no node has its NIC any more, because the node was removed or lost its records. The address stays allocated. Idempotent.
    /// </summary>
    /// <param name="Attachment">The attachment that holds the address.</param>
    /// <param name="NodeUid">The node that should have the NIC.</param>
    public sealed record MarkOrphaned(AttachmentId Attachment, NodeId NodeUid) : ConsensusCommand;

    /// <summary>Reverts <see cref="MarkOrphaned"/>, because the node has the NIC again. Idempotent.</summary>
    public sealed record Adopt(AttachmentId Attachment, NodeId NodeUid) : ConsensusCommand;

    /// <summary>Changes the name in a lease, which decides who may request the address after its release. Idempotent.</summary>
    public sealed record RenameLease(AttachmentId Attachment, NodeId NodeUid, string NicName) : ConsensusCommand;

    /// <summary>
    /// Sets the address of a lease, and reserves the one that the NIC gets next. A NIC with the same name can request an address again
    /// that this command releases. Refused while the NIC is being moved. Idempotent.
    /// </summary>
    /// <param name="Attachment">The NIC.</param>
    /// <param name="NodeUid">The node that hosts the NIC.</param>
    /// <param name="Address">The present address of the lease, or the one that is reserved as its next one.</param>
    /// <param name="Next">Null reserves none.</param>
    public sealed record SetAddresses(AttachmentId Attachment, NodeId NodeUid, IPAddress Address, IPAddress? Next) : ConsensusCommand;

    /// <summary>Releases an orphaned lease on request of an operator. Idempotent. Refused if the lease is not orphaned.</summary>
    public sealed record ReleaseOrphan(AttachmentId Attachment) : ConsensusCommand;

    /// <summary>
    /// Fills a node's emergency reserve on a network, from the highest address of the subnet downwards. The answer is <see cref="ConsensusResult.Parked"/>
    /// with all unused addresses of that reserve. Repeating the command allocates nothing more.
    /// </summary>
    /// <param name="Network">The pool, which defines the size of the reserve.</param>
    /// <param name="NodeUid">The node. No other node can use the allocated addresses.</param>
    /// <param name="Holder">
    /// Identifies the node's local record of the addresses it has used. A node that lost this record uses a new id. Addresses that were granted under the old
    /// id are then retired, because nobody knows which of them are in use.
    /// </param>
    /// <param name="Instead">
    /// The id that this holder replaces, or <see cref="UInt128.Zero"/> for none. A new holder is accepted only with the correct previous id. This prevents that a
    /// delayed duplicate from before the loss restores the old id.
    /// </param>
    public sealed record GrantReserve(NetworkUid Network, NodeId NodeUid, UInt128 Holder, UInt128 Instead) : ConsensusCommand;

    /// <summary>Reports that a NIC uses an address of its node's emergency reserve. The address becomes an ordinary lease. Idempotent.</summary>
    /// <param name="Attachment">
    /// The NIC. The id must never have been used in an <see cref="Allocate"/>, because that command could still allocate a second address.
    /// </param>
    /// <param name="Network">The pool.</param>
    /// <param name="NicName">For display; up to 255 bytes of UTF-8.</param>
    /// <param name="Mac">Six bytes, unicast, unique in the network.</param>
    /// <param name="NodeUid">The node that owns the reserve and hosts the NIC.</param>
    /// <param name="Address">The address.</param>
    /// <param name="GrantIndex">The log index at which the node got the address. It distinguishes repeated grants of the same address to the same node.</param>
    public sealed record UseReserve(
        AttachmentId Attachment, NetworkUid Network, string NicName, PhysicalAddress Mac, NodeId NodeUid, IPAddress Address, ulong GrantIndex) : ConsensusCommand;

    /// <summary>
    /// Returns one address of a node's emergency reserve. Only the node itself may send this, after it has durably stopped using the address, because no other
    /// node knows whether it is in use. Idempotent.
    /// </summary>
    /// <param name="Network">The pool.</param>
    /// <param name="NodeUid">The node.</param>
    /// <param name="Address">The address.</param>
    /// <param name="GrantIndex">The log index at which the node got the address.</param>
    /// <param name="WasUsed">
    /// A NIC had the address and was detached before its use was reported. The address then counts as released. Otherwise it counts as never allocated.
    /// </param>
    public sealed record ReturnReserve(NetworkUid Network, NodeId NodeUid, IPAddress Address, ulong GrantIndex, bool WasUsed) : ConsensusCommand;

    /// <summary>
    /// The first entry after a recovery. The recovered copy of the log may lack allocations that the lost voters committed. Therefore every pool blocks the
    /// addresses that these voters would have allocated next, until <see cref="FinishRecovery"/>. Idempotent.
    /// </summary>
    /// <param name="Epoch">Larger than every earlier epoch.</param>
    public sealed record Recover(uint Epoch) : ConsensusCommand;

    /// <summary>
    /// Registers the address of a NIC that is missing in the recovered log, because the lost voters allocated it. The answer is the same as for
    /// <see cref="Allocate"/>. Refused if another NIC got the address in the meantime. Idempotent.
    /// </summary>
    /// <param name="Attachment">The attachment that holds the address.</param>
    /// <param name="Network">The pool.</param>
    /// <param name="NicName">For display; up to 255 bytes of UTF-8.</param>
    /// <param name="Mac">Six bytes, unicast, unique in the network.</param>
    /// <param name="NodeUid">The node that hosts the NIC.</param>
    /// <param name="Address">The address that the NIC uses.</param>
    public sealed record AdoptLost(
        AttachmentId Attachment, NetworkUid Network, string NicName, PhysicalAddress Mac, NodeId NodeUid, IPAddress Address) : ConsensusCommand;

    /// <summary>
    /// Ends a recovery: an operator confirms that every existing NIC has been registered since. The addresses that are still blocked become available again,
    /// after a quarantine and after all other addresses. Idempotent.
    /// </summary>
    public sealed record FinishRecovery : ConsensusCommand;

    /// <summary>
    /// Begins the move of a NIC to another node, which then creates the device. The NIC stays on its old node until <see cref="HandOver"/>. A NIC can have only
    /// one pending move. Idempotent.
    /// </summary>
    /// <param name="Move">128 random bits that identify this attempt. A delayed duplicate of an aborted attempt therefore does not start a new move.</param>
    /// <param name="Nic">The NIC and its target node.</param>
    /// <param name="ValidUntil">As in <see cref="Allocate"/>.</param>
    public sealed record BeginMove(MoveId Move, MovingNic Nic, ulong ValidUntil) : ConsensusCommand;

    /// <summary>
    /// Transfers a NIC and its lease, if it has one, to the target node of the move. The owner changes atomically with this entry. Idempotent.
    /// </summary>
    public sealed record HandOver(MoveId Move) : ConsensusCommand;

    /// <summary>
    /// Performs <see cref="HandOver"/> for all NICs of a VM, or for none if one of the moves cannot be handed over. Idempotent.
    /// </summary>
    /// <param name="Moves">At most <see cref="CommandCodec.MovesMax"/>, all between the same two nodes.</param>
    public sealed record HandOverAll(ImmutableArray<MoveId> Moves) : ConsensusCommand
    {
        // ImmutableArray compares by reference.
        public bool Equals(HandOverAll? other) => other is not null && Moves.AsSpan().SequenceEqual(other.Moves.AsSpan());

        public override int GetHashCode() => Moves.Length == 0 ? 0 : HashCode.Combine(Moves.Length, Moves[0]);
    }

    /// <summary>
    /// Aborts a move that has not been handed over. The move cannot start afterwards, even if its <see cref="BeginMove"/> arrives later. Idempotent.
    /// </summary>
    public sealed record AbortMove(MoveId Move) : ConsensusCommand;

    /// <summary>Confirms that a node has durably processed the handover of a NIC. The move is complete when both nodes have confirmed it. Idempotent.</summary>
    public sealed record AcknowledgeMove(MoveId Move, NodeId NodeUid) : ConsensusCommand;

    /// <summary>
    /// Adds or changes the row of a protected VM. Refused if the row has changed since the proposer read it, so a delayed command never undoes a newer one. Every
    /// successful command changes <see cref="CommittedFact.ChangedIndex"/>, also if the content stays equal.
    /// </summary>
    /// <param name="Row">The new row. Its <see cref="CommittedFact.ChangedIndex"/> is not part of the command. A complete row keeps its owner.</param>
    /// <param name="Seen">
    /// <see cref="CommittedFact.ChangedIndex"/> of the row that the proposer knows. If it knows none, the log index up to which its catalog was complete. 0 is
    /// sufficient for a VM that never had a row.
    /// </param>
    public sealed record PutProtection(ProtectionFact Row, ulong Seen) : ConsensusCommand;

    /// <summary>
    /// Removes the row of a protected VM. No node proposes this, but stored logs contain it.
    /// Refused if the row has changed since the proposer read it. If there is no row,
    /// the command succeeds, and a
    /// <see cref="PutProtection"/> from before it no longer adds one.
    /// </summary>
    /// <param name="Vm">The id of the VM.</param>
    /// <param name="Seen">As in <see cref="PutProtection"/>.</param>
    public sealed record EndProtection(UInt128 Vm, ulong Seen) : ConsensusCommand;

    /// <summary>
    /// Records that a VM needs no copy any more. Its row stays and keeps its owner. The row of a deleted VM never changes again. Refused if the row has
    /// changed since the proposer read it.
    /// </summary>
    /// <param name="Vm">The id of the VM.</param>
    /// <param name="Seen">As in <see cref="PutProtection"/>.</param>
    /// <param name="Ending">The reason.</param>
    public sealed record EndReplication(UInt128 Vm, ulong Seen, ReplicationEnd Ending) : ConsensusCommand;

    /// <summary>
    /// Makes the copy host the owner of a protected VM and of its NICs, in one entry. The previous owner becomes the copy host, and its copy is incomplete.
    /// Refused unless the row is complete, claimed and unchanged since the proposer read it.
    /// </summary>
    /// <param name="Vm">The id of the VM.</param>
    /// <param name="Seen">As in <see cref="PutProtection"/>.</param>
    /// <param name="Moves">The moves of its NICs from the owner to the copy host, at most <see cref="CommandCodec.MovesMax"/>.</param>
    public sealed record FailOver(UInt128 Vm, ulong Seen, ImmutableArray<MoveId> Moves) : ConsensusCommand
    {
        // ImmutableArray compares by reference.
        public bool Equals(FailOver? other) => other is not null && Vm == other.Vm && Seen == other.Seen && Moves.AsSpan().SequenceEqual(other.Moves.AsSpan());

        public override int GetHashCode() => HashCode.Combine(Vm, Seen, Moves.Length);
    }

    /// <summary>Makes every member compute a hash of its state after this entry. The answer is <see cref="ConsensusResult.Hashed"/>.</summary>
    public sealed record HashState : ConsensusCommand;

    /// <summary>Makes every member compare its own hash with the leader's. Changes no state. A member whose hash differs reports it.</summary>
    /// <param name="Index">The log index of a <see cref="HashState"/>.</param>
    /// <param name="Hash">The leader's hash at that index.</param>
    public sealed record CompareState(ulong Index, UInt128 Hash) : ConsensusCommand;
}
