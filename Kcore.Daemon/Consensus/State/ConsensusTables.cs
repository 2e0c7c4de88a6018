using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Persistence.RaftLog;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// The data of the Raft log's state and its binary encoding. All tables are sorted by key, so that every member enumerates and encodes them in the same order.
/// </summary>
internal sealed class ConsensusTables
{
    private const byte Version = 13;
    private const byte LevellessVersion = 8, NamelessVersion = 9, UnprotectedVersion = 10, EndlessVersion = 11, KeylessVersion = 12;
    private const int RowsMax = 16_000_000;

    public UInt128 ClusterId { get; set; }

    public uint Epoch { get; set; }

    /// <summary>The index of the latest command applied.</summary>
    public ulong AppliedIndex { get; set; }

    /// <summary>Milliseconds that have passed at least since the clock was first needed.</summary>
    public ulong Clock { get; set; }

    public UInt128 DissolvedInto { get; set; }

    public ulong DissolvedIndex { get; set; }

    /// <summary>True as soon as the first pool or protected VM exists, and also after it was deleted.</summary>
    public bool WasUsed { get; set; }

    public SortedDictionary<NodeId, AdmissionFact> Nodes { get; } = [];

    /// <summary>Removal is permanent.</summary>
    public SortedDictionary<NodeId, RemovalFact> RemovedNodes { get; } = [];

    public SortedDictionary<NetworkUid, AddressPool> Pools { get; } = [];

    /// <summary>Uids of deleted networks. A delayed duplicate of CreatePool must not restore them.</summary>
    public SortedSet<NetworkUid> DeletedPools { get; } = [];

    public SortedDictionary<AttachmentId, LeaseFact> Leases { get; } = [];

    public RetiredAttachments Retired { get; } = new();

    public MeshTable Mesh { get; } = new();

    /// <summary>By node: the id of the node's local record of the parked addresses it has used.</summary>
    public SortedDictionary<NodeId, UInt128> ReserveHolders { get; } = [];

    public MoveTable Moves { get; } = new();

    public ProtectionTable Protections { get; } = new();

    /// <summary>The highest <see cref="Cluster.FeatureLevel"/> that any command in the log requires.</summary>
    public int Level { get; set; }

    /// <summary>The log index of the first command that requires this level.</summary>
    public ulong LevelIndex { get; set; }

    /// <summary>The log index of the latest recovery, or 0 if it is finished.</summary>
    public ulong RecoveredIndex { get; set; }

    public void Write(FieldWriter writer)
    {
        var fields = new ConsensusFields(writer);
        Fields(ref fields, fields.U8(VersionOf(Level)));
    }

    /// <summary>Returns the newest version that all nodes of the log's level can read, because each of them may receive the snapshot.</summary>
    private static byte VersionOf(int level) => level switch
    {
        0 => LevellessVersion,
        < 3 => NamelessVersion,
        3 => UnprotectedVersion,
        < 10 => EndlessVersion,
        < 21 => KeylessVersion,
        _ => Version,
    };

    /// <exception cref="InvalidDataException">The bytes are not a snapshot, or their content is inconsistent.</exception>
    /// <exception cref="NewerVersionException">A newer version wrote the snapshot.</exception>
    public static ConsensusTables Decode(ReadOnlySpan<byte> bytes)
    {
        var fields = new ConsensusFields(bytes);
        byte version = fields.U8(null);
        if (version > Version)
        {
            throw new NewerVersionException($"The snapshot of the replicated state (format {version}, this version reads up to {Version})");
        }

        var tables = new ConsensusTables();
        if (version >= LevellessVersion)
        {
            tables.Fields(ref fields, version);
            if (fields.IsAtValidEnd)
            {
                return tables;
            }
        }

        throw new InvalidDataException("The bytes are no snapshot of the replicated state.");
    }

