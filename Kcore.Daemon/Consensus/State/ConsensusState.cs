using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Kcore.Raft;
using Outcome = Kcore.Daemon.Consensus.Replication.ApplyOutcome<
    Kcore.Daemon.Consensus.State.ConsensusResult,
    Kcore.Daemon.Consensus.State.ConsensusChange>;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// The state machine of the replicated log: the registry of nodes and the address allocator. All members compute the same state from the same log. An address
/// is chosen only while a committed entry is applied, never earlier. Allocators that cache free addresses on the leader are a known cause of duplicate
/// addresses after a change of leader. Not thread-safe; the consensus loop owns it.
/// </summary>
public sealed partial class ConsensusState : IStateMachine<ConsensusResult, ConsensusChange>
{
    /// <summary>
    /// How many log entries an allocation request stays valid after the commit index that its proposer knew. The release of an attachment is remembered for the
    /// same number of entries.
    /// </summary>
    public const ulong RequestLifetime = 100_000;

    private static readonly Outcome Unchanged = new(ConsensusResult.Done.Instance, []);

    private ConsensusTables _tables = new();

    // The whole state is encoded often, on the consensus loop. Reusing the buffer avoids an allocation each time.
    private readonly FieldWriter _bytes = new(4096);

    /// <summary><see cref="UInt128.Zero"/> before entry 1 of the log.</summary>
    public UInt128 ClusterId => _tables.ClusterId;

    public uint Epoch => _tables.Epoch;

    /// <summary>
    /// The index of the latest applied command. 0 before the first command, and after restoring a snapshot of an older version until the next command.
    /// </summary>
    public ulong AppliedIndex => _tables.AppliedIndex;

    /// <summary>True if the cluster never had an address pool or a protected VM. Only such a cluster may be dissolved.</summary>
    public bool HasNeverAllocated => !_tables.WasUsed;

    /// <summary>The cluster that the members join after this one was dissolved, or null.</summary>
    public UInt128? DissolvedInto => _tables.DissolvedInto == UInt128.Zero ? null : _tables.DissolvedInto;

    /// <summary>The admitted nodes, ordered by uid.</summary>
    public ImmutableArray<(MemberId Member, string Name)> Nodes => [.. _tables.Nodes.Values.Select(node => (new MemberId(node.Node.Value, node.Store), node.Name))];

    /// <summary>True if the node was removed. Removal is permanent.</summary>
    public bool WasRemoved(NodeId nodeUid) => _tables.RemovedNodes.ContainsKey(nodeUid);

    /// <summary>Number of released attachments that are still remembered.</summary>
    public int RetiredCount => _tables.Retired.Count;

    /// <summary>SHA-256 of the snapshot. All members have the same hash at the same log index.</summary>
    public ImmutableArray<byte> StateHash() => [.. SHA256.HashData(Encoded())];

    /// <summary>The usage of a network's address pool, or null if the network has no pool.</summary>
    public PoolFact? Statistics(NetworkUid network) =>
        _tables.Pools.TryGetValue(network, out AddressPool? pool)
            ? new PoolFact(
                network,
                pool.Spec.Name,
                pool.Spec.Vni,
                pool.Next is { } next ? Ipv4.ToAddress(next) : null,
                pool.Size,
                pool.LeaseCount,
                pool.Free,
                pool.Returned.RestingCount,
                pool.ParkedCount)
            {
                ChangedIndex = pool.ChangedIndex,
            }
            : null;

    public bool TryGetLease(AttachmentId attachment, [NotNullWhen(true)] out LeaseFact? lease) => _tables.Leases.TryGetValue(attachment, out lease);

    public Outcome Apply(ulong index, ReadOnlyMemory<byte> command)
    {
        bool isCommand = CommandCodec.TryDecode(command.Span, out ConsensusCommand? decoded, out bool isNewer);
        if (isNewer)
        {
            throw new NewerVersionException($"Entry {index} of the Raft log ({Describe(command.Span)})");
        }

        // Set this for refused commands as well, so that the value is the same on every member.
        _tables.AppliedIndex = index;
        NoteGrowth(decoded, command.Length);
        if (index > RequestLifetime)
        {
            _tables.Retired.ForgetBefore(index - RequestLifetime);
            _tables.Moves.ForgetBefore(index - RequestLifetime);
        }

        if (!isCommand)
        {
            return Refuse(ErrorCode.InvalidArgument, "The command can't be read.");
        }

        ConsensusChange? raised = RaiseLevel(index, command.Span);
        Outcome outcome = WithoutNextAddresses(index, Execute(index, decoded!));
        return raised is null ? outcome : outcome with { Changes = [.. outcome.Changes, raised] };
    }

