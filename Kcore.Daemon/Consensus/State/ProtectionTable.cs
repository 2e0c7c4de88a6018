using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Consensus.State;

/// <summary>The protected VMs, by VM id.</summary>
internal sealed class ProtectionTable
{
    private const int RowsMax = 1_000_000;

    private readonly SortedDictionary<UInt128, ProtectionFact> _rows = [];

    // By VM id: the log index at which the protection ended. A delayed duplicate of an earlier command must not restore the row.
    private readonly SortedDictionary<UInt128, ulong> _ended = [];

    public IReadOnlyCollection<ProtectionFact> Rows => _rows.Values;

    public ProtectionFact? Find(UInt128 vm) => _rows.GetValueOrDefault(vm);

    /// <summary>Returns whether the row, or its absence, is still as the proposer of a command saw it.</summary>
    /// <param name="seen">As in <see cref="ConsensusCommand.PutProtection"/>.</param>
    public bool IsUnchanged(UInt128 vm, ulong seen) => _rows.TryGetValue(vm, out ProtectionFact? row) ? row.ChangedIndex == seen : seen >= _ended.GetValueOrDefault(vm);

    public void Put(ProtectionFact row)
    {
        _rows[row.Vm] = row;
        _ended.Remove(row.Vm);
    }

    public void End(UInt128 vm, ulong index)
    {
        _rows.Remove(vm);
        _ended[vm] = index;
    }

    /// <param name="fields">Becomes invalid if the content of a snapshot is inconsistent.</param>
    public void Fields(ref ConsensusFields fields)
    {
        fields.Rows(
            _rows.Values,
            RowsMax,
            62,
            static (ref f, row) => RowFields(ref f, row) with { ChangedIndex = f.U64(row?.ChangedIndex) },
            row => IsConsistent(row) && _rows.TryAdd(row.Vm, row));
        fields.Rows(
            _ended,
            RowsMax,
            24,
            static (ref f, row) => KeyValuePair.Create(f.Id(row.Key), f.U64(row.Value)),
            row => !_rows.ContainsKey(row.Key) && _ended.TryAdd(row.Key, row.Value));
    }

    /// <summary>The endings of the rows. Snapshots of older versions have none.</summary>
    /// <inheritdoc cref="Fields"/>
    public void EndingFields(ref ConsensusFields fields) => fields.Rows(
        _rows.Values.Where(row => row.Ending != ReplicationEnd.None).Select(row => KeyValuePair.Create(row.Vm, row.Ending)).ToList(),
        RowsMax,
        17,
        static (ref f, row) => KeyValuePair.Create(f.Id(row.Key), (ReplicationEnd)f.U8((byte)row.Value)),
        row => TryEnd(row.Key, row.Value));

    public static bool IsEnding(ReplicationEnd ending) => ending != ReplicationEnd.None && Enum.IsDefined(ending);

    /// <summary>The fields of a row without its log index.</summary>
    public static ProtectionFact RowFields(ref ConsensusFields f, ProtectionFact? row) =>
        new(f.Id(row?.Vm), f.Text(row?.Name), f.Node(row?.Owner), f.Node(row?.Copy), f.Flag(row?.IsComplete), f.Flag(row?.IsClaimed));

    /// <summary>Only a complete copy can be claimed, and it is on another node than the VM.</summary>
    public static bool IsConsistent(ProtectionFact row) => row.Vm != 0 && row.Name.Length > 0 && row.Owner != row.Copy && (row.IsComplete || !row.IsClaimed);

    private bool TryEnd(UInt128 vm, ReplicationEnd ending)
    {
        if (!IsEnding(ending) || Find(vm) is not { Ending: ReplicationEnd.None, IsComplete: false } row)
        {
            return false;
        }

        _rows[vm] = row with { Ending = ending };
        return true;
    }
}