    /// <summary>Writes all tables, or reads them into this object. Inconsistent content makes the input invalid.</summary>
    private void Fields(ref ConsensusFields f, byte version)
    {
        ClusterId = f.Id(ClusterId);
        Epoch = f.U32(Epoch);
        AppliedIndex = f.U64(AppliedIndex);
        Clock = f.U64(Clock);
        DissolvedInto = f.Id(DissolvedInto);
        DissolvedIndex = f.U64(DissolvedIndex);
        WasUsed = f.Flag(WasUsed);
        f.Rows(Nodes.Values, RowsMax, 44, NodeFields, node => Nodes.TryAdd(node.Node, node));
        f.Rows(RemovedNodes.Values, RowsMax, 28, RemovalFields, node => RemovedNodes.TryAdd(node.Node, node));
        f.Rows(Pools.Values, RowsMax, 79, PoolFields, pool => Pools.TryAdd(pool.Spec.Network, pool));
        f.Rows(DeletedPools, RowsMax, 16, static (ref fields, network) => fields.Network(network), DeletedPools.Add);
        f.Rows(Leases.Values, RowsMax, 79, LeaseFields, TryRestore);
        f.Rows(
            Retired.Rows,
            RowsMax,
            40,
            static (ref fields, row) => KeyValuePair.Create(fields.Attachment(row.Key), (Network: fields.Network(row.Value.Network), Index: fields.U64(row.Value.Index))),
            row => Retired.TryAdd(row.Key, row.Value.Network, row.Value.Index));
        Mesh.Fields(ref f, Nodes.ContainsKey);
        f.Rows(
            ReserveHolders,
            RowsMax,
            32,
            static (ref fields, row) => KeyValuePair.Create(fields.Node(row.Key), fields.Id(row.Value)),
            row => row.Value != 0 && Nodes.ContainsKey(row.Key) && ReserveHolders.TryAdd(row.Key, row.Value));
        HeldBackFields(ref f);
        Moves.Fields(ref f, IsPossible);
        if (version != LevellessVersion)
        {
            uint level = f.U32((uint)Level);
            LevelIndex = f.U64(LevelIndex);
            Level = (int)Math.Min(level, int.MaxValue);
            if (level > int.MaxValue || VersionOf(Level) != version)
            {
                f.Fail();
            }
        }

        if (version >= UnprotectedVersion)
        {
            LastNameFields(ref f);
        }

        if (version >= EndlessVersion)
        {
            Protections.Fields(ref f);
        }

        if (version >= KeylessVersion)
        {
            Protections.EndingFields(ref f);
        }

        if (version == Version)
        {
            NodeKeyFields(ref f);
        }

        // Every node that has a reserve must also have a registered record.
        if (!Pools.Values.SelectMany(pool => pool.Parked).All(row => ReserveHolders.ContainsKey(row.Parking.NodeUid)))
        {
            f.Fail();
        }
    }

    private static AdmissionFact NodeFields(ref ConsensusFields f, AdmissionFact? node) =>
        new(f.Node(node?.Node), f.Id(node?.Store), f.Text(node?.Name)) { ChangedIndex = f.U64(node?.ChangedIndex) };

    private void NodeKeyFields(ref ConsensusFields f)
    {
        foreach (AdmissionFact node in Nodes.Values.ToArray())
        {
            if (f.Flag(node.Key is not null))
            {
                Nodes[node.Node] = node with { Key = f.NodeKey(node.Key) };
            }
        }
    }

    private static RemovalFact RemovalFields(ref ConsensusFields f, RemovalFact? node) => new(f.Node(node?.Node), f.Text(node?.Name)) { ChangedIndex = f.U64(node?.ChangedIndex) };

    // There can be very many leases, so do not create one while writing.
    private static LeaseFact LeaseFields(ref ConsensusFields f, LeaseFact? lease)
    {
        AttachmentId attachment = f.Attachment(lease?.AttachmentId);
        NetworkUid network = f.Network(lease?.Network);
        uint address = f.U32(lease is null ? null : Ipv4.ToNumber(lease.Address));
        PhysicalAddress mac = f.Mac(lease?.Mac);
        NodeId node = f.Node(lease?.Node);
        string name = f.Text(lease?.NicName);
        ulong index = f.U64(lease?.Index), changed = f.U64(lease?.ChangedIndex);
        bool isOrphaned = f.Flag(lease?.Orphaned);
        return lease ?? new LeaseFact(attachment, network, Ipv4.ToAddress(address), mac, node, name, index, isOrphaned) { ChangedIndex = changed };
    }

    private bool TryRestore(LeaseFact lease)
    {
        if (!Pools.TryGetValue(lease.Network, out AddressPool? pool)
            || !pool.TryRestoreLease(Ipv4.ToNumber(lease.Address), AddressPool.MacNumber(lease.Mac), lease.AttachmentId)
            || !Leases.TryAdd(lease.AttachmentId, lease))
        {
            return false;
        }

        pool.NoteChange(lease.ChangedIndex);
        return true;
    }

