using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Replication;

/// <summary>Log messages of the consensus loop.</summary>
internal static partial class ConsensusLoopLog
{
    [LoggerMessage(3001, LogLevel.Information, "Consensus opened as {Member} of cluster {Cluster:x32}: term {Term}, log up to {LastIndex}, snapshot at {SnapshotIndex}")]
    public static partial void Opened(ILogger logger, MemberId member, UInt128 cluster, ulong term, ulong lastIndex, ulong snapshotIndex);

    [LoggerMessage(3002, LogLevel.Information, "Raft role is {Role} in term {Term}, leader {Leader}")]
    public static partial void RoleChanged(ILogger logger, RaftRole role, ulong term, MemberId leader);

    [LoggerMessage(3003, LogLevel.Error, "This node no longer takes part in the Raft log, because its disk failed: {Cause}. Existing networks and NICs keep working. Repair the disk and restart kcored")]
    public static partial void DiskFailed(ILogger logger, string cause);

    [LoggerMessage(3004, LogLevel.Critical, "This node no longer takes part in the Raft log, because entry {Index} could not be applied")]
    public static partial void StateFailed(ILogger logger, ulong index, Exception cause);

    [LoggerMessage(3005, LogLevel.Debug, "Snapshot at {Index} stored")]
    public static partial void SnapshotSaved(ILogger logger, ulong index);

    [LoggerMessage(3006, LogLevel.Warning, "No snapshot was taken, the Raft log keeps growing: {Cause}")]
    public static partial void NoSnapshot(ILogger logger, string cause);

    [LoggerMessage(3007, LogLevel.Warning, "The disk of the Raft log is nearly full: {IsLow}. This node cannot lead while that is true")]
    public static partial void Space(ILogger logger, bool isLow);

    [LoggerMessage(3008, LogLevel.Critical, "This node no longer takes part in the Raft log, because its store lost data that it had acknowledged")]
    public static partial void StoreCorrupt(ILogger logger);

    [LoggerMessage(3009, LogLevel.Information, "Voters of the Raft log: {Voters} (change in progress: {IsJoint}); learners: {Learners}")]
    public static partial void GroupChanged(ILogger logger, string voters, bool isJoint, string learners);

    [LoggerMessage(3011, LogLevel.Error, "This node no longer takes part in the Raft log: {Cause}. Existing networks and NICs keep working")]
    public static partial void TooOld(ILogger logger, string cause);

    [LoggerMessage(3010, LogLevel.Error, "A write to the Raft log hangs. Until it finishes, this node neither leads nor confirms entries")]
    public static partial void DiskHangs(ILogger logger);
}
