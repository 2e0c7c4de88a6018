using Kcore.Raft;

namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>
/// The durable state of a Raft member: identity, write-ahead log and snapshots in one directory. Not thread-safe. After the first failure every
/// further write fails. After a failed sync the content of the disk is unknown, so the store must be reopened.
/// </summary>
public sealed class RaftStore : IDisposable
{
    /// <summary>Default size of a segment file in bytes.</summary>
    public const int SegmentBytesDefault = 4 * 1024 * 1024;

    // The first segment is small, because opening a store reads and writes its last segment completely. A node must do so before it is a member.
    private const int FirstSegmentBytes = 256 * 1024;

    // The reserved space suffices for a few segments and snapshots.
    private const int BallastSegments = 4;

    private readonly IFileLayer _files;
    private readonly IDisposable _lock;
    private readonly WriteAheadLog _log;
    private readonly Ballast _ballast;
    private bool _hasFailed;

    private RaftStore(IFileLayer files, IDisposable @lock, StoreIdentity identity, int segmentBytes)
    {
        _files = files;
        _lock = @lock;
        Identity = identity;
        _ballast = new Ballast(files, (long)BallastSegments * segmentBytes);
        _ballast.Restore();
        var recovery = new StoreRecovery();
        _log = WriteAheadLog.Open(files, _ballast, identity.StoreId, segmentBytes, recovery.Replay);
        try
        {
            var group = new RaftGroup(identity.ClusterId, identity.Epoch);
            InitialState = recovery.Finish(group, SnapshotFiles.ReadNewest(files, identity.StoreId));
        }
        catch (CorruptStoreException)
        {
            _log.Dispose();
            throw;
        }

        if (recovery.IsLogBehindSnapshot)
        {
            RaftSnapshot snapshot = InitialState.Snapshot;
            _log.Append(new LogBatch(InitialState.HardState, snapshot.Index, snapshot.Term, []));
        }
    }

    public StoreIdentity Identity { get; }

    /// <summary>The member of the Raft group that this store belongs to.</summary>
    public MemberId Member => new(Identity.NodeUid, Identity.StoreId);

    /// <summary>True while the disk is so full that the space reserved for this case is in use.</summary>
    public bool IsSpaceLow => !_ballast.IsHeld;

    /// <summary>The state that the store contained when it was opened.</summary>
    public RaftInitialState InitialState { get; }

    /// <summary>Returns the identity of the store, or null if there is no store. There is also none if its creation was interrupted.</summary>
    /// <exception cref="CorruptStoreException">The identity file exists and cannot be read.</exception>
    public static StoreIdentity? ReadIdentity(IFileLayer files) => IdentityFile.Read(files);

    /// <summary>
    /// Creates the store for a new cluster with one member. Entry 1 is <paramref name="foundCommand"/>; entry 2 makes this member the only voter.
    /// Files of an interrupted creation are deleted first.
    /// </summary>
    /// <exception cref="InvalidOperationException">The directory already contains a store.</exception>
    public static void Found(
        IFileLayer files,
        StoreIdentity identity,
        ReadOnlyMemory<byte> foundCommand,
        int segmentBytes = SegmentBytesDefault)
    {
        var self = new MemberId(identity.NodeUid, identity.StoreId);
        byte[] configuration = ConfigurationCodec.Encode(Configuration.Of([self]));
        Make(files, identity, segmentBytes, new LogBatch(
            new HardState(1, MemberId.None, 0),
            0,
            0,
            [
                new RaftEntry(1, 1, RaftEntryKind.Command, foundCommand),
                new RaftEntry(2, 1, RaftEntryKind.Configuration, configuration),
            ]));
    }

    /// <summary>Creates an empty store for a member that receives the log from an existing cluster.</summary>
    /// <exception cref="InvalidOperationException">The directory already contains a store.</exception>
    public static void Join(IFileLayer files, StoreIdentity identity, int segmentBytes = SegmentBytesDefault) =>
        Make(files, identity, segmentBytes, new LogBatch(new HardState(0, MemberId.None, 0), 0, 0, []));

    /// <summary>
    /// Lets the store continue alone in a new epoch. Appends <paramref name="recoverCommand"/> and a configuration with this member as the only
    /// voter. The identity is changed first. If the recovery is interrupted after that, it can be repeated with a later epoch. No other member of the
    /// new epoch exists, so nothing can have been committed in it.
    /// </summary>
    /// <param name="files">The directory.</param>
    /// <param name="epoch">The new epoch, which must be larger than the store's.</param>
    /// <param name="recoverCommand">A command for the state machine.</param>
    /// <param name="segmentBytes">Size of new segments.</param>
    /// <exception cref="CorruptStoreException">The store lost data that it had acknowledged.</exception>
    /// <exception cref="StoreBusyException">Another process uses the store.</exception>
    /// <exception cref="InvalidOperationException">The store already has this epoch or a later one.</exception>
    public static void Recover(IFileLayer files, uint epoch, ReadOnlyMemory<byte> recoverCommand, int segmentBytes = SegmentBytesDefault)
    {
        using RaftStore store = Open(files, segmentBytes);
        if (store.Identity.Epoch >= epoch)
        {
            throw new InvalidOperationException($"The store is in epoch {store.Identity.Epoch}.");
        }

        IdentityFile.Write(files, store.Identity with { Epoch = epoch });
        HardState state = store.InitialState.HardState;
        ulong term = state.Term + 1;
        ulong last = store.InitialState.Entries is [.., var entry] ? entry.Index : store.InitialState.Snapshot.Index;
        byte[] configuration = ConfigurationCodec.Encode(Configuration.Of([store.Member]));
        store._log.Append(new LogBatch(
            new HardState(term, MemberId.None, state.Commit),
            0,
            0,
            [
                new RaftEntry(last + 1, term, RaftEntryKind.Command, recoverCommand),
                new RaftEntry(last + 2, term, RaftEntryKind.Configuration, configuration),
            ]));
    }

