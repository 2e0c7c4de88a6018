namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>
/// The identity of a store. It is written once, as the last step of creating the store, so its presence proves that the store is complete.
/// </summary>
/// <param name="NodeUid">The node.</param>
/// <param name="StoreId">The id of this store. A node whose store was wiped gets a new id.</param>
/// <param name="ClusterId">The cluster that the log belongs to.</param>
/// <param name="Epoch">Starts at 1 and increases with each unsafe recovery.</param>
/// <param name="MachineId">
/// The machine id when the store was created, up to 64 characters. If it differs at the next start, the disk was cloned.
/// </param>
public sealed record StoreIdentity(UInt128 NodeUid, UInt128 StoreId, UInt128 ClusterId, uint Epoch, string MachineId);

/// <summary>The node and machine that open a store.</summary>
/// <param name="NodeUid">The node's uid.</param>
/// <param name="MachineId">The current machine id.</param>
public sealed record StoreOwner(UInt128 NodeUid, string MachineId);
