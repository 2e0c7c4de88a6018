using Kcore.Raft;

namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>Rebuilds the log from its batches and checks that it is consistent with the snapshot.</summary>
internal sealed class StoreRecovery
{
    private readonly List<RaftEntry> _entries = [];
    private HardState _hardState;
    private bool _hasBatch;

    // Index of the snapshot after which the log last restarted.
    private ulong _resetIndex;

    /// <summary>
    /// True if a snapshot of the leader replaced the log, but a crash prevented the log from recording it. It must be recorded before new entries are
    /// appended after the snapshot. Otherwise entries would seem to be missing.
    /// </summary>
    public bool IsLogBehindSnapshot { get; private set; }

    public void Replay(LogBatch batch)
    {
        if (batch.HardState.Term < _hardState.Term)
        {
            throw new CorruptStoreException($"The Raft log goes back from term {_hardState.Term} to {batch.HardState.Term}.");
        }

        _hasBatch = true;
        _hardState = batch.HardState;
        if (batch.InstalledIndex != 0)
        {
            _entries.Clear();
        }

        _resetIndex = batch.InstalledIndex != 0 ? batch.InstalledIndex : _resetIndex;
        foreach (RaftEntry entry in batch.Entries)
        {
            Add(entry);
        }
    }

    public RaftInitialState Finish(RaftGroup group, StoredSnapshot? stored)
    {
        if (!_hasBatch)
        {
            // Creating a store writes the first batch before the identity, so a store without a batch has lost it.
            throw new CorruptStoreException("The Raft log is empty.");
        }

        RaftSnapshot snapshot = stored?.Snapshot ?? RaftSnapshot.Empty;
        bool agrees = _entries.Count == 0
            ? snapshot.Index == 0
            : _entries[0].Index <= snapshot.Index + 1
                && _entries[^1].Index >= snapshot.Index
                && (_entries[0].Index > snapshot.Index || TermAt(snapshot.Index) == snapshot.Term);
        if (!agrees)
        {
            // A snapshot of the leader replaces the log, and a crash can have prevented the log from recording it. A snapshot taken by this member
            // was made from its own log. If that log ends before the snapshot, it has lost entries.
            if (stored is not { IsInstalled: true } || (_entries.Count > 0 && _entries[0].Index > snapshot.Index + 1))
            {
                throw new CorruptStoreException(
                    $"The Raft log (entries {Describe()}) does not fit the snapshot at {snapshot.Index}.");
            }

            _entries.Clear();
            IsLogBehindSnapshot = _resetIndex != snapshot.Index;
        }

        ulong last = _entries.Count > 0 ? _entries[^1].Index : snapshot.Index;
        return _hardState.Commit > last
            ? throw new CorruptStoreException($"Entry {_hardState.Commit} was committed and the Raft log ends at {last}.")
            : new RaftInitialState(group, _hardState, snapshot, _entries);
    }

    private void Add(RaftEntry entry)
    {
        if (entry.Kind == RaftEntryKind.Configuration && !ConfigurationCodec.TryDecode(entry.Data.Span, out _))
        {
            // The checksum is correct, so a newer version wrote this entry. Without it, this member would count other voters than the rest of the
            // cluster.
            throw new NewerVersionException($"Entry {entry.Index} of the Raft log (a change of the voters)");
        }

        if (_entries.Count > 0)
        {
            ulong first = _entries[0].Index;
            ulong next = _entries[^1].Index + 1;
            if (entry.Index > next)
            {
                throw new CorruptStoreException($"Entries {next} to {entry.Index - 1} of the Raft log are missing.");
            }

            _entries.RemoveRange((int)(Math.Max(entry.Index, first) - first), (int)(next - Math.Max(entry.Index, first)));
        }

        _entries.Add(entry);
    }

    private ulong TermAt(ulong index) => _entries[(int)(index - _entries[0].Index)].Term;

    private string Describe() => _entries.Count == 0 ? "none" : $"{_entries[0].Index}–{_entries[^1].Index}";
}