    /// <summary>Opens a store and recovers its content.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="segmentBytes">Size of new segments.</param>
    /// <param name="owner">The node and machine that open the store. Null skips the check.</param>
    /// <exception cref="CorruptStoreException">The store lost data that it had acknowledged. This is never repaired silently.</exception>
    /// <exception cref="NewerVersionException">A newer version wrote to the store. Nothing was changed.</exception>
    /// <exception cref="ForeignStoreException">The store was copied from another node or machine.</exception>
    /// <exception cref="StoreBusyException">Another process uses the store.</exception>
    public static RaftStore Open(IFileLayer files, int segmentBytes = SegmentBytesDefault, StoreOwner? owner = null)
    {
        IDisposable held = files.Lock();
        try
        {
            StoreIdentity identity = ReadIdentity(files)
                ?? throw new InvalidOperationException("There is no Raft store in this directory.");
            if (owner is not null && (owner.NodeUid != identity.NodeUid || owner.MachineId != identity.MachineId))
            {
                throw new ForeignStoreException(
                    $"The Raft store was made by node {identity.NodeUid:x32} on machine {identity.MachineId}; this is node {owner.NodeUid:x32} on machine {owner.MachineId}.");
            }

            foreach (string left in files.List().Where(name => name.EndsWith(SealedFile.TemporarySuffix, StringComparison.Ordinal)))
            {
                files.Delete(left);
            }

            return new RaftStore(files, held, identity, segmentBytes);
        }
        catch
        {
            held.Dispose();
            throw;
        }
    }

    /// <summary>Makes one batch of the Raft core durable.</summary>
    /// <exception cref="IOException">This write or an earlier one failed.</exception>
    public void Write(StorageBatch batch) => Guard(() =>
    {
        if (batch.Snapshot is { } snapshot)
        {
            _ballast.Spend(() => SnapshotFiles.Write(_files, Identity.StoreId, new StoredSnapshot(snapshot, IsInstalled: true)));
        }

        _log.Append(new LogBatch(
            batch.HardState,
            batch.Snapshot?.Index ?? 0,
            batch.Snapshot?.Term ?? 0,
            batch.Entries));
    });

    /// <summary>
    /// Makes a snapshot durable. Then deletes log segments that neither this snapshot nor the previous one needs, if they contain only entries before
    /// <paramref name="keepFrom"/>.
    /// </summary>
    /// <exception cref="DiskFullException">There is no space for the snapshot. The store continues without it.</exception>
    /// <exception cref="IOException">This write or an earlier one failed.</exception>
    public void SaveSnapshot(RaftSnapshot snapshot, ulong keepFrom) => Guard(() =>
    {
        _ballast.Spend(() => SnapshotFiles.Write(_files, Identity.StoreId, new StoredSnapshot(snapshot, IsInstalled: false)));
        ulong older = SnapshotFiles.DeleteOld(_files);
        _log.DeleteBefore(Math.Min(keepFrom, older + 1));
        _ballast.Restore();
    }, isRefusalHarmless: true);

    /// <summary>
    /// Checks whether the disk has space for the reserve again. Call this regularly while <see cref="IsSpaceLow"/>. A member that accepts no entries
    /// writes nothing, so no write would show the free space.
    /// </summary>
    /// <exception cref="IOException">This write or an earlier one failed.</exception>
    public void CheckSpace() => Guard(_ballast.Restore);

    public void Dispose()
    {
        _log.Dispose();
        _lock.Dispose();
    }

    private static void Make(IFileLayer files, StoreIdentity identity, int segmentBytes, LogBatch first)
    {
        using IDisposable held = files.Lock();
        if (ReadIdentity(files) is not null)
        {
            throw new InvalidOperationException("There is a Raft store in this directory already.");
        }

        foreach (string left in files.List())
        {
            files.Delete(left);
        }

        var ballast = new Ballast(files, (long)BallastSegments * segmentBytes);
        using (var log = WriteAheadLog.Create(files, ballast, identity.StoreId, Math.Min(segmentBytes, FirstSegmentBytes)))
        {
            log.Append(first);
        }

        IdentityFile.Write(files, identity);
    }

    private void Guard(Action write, bool isRefusalHarmless = false)
    {
        if (_hasFailed)
        {
            throw new IOException("The Raft store failed before; it must be reopened.");
        }

        // Reset only after success or a harmless refusal, so that every other exception is final.
        _hasFailed = true;
        try
        {
            write();
        }
        catch (DiskFullException) when (isRefusalHarmless)
        {
            _hasFailed = false;
            throw;
        }

        _hasFailed = false;
    }
}
