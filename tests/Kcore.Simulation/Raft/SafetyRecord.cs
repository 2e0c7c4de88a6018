using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Simulation.Raft;

/// <summary>Records everything that was promised in one run, and checks it.</summary>
internal sealed class SafetyRecord
{
    private readonly Dictionary<ulong, MemberId> _leaders = [];
    private readonly HashSet<ulong> _completeLeaders = [];
    private readonly HashSet<ulong> _committingTerms = [];
    private readonly Dictionary<(ulong Index, ulong Term), ulong> _entries = [];
    private readonly List<Committed> _committed = [];
    private readonly Dictionary<ulong, string> _snapshots = [];
    private readonly Dictionary<(NetworkUid Network, string Address), AttachmentId> _holders = [];
    private readonly Dictionary<AttachmentId, string> _addresses = [];
    private readonly HashSet<NetworkUid> _reusing = [];
    private readonly NaiveAllocator _naive = new();

    /// <summary>The highest index that a leader has committed.</summary>
    public ulong CommittedMax { get; private set; }

    public int LeaderCount => _leaders.Count;

    /// <summary>Number of committed configurations.</summary>
    public int ConfigurationCount => _committed.Count(entry => entry.Entry.Kind == RaftEntryKind.Configuration);

    public IReadOnlyCollection<AttachmentId> Held => _naive.Held;

    public ulong CommittedTerm(ulong index) => index <= (ulong)_committed.Count
        ? _committed[(int)index - 1].Entry.Term
        : throw new InvariantException($"I-11: a snapshot covers entry {index}, which nobody applied.");

    /// <summary>Checks that index and term identify an entry: all members hold the same content for them.</summary>
    public void NoteEntries(IEnumerable<RaftEntry> entries, MemberId member)
    {
        foreach (RaftEntry entry in entries)
        {
            ulong content = Fold(entry);
            if (!_entries.TryAdd((entry.Index, entry.Term), content) && _entries[(entry.Index, entry.Term)] != content)
            {
                throw new InvariantException($"I-3: {member} holds another entry {entry.Index} of term {entry.Term}.");
            }
        }
    }

    /// <summary>
    /// Checks that a newly committed entry is of the leader's own term and durable on a majority of the voters,
    /// according to their stores. A joint configuration needs a majority of both halves. Learners, former members and
    /// wiped members do not count.
    /// </summary>
    public void NoteCommit(RaftNode leader, Configuration configuration, Func<MemberId, DurableShadow?> shadowOf)
    {
        if (leader.CommitIndex <= CommittedMax)
        {
            return;
        }

        bool IsDurableOn(MemberId voter) => shadowOf(voter)?.Holds(leader.CommitIndex, leader.Term) == true;
        bool HasMajority(IReadOnlyCollection<MemberId> voters) => voters.Count(IsDurableOn) > voters.Count / 2;
        if (!HasMajority(configuration.Voters) || (configuration.IsJoint && !HasMajority(configuration.OldVoters)))
        {
            throw new InvariantException(
                $"I-4: {leader.Self} in term {leader.Term} calls entry {leader.CommitIndex} committed, which no majority holds durably in that term.");
        }

        CommittedMax = leader.CommitIndex;
        _committingTerms.Add(leader.Term);
    }

    /// <summary>Checks that no member regards an entry as committed before a leader has committed it.</summary>
    public void CheckCommit(RaftNode node)
    {
        if (node.CommitIndex > CommittedMax)
        {
            throw new InvariantException($"I-7: {node.Self} believes entry {node.CommitIndex} committed; leaders committed up to {CommittedMax}.");
        }
    }