    private Outcome Execute(ulong index, ConsensusCommand decoded)
    {
        if (decoded is not ConsensusCommand.Found && ClusterId == UInt128.Zero)
        {
            return Refuse(ErrorCode.FailedPrecondition, "The cluster is not founded yet.");
        }

        // After a dissolve, commands that release something are still executed. Commands that create something are refused.
        if (DissolvedInto is { } target
            && decoded is ConsensusCommand.CreatePool or ConsensusCommand.Allocate or ConsensusCommand.NodeAdd or ConsensusCommand.JoinMesh
                or ConsensusCommand.GrantReserve or ConsensusCommand.UseReserve or ConsensusCommand.AdoptLost or ConsensusCommand.BeginMove
                or ConsensusCommand.PutProtection)
        {
            return Refuse(ErrorCode.FailedPrecondition, $"This cluster dissolved itself into cluster {target:x32}.");
        }

        return WithoutMovesOf(index, decoded switch
        {
            ConsensusCommand.Found found => Apply(found),
            ConsensusCommand.NodeAdd add => Apply(index, add),
            ConsensusCommand.RecordNodeKey record => Apply(index, record),
            ConsensusCommand.NodeRemove remove => Apply(index, remove),
            ConsensusCommand.Dissolve dissolve => Apply(index, dissolve),
            ConsensusCommand.CreatePool pool => Apply(index, pool),
            ConsensusCommand.DeletePool delete => Apply(delete),
            ConsensusCommand.Allocate allocate => Apply(index, allocate),
            ConsensusCommand.JoinMesh join => Apply(index, join),
            ConsensusCommand.Release release => Apply(index, release),
            ConsensusCommand.Keep keep => Apply(index, keep),
            ConsensusCommand.AdvanceClock advance => Apply(index, advance),
            ConsensusCommand.Reclaim reclaim => Apply(index, reclaim),
            ConsensusCommand.MarkOrphaned mark => Apply(index, mark),
            ConsensusCommand.RenameLease rename => Apply(index, rename),
            ConsensusCommand.SetAddresses set => Apply(index, set),
            ConsensusCommand.Adopt adopt => Apply(index, adopt),
            ConsensusCommand.ReleaseOrphan release => Apply(index, release),
            ConsensusCommand.GrantReserve grant => Apply(index, grant),
            ConsensusCommand.UseReserve use => Apply(index, use),
            ConsensusCommand.ReturnReserve back => Apply(index, back),
            ConsensusCommand.HashState => HashState(index),
            ConsensusCommand.CompareState compare => Apply(compare),
            ConsensusCommand.Recover recover => Apply(index, recover),
            ConsensusCommand.AdoptLost adopt => Apply(index, adopt),
            ConsensusCommand.FinishRecovery => FinishRecovery(index),
            ConsensusCommand.BeginMove begin => Apply(index, begin),
            ConsensusCommand.HandOver over => HandOver(index, [over.Move]),
            ConsensusCommand.HandOverAll over => HandOver(index, over.Moves),
            ConsensusCommand.AbortMove abort => Apply(index, abort),
            ConsensusCommand.AcknowledgeMove known => Apply(index, known),
            ConsensusCommand.PutProtection put => Apply(index, put),
            ConsensusCommand.EndProtection end => Apply(index, end),
            ConsensusCommand.EndReplication end => Apply(index, end),
            ConsensusCommand.FailOver take => Apply(index, take),
            _ => Refuse(ErrorCode.InvalidArgument, "The command is of no known kind."),
        });
    }

    public byte[] TakeSnapshot() => Encoded().ToArray();

    public void Restore(ReadOnlyMemory<byte> snapshot)
    {
        _tables = ConsensusTables.Decode(snapshot.Span);
        _hashes.Clear();
        (_measuredBytes, _unmeasuredBytes) = (snapshot.Length, 0);
    }

    public ImmutableArray<ConsensusChange> EnumerateAll()
    {
        ImmutableArray<ConsensusChange>.Builder all = ImmutableArray.CreateBuilder<ConsensusChange>();
        if (ClusterId != UInt128.Zero)
        {
            all.Add(new ConsensusChange.Founded(ClusterId, Epoch));
        }

        if (_tables.Level > 0)
        {
            all.Add(Announce(new LogLevelFact(_tables.Level) { ChangedIndex = _tables.LevelIndex }));
        }

        all.AddRange(_tables.Nodes.Values.Select(Announce));
        all.AddRange(_tables.RemovedNodes.Values.Select(Announce));
        all.AddRange(_tables.Pools.Values.Select(Announce));
        all.AddRange(_tables.Pools.Values.SelectMany(ParkedIn).Select(Announce));
        all.AddRange(_tables.Leases.Values.Select(Announce));
        all.AddRange(_tables.Mesh.Rows.Select(Announce));
        all.AddRange(_tables.Moves.Rows.Select(Announce));
        all.AddRange(_tables.Protections.Rows.Select(Announce));
        if (DissolvedInto is { } target)
        {
            all.Add(Announce(new DissolvedFact(target) { ChangedIndex = _tables.DissolvedIndex }));
        }

        return all.DrainToImmutable();
    }

    private ReadOnlySpan<byte> Encoded()
    {
        _bytes.Clear();
        _tables.Write(_bytes);
        (_measuredBytes, _unmeasuredBytes) = (_bytes.Written.Length, 0);
        return _bytes.Written;
    }

    // Every version uses the first two bytes for the encoding and the kind.
    private static string Describe(ReadOnlySpan<byte> command) => $"encoding {command[0]}, kind {(command.Length > 1 ? command[1] : 0)}";

    private static Outcome Refuse(ErrorCode code, string text) => new(new ConsensusResult.Refused(code, text), []);

    private static Outcome Change(ConsensusChange change) => new(ConsensusResult.Done.Instance, [change]);

    private static ConsensusChange Announce(CommittedFact fact) => new ConsensusChange.Put(fact);

    private static ConsensusChange Announce(AddressPool pool) => new ConsensusChange.PoolPut(pool.Spec.Network);
}
