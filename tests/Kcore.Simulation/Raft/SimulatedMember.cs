using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Kcore.Raft;
using Kcore.TestKit.Disks;

namespace Kcore.Simulation.Raft;

/// <summary>One host, with the state that survives a crash. With a wiped disk it becomes another member.</summary>
internal sealed class SimulatedMember(int number, SafetyRecord record)
{
    private uint _stores;

    public int Number { get; } = number;

    public NodeId NodeUid { get; } = new(new UInt128((ulong)number << 32, 1));

    public MemberId Id { get; private set; }

    public MemoryFileLayer Disk { get; set; } = new();

    public DurableShadow Shadow { get; private set; } = new(record);

    /// <summary>Null while the member is down.</summary>
    public MemberLife? Life { get; set; }

    /// <summary>Whether the disk must be repaired or replaced before the member can start.</summary>
    public bool IsDiskLost { get; set; }

    public long PausedUntil { get; set; }

    public long DiskHungUntil { get; set; }

    /// <summary>Gives the host a new identity, which is not bound by earlier promises.</summary>
    public StoreIdentity BecomeNew(UInt128 cluster)
    {
        Shadow = new DurableShadow(record);
        IsDiskLost = false;
        var identity = new StoreIdentity(NodeUid.Value, new UInt128(((ulong)Number << 32) | ((ulong)++_stores << 16), 2), cluster, 1, $"machine-{Number}");
        Id = new MemberId(identity.NodeUid, identity.StoreId);
        return identity;
    }
}

/// <summary>One process on a host, from start to crash.</summary>
internal sealed class MemberLife(RaftStore store, RaftNode node, int tickMicros)
{
    public RaftStore Store { get; } = store;

    public RaftNode Node { get; } = node;

    public ConsensusState State { get; } = new();

    public int TickMicros { get; } = tickMicros;

    public ulong Applied { get; set; }

    public Queue<DiskJob> Jobs { get; } = new();

    public bool IsDiskBusy { get; set; }

    public bool IsSnapshotUnderWay { get; set; }

    public bool IsSpaceCheckPlanned { get; set; }

    /// <summary>Callbacks of proposals, by the index and term at which they were appended.</summary>
    public Dictionary<(ulong Index, ulong Term), Action<ConsensusResult>> Proposals { get; } = [];

    /// <summary>Callbacks of reads by token. The argument is true if the read may be answered.</summary>
    public Dictionary<ulong, Action<bool>> Reads { get; } = [];

    public ulong LastToken { get; set; }

    /// <summary>The configuration at the end of the last event.</summary>
    public (ulong Index, Configuration Configuration) LastConfiguration { get; set; }

    public (RaftRole Role, ulong Term, ulong Commit) LastSeen { get; set; }
}

/// <summary>Work for the disk: a batch, or a snapshot of the state. If both are null, the disk checks its free space.</summary>
internal sealed record DiskJob(StorageBatch? Batch, RaftSnapshot? Snapshot, ulong KeepFrom);