    /// <summary>
    /// Checks that a term has only one leader, that the leader votes, and that its durable log has all committed
    /// entries.
    /// </summary>
    public void NoteLeader(RaftNode node, DurableShadow shadow)
    {
        if (_leaders.TryAdd(node.Term, node.Self))
        {
            // A leader may lead without a vote until its removal is committed.
            if (!node.Configuration.IsVoter(node.Self) && node.IsConfigurationCommitted)
            {
                throw new InvariantException($"I-12: {node.Self} began to lead term {node.Term} and does not vote.");
            }
        }
        else if (_leaders[node.Term] != node.Self)
        {
            throw new InvariantException($"I-1: {_leaders[node.Term]} and {node.Self} both lead term {node.Term}.");
        }

        // Wait for the first entry of the leader's term, because it follows all entries that the leader had when it was elected.
        if (_completeLeaders.Contains(node.Term) || shadow.Terms.Count == 0 || shadow.Terms[^1] != node.Term)
        {
            return;
        }

        for (int i = 0; i < _committed.Count && _committed[i].Entry.Term < node.Term; i++)
        {
            if (i >= shadow.Terms.Count || shadow.Terms[i] != _committed[i].Entry.Term)
            {
                throw new InvariantException($"I-5: {node.Self} leads term {node.Term} without the committed entry {i + 1} of term {_committed[i].Entry.Term}.");
            }
        }

        _completeLeaders.Add(node.Term);
    }

    /// <summary>
    /// Checks that a leader changes the configuration only after the previous one and an entry of its own term are
    /// committed, and that old and new configuration have a common majority.
    /// </summary>
    public void CheckChange(RaftNode leader, (ulong Index, Configuration Configuration) before, ulong committedBefore)
    {
        if (leader.ConfigurationIndex == before.Index)
        {
            return;
        }

        // The leader may leave the joint configuration in the same step in which it is committed.
        Configuration old = before.Configuration;
        Configuration now = leader.Configuration;
        bool isStep = old.IsJoint ? now.Equals(old.Left)
            : now.IsJoint ? now.OldVoters.SequenceEqual(old.Voters)
            : now.Voters.SequenceEqual(old.Voters);
        if (!isStep || !_committingTerms.Contains(leader.Term) || before.Index > Math.Max(committedBefore, leader.CommitIndex))
        {
            throw new InvariantException($"I-9: {leader.Self} appended configuration {leader.ConfigurationIndex} after {before.Index}, committed up to {leader.CommitIndex}.");
        }
    }

    /// <summary>
    /// Checks that all members apply the same entry at an index, with the same result. When an entry is applied for the
    /// first time, its answer is also compared with the naive allocator.
    /// </summary>
    public void NoteApplied(MemberId member, RaftEntry entry, ConsensusResult? result)
    {
        if (entry.Index > CommittedMax)
        {
            throw new InvariantException($"I-7: {member} applied entry {entry.Index}; leaders committed up to {CommittedMax}.");
        }

        if (entry.Index <= (ulong)_committed.Count)
        {
            Committed known = _committed[(int)entry.Index - 1];
            if (known.Entry.Term != entry.Term || Fold(known.Entry) != Fold(entry) || !Equals(known.Result, result))
            {
                throw new InvariantException($"I-6: {member} applied entry {entry.Index} of term {entry.Term} with {result}; elsewhere it is of term {known.Entry.Term} with {known.Result}.");
            }

            return;
        }

        _committed.Add(new Committed(entry, result));
        if (entry.Kind == RaftEntryKind.Command && CommandCodec.TryDecode(entry.Data.Span, out ConsensusCommand? command))
        {
            CheckAnswer(entry.Index, command, result!);
        }
    }

    /// <summary>
    /// Checks that all snapshots at an index have the same bytes, and that a member took every snapshot that is
    /// restored.
    /// </summary>
    public void NoteSnapshot(MemberId member, ulong index, byte[] state, bool isTaken)
    {
        string hash = Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(state));
        bool isKnown = _snapshots.TryGetValue(index, out string? known);
        if (isKnown ? known != hash : !isTaken)
        {
            throw new InvariantException($"I-11: the snapshot at {index} of {member} differs from the others' or was never taken.");
        }