    private AddressPool? PoolFields(ref ConsensusFields f, AddressPool? pool)
    {
        ConsensusCommand.CreatePool? spec = CommandCodec.PoolFields(ref f, pool?.Spec);
        ulong created = f.U64(pool?.CreatedIndex), changed = f.U64(pool?.ChangedIndex), cursor = f.U64((ulong?)pool?.Cursor);
        long[] ahead = OrdinalFields(ref f, pool?.GrantedAhead);
        var reuse = (AddressReuse)f.U8((byte?)pool?.Spec.Reuse);
        int reserve = f.U8((byte?)pool?.Spec.Reserve);
        ulong returned = f.U64((ulong?)pool?.Returned.Cursor);
        (long, ulong, ulong?)[] resting = f.List<(long, ulong, ulong?)>(pool?.Returned.Resting.ToArray(), RowsMax, 25, RestingFields);
        long[] rested = OrdinalFields(ref f, pool?.Returned.Rested);
        (long Ordinal, Parking Parking)[] parked = f.List<(long Ordinal, Parking Parking)>(pool?.Parked.ToArray(), RowsMax, 32, static (ref fields, row) =>
            ((long)fields.U64((ulong)row.Ordinal), new Parking(fields.Node(row.Parking?.NodeUid), fields.U64(row.Parking?.GrantIndex))));
        if (pool is not null || spec is not { Subnet.PrefixLength: >= 8 and <= 30 } || !Enum.IsDefined(reuse) || reserve > ReserveLimits.PerNodeMax)
        {
            return pool;
        }

        var read = new AddressPool(spec with { Reuse = reuse, Reserve = reserve }, created);
        read.NoteChange(changed);
        return read.TryRestoreGrants((long)cursor, ahead)
            && read.TryRestoreReturned((long)returned, resting, rested, Clock)
            && parked.All(row => read.TryRestoreParked(row.Ordinal, row.Parking.NodeUid, row.Parking.GrantIndex))
                ? read
                : null;
    }

    private static (long Ordinal, ulong Index, ulong? Since) RestingFields(ref ConsensusFields f, (long Ordinal, ulong Index, ulong? Since) row)
    {
        long ordinal = (long)f.U64((ulong)row.Ordinal);
        ulong index = f.U64(row.Index);
        bool isDated = f.Flag(row.Since is not null);
        ulong since = f.U64(row.Since ?? 0);
        if (!isDated && since != 0)
        {
            f.Fail();
        }

        return (ordinal, index, isDated ? since : null);
    }

    private static long[] OrdinalFields(ref ConsensusFields f, IReadOnlyCollection<long>? ordinals) =>
        f.List(ordinals, RowsMax, 8, static (ref fields, ordinal) => (long)fields.U64((ulong)ordinal));

    private void HeldBackFields(ref ConsensusFields f)
    {
        RecoveredIndex = f.U64(RecoveredIndex);
        var held = new Lazy<ILookup<NetworkUid, uint>>(() => Leases.Values.ToLookup(lease => lease.Network, lease => Ipv4.ToNumber(lease.Address)));
        foreach (AddressPool pool in Pools.Values)
        {
            long[] ordinals = OrdinalFields(ref f, pool.HeldBack);
            if (ordinals.Length > 0 && (RecoveredIndex == 0 || !pool.TryRestoreHeldBack(ordinals, held.Value[pool.Spec.Network].ToHashSet())))
            {
                f.Fail();
            }
        }
    }

    private void LastNameFields(ref ConsensusFields f)
    {
        foreach (AddressPool pool in Pools.Values)
        {
            f.Rows(
                pool.LastNames,
                RowsMax,
                12,
                static (ref fields, row) => KeyValuePair.Create((long)fields.U64((ulong)row.Key), fields.Text(row.Value)),
                row => pool.TryRestoreLastName(row.Key, row.Value));
        }

        if (Leases.Values.Any(lease => Pools[lease.Network].LastNameOf(Ipv4.ToNumber(lease.Address)) is not null))
        {
            f.Fail();
        }
    }

    // A pending move needs a target node in the cluster. If the NIC has a lease, the source node must hold it.
    private bool IsPossible(MoveFact move) =>
        !move.IsPending
        || (Nodes.ContainsKey(move.Nic.To) && (!move.Nic.IsLeased || (Leases.TryGetValue(move.Nic.Attachment, out LeaseFact? lease) && lease.Node == move.Nic.From)));
}
