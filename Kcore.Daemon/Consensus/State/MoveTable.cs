using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// All moves in progress, and the results of moves that have ended. The results are kept as long as a delayed duplicate of a command can arrive: an aborted
/// move must not restart, and repeating a completed one must succeed.
/// </summary>
internal sealed class MoveTable
{
    private const int RowsMax = 1_000_000;
    private const byte HasAddress = 1;
    private const byte Leased = 2;
    private const byte Spoofing = 4;
    private const byte InNamespace = 8;
    private const byte IsTrunk = 64;

    /// <summary>The flags that describe the NIC itself, not the progress of the move.</summary>
    public const byte NicFlags = HasAddress | Leased | Spoofing | InNamespace | IsTrunk;

    private const byte SourceKnows = 16;
    private const byte TargetKnows = 32;

    private readonly SortedDictionary<MoveId, MoveFact> _rows = [];
    private readonly SortedDictionary<MoveId, (ulong Index, bool IsDone)> _ended = [];
    private readonly SortedSet<(ulong Index, MoveId Move)> _endedByAge = [];

    public IReadOnlyCollection<MoveFact> Rows => _rows.Values;

    public bool TryGet(MoveId move, [NotNullWhen(true)] out MoveFact? row) => _rows.TryGetValue(move, out row);

    /// <summary>True if the move was completed, false if it was aborted, null if its end is not known.</summary>
    public bool? HowEnded(MoveId move) => _ended.TryGetValue(move, out (ulong, bool IsDone) end) ? end.IsDone : null;

    /// <summary>The move of the attachment that has not been handed over. There is at most one.</summary>
    public MoveFact? PendingOf(AttachmentId attachment) => _rows.Values.FirstOrDefault(row => row.IsPending && row.Nic.Attachment == attachment);

    public void Put(MoveFact row) => _rows[row.Move] = row;

    public void End(MoveId move, ulong index, bool isDone)
    {
        _rows.Remove(move);
        if (_ended.TryAdd(move, (index, isDone)))
        {
            _endedByAge.Add((index, move));
        }
    }

    /// <summary>Removes the results of moves that ended before <paramref name="index"/>.</summary>
    public void ForgetBefore(ulong index)
    {
        while (_endedByAge.Count > 0 && _endedByAge.Min.Index < index)
        {
            _ended.Remove(_endedByAge.Min.Move);
            _endedByAge.Remove(_endedByAge.Min);
        }
    }

    /// <param name="fields">Becomes invalid if the content of a snapshot is inconsistent.</param>
    /// <param name="isPossible">Checks a move against the rest of the state.</param>
    public void Fields(ref ConsensusFields fields, Func<MoveFact, bool> isPossible)
    {
        HashSet<AttachmentId> pending = [];
        fields.Rows(
            _rows.Values,
            RowsMax,
            120,
            RowFields,
            row => (!row.IsPending || (row is { SourceKnows: false, TargetKnows: false } && pending.Add(row.Nic.Attachment)))
                && row is not { SourceKnows: true, TargetKnows: true }
                && isPossible(row)
                && _rows.TryAdd(row.Move, row));
        fields.Rows(
            _ended,
            RowsMax,
            25,
            static (ref f, row) => KeyValuePair.Create(f.Move(row.Key), (Index: f.U64(row.Value.Index), IsDone: f.Flag(row.Value.IsDone))),
            row => !_rows.ContainsKey(row.Key) && _ended.TryAdd(row.Key, row.Value) && _endedByAge.Add((row.Value.Index, row.Key)));
    }

    private static MoveFact RowFields(ref ConsensusFields f, MoveFact? row)
    {
        MoveId move = f.Move(row?.Move);
        MovingNic nic = NicFields(ref f, row?.Nic, (row?.SourceKnows == true ? SourceKnows : 0) | (row?.TargetKnows == true ? TargetKnows : 0), out byte flags);
        if ((flags & ~(NicFlags | SourceKnows | TargetKnows)) != 0)
        {
            f.Fail();
        }

        return new MoveFact(move, nic, f.U64(row?.Begun), f.U64(row?.HandedOver), (flags & SourceKnows) != 0, (flags & TargetKnows) != 0) { ChangedIndex = f.U64(row?.ChangedIndex) };
    }

    /// <param name="more">Flags to write besides those of the NIC.</param>
    /// <param name="flags">All flags that were read.</param>
    public static MovingNic NicFields(ref ConsensusFields f, MovingNic? nic, int more, out byte flags)
    {
        flags = f.U8(nic is null ? null : (byte)(
            more | (nic.Address is null ? 0 : HasAddress) | (nic.IsLeased ? Leased : 0) | (nic.AllowSpoofing ? Spoofing : 0)
            | (nic.Netns is null ? 0 : InNamespace) | (nic.Vlans is null ? 0 : IsTrunk)));
        var read = new MovingNic(
            f.Attachment(nic?.Attachment),
            f.Network(nic?.Network),
            f.Text(nic?.Name),
            f.Mac(nic?.Mac),
            null,
            f.Node(nic?.From),
            f.Node(nic?.To),
            (flags & Leased) != 0,
            (flags & Spoofing) != 0);
        read = (flags & HasAddress) == 0 ? read : read with { Address = f.Address(nic?.Address) };
        read = (flags & IsTrunk) == 0 ? read : read with { Vlans = f.Text(nic?.Vlans) };
        return (flags & InNamespace) == 0 ? read : read with { Netns = f.Text(nic?.Netns), Ifname = f.Text(nic?.Ifname ?? "") };
    }
}
