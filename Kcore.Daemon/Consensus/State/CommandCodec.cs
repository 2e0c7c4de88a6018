using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Raft;
using static Kcore.Daemon.Consensus.State.CommandKind;
using static Kcore.Daemon.Consensus.State.ConsensusCommand;
using static Kcore.Daemon.Consensus.State.NextHolder;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// Binary encoding of a <see cref="ConsensusCommand"/>: version, kind, fields. Newer versions must read old logs. Therefore kinds and fields are never renumbered,
/// and a command with changed fields gets a new kind.
/// </summary>
public static class CommandCodec
{
    /// <summary>Maximum number of excluded addresses of one pool.</summary>
    public const int ExclusionsMax = 4096;

    /// <summary>Maximum number of moves that one command hands over.</summary>
    public const int MovesMax = VmFact.MaxAttachments;

    /// <summary>Maximum length of any name, in bytes of UTF-8.</summary>
    public const int NameBytesMax = 255;

    /// <summary>The first byte of every command.</summary>
    internal const byte Version = 1;

    /// <summary>
    /// All kinds of commands, with the level and the fields of each. The first kind that fits encodes a command. A level never changes,
    /// even if no release had it: the state stores the highest one that was used, and it selects the format of snapshots.
    /// </summary>
    internal static readonly CommandKind[] Kinds =
    [
        Of<Found>(1, 0, "founding a cluster", static (ref f, c) => new(f.Id(c?.ClusterId), f.U32(c?.Epoch))),
        Of<NodeAdd>(2, 0, "admitting a node", static (ref f, c) => new(f.Member(c?.Member), f.Text(c?.Name))),
        Of<Dissolve>(4, 0, "dissolving a cluster", static (ref f, c) => new(f.Id(c?.Target))),
        Of<CreatePool>(42, 0, "address pools with an emergency reserve", ReservedPoolFields, c => c.Reserve > 0),
        Of<CreatePool>(34, 0, "reusing addresses", ReusedPoolFields, c => c.Reuse != AddressReuse.Never),
        Of<CreatePool>(5, 0, "address pools", PoolFields),
        Of<DeletePool>(6, 0, "deleting address pools", static (ref f, c) => new(f.Network(c?.Network))),
        Of<NodeRemove>(56, 3, "removing a node whose addresses belong to names", static (ref f, c) => RemoveFields(ref f, c) with { Holder = SameName }, c => c.Holder == SameName),
        Of<NodeRemove>(9, 0, "removing a node", RemoveFields),
        Of<JoinMesh>(16, 0, "encrypted networks", static (ref f, c) => new(f.Node(c?.NodeUid))),
        Of<Allocate>(53, 2, "addresses of short-lived guests", static (ref f, c) => AllocateFields(ref f, c) with { IsRecyclable = true }, c => c.IsRecyclable && c.NodeUid.Value != 0),

        // A reservation has its own kind, because older versions cannot pass a reserved address on to a node.
        Of<Allocate>(51, 2, "reserving addresses", AllocateFields, c => c.NodeUid.Value == 0),
        Of<Allocate>(32, 0, "allocating addresses within a time", AllocateFields),
        Of<Release>(54, 2, "recycling addresses of short-lived guests", static (ref f, c) => ReleaseFields(ref f, c) with { Holder = Anyone }, c => c.Holder == Anyone),
        Of<Release>(55, 3, "released addresses that belong to a name", static (ref f, c) => ReleaseFields(ref f, c) with { Holder = SameName }, c => c.Holder == SameName),
        Of<Release>(33, 0, "releasing addresses that were never granted", ReleaseFields),
        Of<AdvanceClock>(35, 0, "the clock of the Raft log", static (ref f, c) => new(f.U64(c?.Seen), f.U64(c?.Millis))),
        Of<Reclaim>(
            80, 19, "reclaiming at once", static (ref f, c) => new(f.Network(c?.Network), IsImmediate: true), c => c.IsImmediate),
        Of<Reclaim>(36, 0, "reclaiming addresses", static (ref f, c) => new(f.Network(c?.Network))),
        Of<MarkOrphaned>(37, 0, "orphaned addresses", static (ref f, c) => new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid))),
        Of<Adopt>(38, 0, "adopting orphaned addresses", static (ref f, c) => new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid))),
        Of<ReleaseOrphan>(39, 0, "releasing orphaned addresses", static (ref f, c) => new(f.Attachment(c?.Attachment))),
        Of<HashState>(40, 0, "hashing the state", static (ref _, _) => new()),
        Of<CompareState>(41, 0, "comparing the state", static (ref f, c) => new(f.U64(c?.Index), f.Hash(c?.Hash))),
        Of<GrantReserve>(43, 0, "granting emergency reserves", static (ref f, c) => new(f.Network(c?.Network), f.Node(c?.NodeUid), f.Id(c?.Holder), f.Id(c?.Instead))),
        Of<UseReserve>(44, 0, "using emergency reserves", static (ref f, c) => new(
            f.Attachment(c?.Attachment), f.Network(c?.Network), f.Text(c?.NicName), f.Mac(c?.Mac), f.Node(c?.NodeUid), f.Address(c?.Address), f.U64(c?.GrantIndex))),
        Of<ReturnReserve>(45, 0, "returning emergency reserves", static (ref f, c) => new(
            f.Network(c?.Network), f.Node(c?.NodeUid), f.Address(c?.Address), f.U64(c?.GrantIndex), f.Flag(c?.WasUsed))),
        Of<ConsensusCommand.Recover>(48, 0, "recovering a cluster", static (ref f, c) => new(f.U32(c?.Epoch))),
        Of<AdoptLost>(49, 0, "adopting addresses after a recovery", static (ref f, c) => new(
            f.Attachment(c?.Attachment), f.Network(c?.Network), f.Text(c?.NicName), f.Mac(c?.Mac), f.Node(c?.NodeUid), f.Address(c?.Address))),
        Of<FinishRecovery>(50, 0, "finishing a recovery", static (ref _, _) => new()),
        Of<Keep>(52, 2, "keeping addresses of detached NICs", static (ref f, c) => new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid), f.Network(c?.Network))),
        Of<BeginMove>(74, 16, "moving NICs with VLANs", MoveFields, c => c.Nic.Vlans is not null),
        Of<BeginMove>(64, 0, "moving NICs", MoveFields),
        Of<HandOver>(65, 0, "handing over moved NICs", static (ref f, c) => new(f.Move(c?.Move))),
        Of<AbortMove>(66, 0, "aborting moves", static (ref f, c) => new(f.Move(c?.Move))),
        Of<AcknowledgeMove>(67, 0, "acknowledging moves", static (ref f, c) => new(f.Move(c?.Move), f.Node(c?.NodeUid))),
        Of<HandOverAll>(68, 4, "moving running VMs with several NICs", static (ref f, c) => new(MovesFields(ref f, c?.Moves))),
        Of<PutProtection>(69, 4, "protected VMs", static (ref f, c) => new(ProtectionTable.RowFields(ref f, c?.Row), f.U64(c?.Seen))),
        Of<EndProtection>(70, 4, "ending the high availability of VMs", static (ref f, c) => new(f.Id(c?.Vm), f.U64(c?.Seen))),
        Of<FailOver>(71, 4, "the failover of protected VMs", static (ref f, c) => new(f.Id(c?.Vm), f.U64(c?.Seen), MovesFields(ref f, c?.Moves))),
        Of<EndReplication>(72, 10, "rows that outlast the high availability of a VM", static (ref f, c) =>
            new(f.Id(c?.Vm), f.U64(c?.Seen), (ReplicationEnd)f.U8((byte?)c?.Ending))),
        Of<RenameLease>(73, 13, "renaming VMs", static (ref f, c) =>
            new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid), f.Text(c?.NicName))),
        Of<SetAddresses>(81, 20, "reserving the next address of a NIC", static (ref f, c) =>
            new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid), f.Address(c?.Address), f.Address(c?.Next)), c => c.Next is not null),
        Of<SetAddresses>(82, 20, "changing the address of a NIC", static (ref f, c) =>
            new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid), f.Address(c?.Address), Next: null)),
        Of<RecordNodeKey>(83, 21, "the keys of nodes", static (ref f, c) => new(f.Node(c?.NodeUid), f.NodeKey(c?.Key))),
    ];

    /// <exception cref="ArgumentException">An address is not IPv4, a MAC not six bytes, or a bound is exceeded.</exception>
    public static byte[] Encode(ConsensusCommand command)
    {
        var writer = new FieldWriter();
        var fields = new ConsensusFields(writer);
        CommandKind kind = KindOf(command);
        fields.U8(Version);
        fields.U8(kind.Kind);
        kind.Fields(ref fields, command);
        return writer.ToArray();
    }

    /// <summary>Returns false if the bytes are not a command that this version knows.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out ConsensusCommand? command) => TryDecode(bytes, out command, out _);

    /// <summary>Returns false if the bytes are not a command that this version knows.</summary>
    /// <param name="bytes">An entry of the log.</param>
    /// <param name="command">The decoded command.</param>
    /// <param name="isNewer">
    /// The bytes may be a command of a newer version, because the encoding version or the kind is unknown. All other unreadable bytes are invalid in every
    /// version, because the format of a kind never changes.
    /// </param>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out ConsensusCommand? command, out bool isNewer)
    {
        command = null;
        var fields = new ConsensusFields(bytes);
        byte version = fields.U8(null);
        isNewer = version > Version;
        if (version != Version)
        {
            return false;
        }

        byte number = fields.U8(null);
        if (Array.Find(Kinds, k => k.Kind == number) is not { } kind)
        {
            // Unreleased versions wrote the kinds 3, 7 and 8.
            isNewer = number is not (0 or 3 or 7 or 8);
            return false;
        }

        // Each command has only one encoding. So reject what another kind stands for.
        ConsensusCommand? read = kind.Fields(ref fields, null);
        command = fields.IsAtValidEnd && read is not null && KindOf(read).Kind == number ? read : null;
        return command is not null;
    }

    private static CommandKind KindOf(ConsensusCommand command) => Array.Find(Kinds, k => k.IsFor(command))!;

    private static Allocate AllocateFields(ref ConsensusFields f, Allocate? c) => new(
        f.Attachment(c?.Attachment),
        f.Network(c?.Network),
        f.Text(c?.NicName),
        f.Mac(c?.Mac),
        f.Node(c?.NodeUid),
        f.Flag(c?.Wanted is not null) ? f.Address(c?.Wanted) : null,
        f.U64(c?.ValidUntil));

    private static NodeRemove RemoveFields(ref ConsensusFields f, NodeRemove? c) => new(f.Node(c?.NodeUid), f.Flag(c?.ReleaseLeases));

    private static Release ReleaseFields(ref ConsensusFields f, Release? c) => new(f.Attachment(c?.Attachment), f.Node(c?.NodeUid), f.Network(c?.Network));

    // Reject flags that this command does not use. Otherwise one command would have two encodings.
    private static BeginMove? MoveFields(ref ConsensusFields f, BeginMove? c)
    {
        MoveId move = f.Move(c?.Move);
        MovingNic nic = MoveTable.NicFields(ref f, c?.Nic, 0, out byte flags);
        return (flags & ~MoveTable.NicFlags) == 0 ? new BeginMove(move, nic, f.U64(c?.ValidUntil)) : null;
    }

    private static ImmutableArray<MoveId> MovesFields(ref ConsensusFields f, ImmutableArray<MoveId>? moves) => moves?.Length > MovesMax
        ? throw new ArgumentException($"A command hands over at most {MovesMax} moves.", nameof(moves))
        : [.. f.List<MoveId>(moves, MovesMax, 16, static (ref fields, move) => fields.Move(move))];

    private static CreatePool? ReusedPoolFields(ref ConsensusFields f, CreatePool? c)
    {
        CreatePool? pool = PoolFields(ref f, c);
        var reuse = (AddressReuse)f.U8((byte?)c?.Reuse);
        return Enum.IsDefined(reuse) && pool is not null ? pool with { Reuse = reuse } : null;
    }

    private static CreatePool? ReservedPoolFields(ref ConsensusFields f, CreatePool? c)
    {
        CreatePool? pool = ReusedPoolFields(ref f, c);
        int reserve = f.U8(checked((byte?)c?.Reserve));
        return pool is not null ? pool with { Reserve = reserve } : null;
    }

    /// <summary>The fields of a pool, without its rules for reuse and emergency reserves. Returns null if the subnet is not valid.</summary>
    internal static CreatePool? PoolFields(ref ConsensusFields f, CreatePool? pool)
    {
        if (pool?.Exclusions.Length > ExclusionsMax)
        {
            throw new ArgumentException($"A pool excludes at most {ExclusionsMax} addresses.", nameof(pool));
        }

        NetworkUid network = f.Network(pool?.Network);
        string name = f.Text(pool?.Name);
        uint vni = f.U32(pool?.Vni);
        IPAddress baseAddress = f.Address(pool?.Subnet.BaseAddress);
        byte prefixLength = f.U8((byte?)pool?.Subnet.PrefixLength);
        IPAddress gateway = f.Address(pool?.Gateway);
        IPAddress[] exclusions = f.List<IPAddress>(pool?.Exclusions, ExclusionsMax, 4, static (ref fields, address) => fields.Address(address));

        // C# treats a shift by 32 as a shift by 0. IPNetwork cannot represent a subnet with host bits.
        bool isSubnet = prefixLength is > 0 and <= 32 && (prefixLength == 32 || Ipv4.ToNumber(baseAddress) << prefixLength == 0);
        return f.IsValid && isSubnet ? new CreatePool(network, name, vni, new IPNetwork(baseAddress, prefixLength), gateway, [.. exclusions]) : null;
    }
}