        _snapshots[index] = hash;
    }

    /// <summary>Checks that an address that a client received is in the log.</summary>
    public void NoteAnswered(AttachmentId attachment, string address)
    {
        if (!_addresses.TryGetValue(attachment, out string? granted) || granted != address)
        {
            throw new InvariantException($"A-7: {attachment} was told {address}; the log says {granted ?? "nothing"}.");
        }
    }

    /// <summary>
    /// Records that a NIC took an address from its node's reserve, which the log does not know yet. No other NIC may
    /// have that address.
    /// </summary>
    public void NoteTaken(NetworkUid network, string address, AttachmentId attachment)
    {
        if (!_holders.TryAdd((network, address), attachment) && _holders[(network, address)] != attachment)
        {
            throw new InvariantException($"A-1: {address} went to {_holders[(network, address)]} and, from a reserve, to {attachment}.");
        }
    }

    /// <inheritdoc cref="NaiveAllocator.NodeOf"/>
    public NodeId NodeOf(AttachmentId attachment) => _naive.NodeOf(attachment);

    /// <inheritdoc cref="NaiveAllocator.Count"/>
    public (long Free, long Parked) Count(NetworkUid network) => _naive.Count(network);

    /// <summary>Computes the state from the committed log alone.</summary>
    public ConsensusState Replay(ulong upTo)
    {
        var state = new ConsensusState();
        foreach (Committed committed in _committed.Take((int)upTo).Where(committed => committed.Entry.Kind == RaftEntryKind.Command))
        {
            state.Apply(committed.Entry.Index, committed.Entry.Data);
        }

        return state;
    }

    private void CheckAnswer(ulong index, ConsensusCommand command, ConsensusResult result)
    {
        string expected = _naive.Apply(index, command);
        string answer = NaiveAllocator.Describe(result);
        if (expected != answer)
        {
            throw new InvariantException($"A-5: entry {index} ({command}) answered {answer}; the naive allocator says {expected}.");
        }

        if (result is ConsensusResult.Done)
        {
            NoteReuse(command);
        }

        (NetworkUid, AttachmentId)? asked = command switch
        {
            ConsensusCommand.Allocate allocate => (allocate.Network, allocate.Attachment),
            ConsensusCommand.UseReserve use => (use.Network, use.Attachment),
            _ => null,
        };
        if (asked is var (network, attachment) && result is ConsensusResult.Granted granted)
        {
            string address = granted.Address.ToString();
            if (!_holders.TryAdd((network, address), attachment) && _holders[(network, address)] != attachment)
            {
                throw new InvariantException($"A-1: {address} went to {_holders[(network, address)]} and to {attachment}.");
            }

            if (!_addresses.TryAdd(attachment, address) && _addresses[attachment] != address)
            {
                throw new InvariantException($"A-2: {attachment} got {_addresses[attachment]} and {address}.");
            }
        }
    }

    // Forgets the holders of released addresses in networks that reuse addresses. In other networks, an address keeps its holder forever.
    private void NoteReuse(ConsensusCommand command)
    {
        if (command is ConsensusCommand.CreatePool { Reuse: AddressReuse.Quarantine } pool)
        {
            _reusing.Add(pool.Network);
        }

        if (command is ConsensusCommand.ReturnReserve { WasUsed: true } back && _reusing.Contains(back.Network))
        {
            _holders.Remove((back.Network, back.Address.ToString()));
        }

        AttachmentId? ended = command switch
        {
            ConsensusCommand.Release release => release.Attachment,
            ConsensusCommand.ReleaseOrphan release => release.Attachment,
            _ => null,
        };
        foreach ((NetworkUid Network, string Address) held in _holders.Where(h => h.Value == ended && _reusing.Contains(h.Key.Network)).Select(h => h.Key).ToArray())
        {
            _holders.Remove(held);
        }
    }

    private static ulong Fold(RaftEntry entry)
    {
        ulong hash = Mix(Mix((ulong)entry.Kind, entry.Index), entry.Term);
        foreach (byte value in entry.Data.Span)
        {
            hash = Mix(hash, value);
        }

        return hash;
    }

    private static ulong Mix(ulong hash, ulong value) => ((hash ^ value) * 0x9E37_79B9_7F4A_7C15UL) ^ (hash >> 29);

    private readonly record struct Committed(RaftEntry Entry, ConsensusResult? Result);
}
