using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Simulation.Raft;

/// <summary>
/// A second allocator, as simple as possible, to compare with. Granted addresses are a set. The next address is the
/// first one of the list that is not in the set, or else the first one that was returned long enough ago. Only the kind
/// of an answer and the address are compared.
/// </summary>
internal sealed class NaiveAllocator
{
    private const ulong TenMinutes = 600_000;

    private readonly Dictionary<NetworkUid, Pool> _pools = [];
    private readonly Dictionary<AttachmentId, (NetworkUid Network, string Address, ConsensusCommand.Allocate Request)> _leases = [];
    private readonly HashSet<AttachmentId> _released = [];
    private readonly HashSet<AttachmentId> _orphans = [];
    private readonly HashSet<NodeId> _nodes = [];
    private readonly Dictionary<NodeId, UInt128> _holders = [];
    private readonly Dictionary<AttachmentId, NodeId> _nodeOf = [];
    private readonly Dictionary<MoveId, (MovingNic Nic, string State)> _moves = [];
    private ulong _clock;

    public IReadOnlyCollection<AttachmentId> Held => _leases.Keys;

    /// <summary>The addresses of a pool in the order in which they are granted: from .2 to the end, then .1.</summary>
    public static List<string> OrderOf(ConsensusCommand.CreatePool spec)
    {
        byte[] network = spec.Subnet.BaseAddress.GetAddressBytes();
        int hosts = (1 << (32 - spec.Subnet.PrefixLength)) - 2;
        return
        [
            .. Enumerable.Range(2, hosts - 1).Append(1)
                .Select(offset => new IPAddress([network[0], network[1], (byte)(network[2] + (offset >> 8)), (byte)(network[3] + offset)]).ToString())
                .Where(address => address != spec.Gateway.ToString() && !spec.Exclusions.Any(e => e.ToString() == address)),
        ];
    }

    /// <summary>The address of a grant, or the name of the refusal, or "done".</summary>
    public string Apply(ulong index, ConsensusCommand command) => command switch
    {
        ConsensusCommand.CreatePool create => Apply(create),
        ConsensusCommand.Allocate allocate => Apply(allocate),
        ConsensusCommand.NodeAdd add => Admit(new NodeId(add.Member.NodeUid)),
        ConsensusCommand.GrantReserve grant => Apply(index, grant),
        ConsensusCommand.UseReserve use => Apply(use),
        ConsensusCommand.ReturnReserve back => Apply(index, back),
        ConsensusCommand.Release release => Apply(index, release),
        ConsensusCommand.AdvanceClock advance => Apply(advance),
        ConsensusCommand.Reclaim reclaim => Apply(index, reclaim),
        ConsensusCommand.MarkOrphaned mark => Mark(mark.Attachment, new NodeId(mark.NodeUid.Value), isOrphan: true),
        ConsensusCommand.Adopt adopt => Mark(adopt.Attachment, new NodeId(adopt.NodeUid.Value), isOrphan: false),
        ConsensusCommand.ReleaseOrphan release => Apply(index, release),
        ConsensusCommand.BeginMove begin => Apply(begin),
        ConsensusCommand.HandOver over => HandOver(over.Move),
        ConsensusCommand.AbortMove abort => Abort(abort.Move),
        ConsensusCommand.AcknowledgeMove known => Acknowledge(known),
        _ => "done",
    };

    public static string Describe(ConsensusResult result) => result switch
    {
        ConsensusResult.Granted granted => granted.Address.ToString(),
        ConsensusResult.Refused refused => refused.Code.ToString(),
        ConsensusResult.Parked parked => $"{parked.Holder}: {string.Join(' ', parked.Addresses.Select(p => $"{p.Address}@{p.GrantIndex}"))}",
        _ => "done",
    };

    /// <summary>The numbers of free and of parked addresses of a pool.</summary>
    public (long Free, long Parked) Count(NetworkUid network) => _pools.TryGetValue(network, out Pool? pool)
        ? (pool.Order.Count(pool.IsUnused) + pool.Back.Count(back => back.IsRested), pool.Parked.Count)
        : default;

    /// <summary>The node of the NIC that holds a lease.</summary>
    public NodeId NodeOf(AttachmentId attachment) => _nodeOf.TryGetValue(attachment, out NodeId node) ? node : _leases[attachment].Request.NodeUid;

    // States of a move: begun, over (handed over), source or target (acknowledged by this node only), done, given up.
    private string Apply(ConsensusCommand.BeginMove begin)
    {
        if (_moves.TryGetValue(begin.Move, out var known))
        {
            return known.State is "done" or "given up" ? nameof(ErrorCode.FailedPrecondition) : known.Nic == begin.Nic ? "done" : nameof(ErrorCode.AlreadyExists);
        }

        if (begin.Nic.From == begin.Nic.To)
        {
            return nameof(ErrorCode.InvalidArgument);
        }

        if (!_nodes.Contains(begin.Nic.To))
        {
            return nameof(ErrorCode.NotFound);
        }

        if (_moves.Values.Any(m => m.State == "begun" && m.Nic.Attachment == begin.Nic.Attachment))
        {
            return nameof(ErrorCode.FailedPrecondition);
        }

        if (!_leases.ContainsKey(begin.Nic.Attachment))
        {
            return nameof(ErrorCode.NotFound);
        }

        if (NodeOf(begin.Nic.Attachment) != begin.Nic.From || _orphans.Contains(begin.Nic.Attachment))
        {
            return nameof(ErrorCode.FailedPrecondition);
        }

        _moves[begin.Move] = (begin.Nic, "begun");
        return "done";
    }

    private string HandOver(MoveId move)
    {
        if (!_moves.TryGetValue(new MoveId(move.Value), out var known))
        {
            return nameof(ErrorCode.NotFound);
        }

        if (known.State == "begun")
        {
            _moves[new MoveId(move.Value)] = (known.Nic, "over");
            _nodeOf[known.Nic.Attachment] = known.Nic.To;
            _orphans.Remove(known.Nic.Attachment);
        }

        return known.State == "given up" ? nameof(ErrorCode.FailedPrecondition) : "done";
    }

    private string Abort(MoveId move)
    {
        if (_moves.TryGetValue(new MoveId(move.Value), out var known) && known.State is not ("begun" or "given up"))
        {
            return nameof(ErrorCode.FailedPrecondition);
        }

        _moves[new MoveId(move.Value)] = (known.Nic, "given up");
        return "done";
    }

    private string Acknowledge(ConsensusCommand.AcknowledgeMove known)
    {
        if (!_moves.TryGetValue(known.Move, out var move) || move.State is "done" or "given up")
        {
            return "done";
        }

        string who = known.NodeUid == move.Nic.From ? "source" : known.NodeUid == move.Nic.To ? "target" : move.State;
        if (move.State != "begun")
        {
            _moves[known.Move] = (move.Nic, move.State == "over" || move.State == who ? who : "done");
        }

        return move.State == "begun" ? nameof(ErrorCode.FailedPrecondition) : "done";
    }

    private string Admit(NodeId node)
    {
        _nodes.Add(new NodeId(node.Value));
        return "done";
    }

    // A reserve gets the numerically highest free addresses. At most half of the pool can be in reserves.
    private string Apply(ulong index, ConsensusCommand.GrantReserve grant)
    {
        if (!_nodes.Contains(grant.NodeUid) || !_pools.TryGetValue(grant.Network, out Pool? pool))
        {
            return nameof(ErrorCode.NotFound);
        }

        UInt128 before = _holders.GetValueOrDefault(grant.NodeUid);
        if (before != grant.Holder && before != grant.Instead)
        {
            return $"{before}: ";
        }

        foreach (Pool every in _pools.Values.Where(_ => before != grant.Holder))
        {
            foreach (string address in every.Parked.Where(row => row.Value.Node == grant.NodeUid).Select(row => row.Key).ToArray())
            {
                every.Parked.Remove(address);
                every.Granted.Add(address);
            }
        }

        _holders[grant.NodeUid] = grant.Holder;
        while (pool.Parked.Values.Count(row => row.Node == grant.NodeUid) < pool.Spec.Reserve && pool.Parked.Count < pool.Order.Count / 2)
        {
            string? address = pool.Order.Where(pool.IsUnused).MaxBy(Last);
            if (address is null && (address = pool.Back.Where(back => back.IsRested).Select(back => back.Address).MaxBy(Last)) is not null)
            {
                pool.TakeBack(address);
            }

            if (address is null)
            {
                break;
            }

            pool.Parked[address] = (new NodeId(grant.NodeUid.Value), index);
        }

        return $"{grant.Holder}: {string.Join(' ', pool.Parked.Where(row => row.Value.Node == grant.NodeUid).OrderByDescending(row => Last(row.Key)).Select(row => $"{row.Key}@{row.Value.Index}"))}";

        // Subnets are no larger than a /24 here, so the last byte gives the order.
        static int Last(string address) => IPAddress.Parse(address).GetAddressBytes()[3];
    }

    private string Apply(ConsensusCommand.UseReserve use)
    {
        string address = use.Address.ToString();
        if (_leases.TryGetValue(use.Attachment, out var held))
        {
            _orphans.Remove(use.Attachment);
            return held.Address == address ? address : nameof(ErrorCode.FailedPrecondition);
        }

        if (_released.Contains(use.Attachment))
        {
            return nameof(ErrorCode.FailedPrecondition);
        }

        if (!_pools.TryGetValue(use.Network, out Pool? pool))
        {
            return nameof(ErrorCode.NotFound);
        }

        if (!pool.Parked.TryGetValue(address, out var row) || row != (use.NodeUid, use.GrantIndex))
        {
            return nameof(ErrorCode.FailedPrecondition);
        }

        if (_leases.Values.Any(lease => lease.Network == use.Network && lease.Request.Mac.Equals(use.Mac)))
        {
            return nameof(ErrorCode.AlreadyExists);
        }

        pool.Parked.Remove(address);
        pool.Granted.Add(address);
        _leases.Add(use.Attachment, (use.Network, address, new ConsensusCommand.Allocate(use.Attachment, use.Network, use.NicName, use.Mac, use.NodeUid, null, 0)));
        return address;
    }

    private string Apply(ulong index, ConsensusCommand.ReturnReserve back)
    {
        string address = back.Address.ToString();
        if (_pools.TryGetValue(back.Network, out Pool? pool) && pool.Parked.TryGetValue(address, out var row) && row == (back.NodeUid, back.GrantIndex))
        {
            pool.Parked.Remove(address);
            bool isNew = pool.OnceUsed.Add(address);
            if (!back.WasUsed && isNew)
            {
                pool.OnceUsed.Remove(address);
            }
            else
            {
                pool.Granted.Add(address);
                if (!back.WasUsed || pool.Spec.Reuse == AddressReuse.Quarantine)
                {
                    pool.Back.Add(new Returned(address, index));
                }
            }
        }

        return "done";
    }

    private string Apply(ConsensusCommand.CreatePool create)
    {
        if (_pools.TryGetValue(create.Network, out Pool? known))
        {
            return known.Spec == create ? "done" : nameof(ErrorCode.AlreadyExists);
        }

        _pools.Add(create.Network, new Pool(create, OrderOf(create), []));
        return "done";
    }

    private string Apply(ConsensusCommand.Allocate allocate)
    {
        if (_leases.TryGetValue(allocate.Attachment, out var held))
        {
            if (NodeOf(allocate.Attachment) != allocate.NodeUid)
            {
                return nameof(ErrorCode.FailedPrecondition);
            }

            _orphans.Remove(allocate.Attachment);
            return held.Address;
        }

        if (_released.Contains(allocate.Attachment))
        {
            return nameof(ErrorCode.FailedPrecondition);
        }

        if (!_pools.TryGetValue(allocate.Network, out Pool? pool))
        {
            return nameof(ErrorCode.NotFound);
        }

        string? address = allocate.Wanted?.ToString() ?? pool.Order.Find(pool.IsUnused) ?? pool.TakeBack();
        if (address is null)
        {
            return nameof(ErrorCode.ResourceExhausted);
        }

        if (pool.Parked.ContainsKey(address) || !pool.Granted.Add(address))
        {
            return nameof(ErrorCode.AlreadyExists);
        }

        _leases.Add(allocate.Attachment, (allocate.Network, address, allocate));
        return address;
    }

    private string Apply(ulong index, ConsensusCommand.Release release)
    {
        if (_leases.ContainsKey(release.Attachment))
        {
            if (NodeOf(release.Attachment) != release.NodeUid)
            {
                return nameof(ErrorCode.FailedPrecondition);
            }

            End(index, release.Attachment);
            return "done";
        }

        // A release that arrives before its allocation prevents the grant.
        _released.Add(release.Attachment);
        return "done";
    }

    private string Apply(ulong index, ConsensusCommand.ReleaseOrphan release)
    {
        if (_orphans.Contains(release.Attachment))
        {
            End(index, release.Attachment);
            return "done";
        }

        return _leases.ContainsKey(release.Attachment) ? nameof(ErrorCode.FailedPrecondition)
            : _released.Contains(release.Attachment) ? "done"
            : nameof(ErrorCode.NotFound);
    }

    private string Mark(AttachmentId attachment, NodeId node, bool isOrphan)
    {
        if (!_leases.ContainsKey(attachment) || NodeOf(attachment) != node)
        {
            return nameof(ErrorCode.NotFound);
        }

        _ = isOrphan ? _orphans.Add(attachment) : _orphans.Remove(attachment);
        return "done";
    }

    private void End(ulong index, AttachmentId attachment)
    {
        foreach (MoveId move in _moves.Where(m => m.Value is { State: "begun", Nic: { } nic } && nic.Attachment == attachment).Select(m => m.Key).ToArray())
        {
            _moves[new MoveId(move.Value)] = (_moves[new MoveId(move.Value)].Nic, "given up");
        }

        _leases.Remove(attachment, out var held);
        _nodeOf.Remove(attachment);
        _orphans.Remove(attachment);
        _released.Add(attachment);
        if (_pools[held.Network].Spec.Reuse == AddressReuse.Quarantine)
        {
            _pools[held.Network].Back.Add(new Returned(held.Address, index));
        }
    }

    private string Apply(ConsensusCommand.AdvanceClock advance)
    {
        if (advance.Millis > _clock + 3_600_000)
        {
            return nameof(ErrorCode.InvalidArgument);
        }

        _clock = Math.Max(_clock, advance.Millis);
        foreach (Returned back in _pools.Values.SelectMany(pool => pool.Back))
        {
            back.IsRested |= _clock - back.Since >= TenMinutes;
            back.Since ??= back.Index <= advance.Seen ? _clock : null;
        }

        return "done";
    }

    private string Apply(ulong index, ConsensusCommand.Reclaim reclaim)
    {
        if (!_pools.TryGetValue(reclaim.Network, out Pool? pool))
        {
            return nameof(ErrorCode.NotFound);
        }

        pool.Back.AddRange(pool.Granted
            .Where(address => pool.Back.TrueForAll(back => back.Address != address)
                && !_leases.Values.Any(lease => lease.Network == reclaim.Network && lease.Address == address))
            .Select(address => new Returned(address, index)));
        return "done";
    }

    private sealed record Pool(ConsensusCommand.CreatePool Spec, List<string> Order, HashSet<string> Granted)
    {
        private int _last = -1;

        public List<Returned> Back { get; } = [];

        public Dictionary<string, (NodeId Node, ulong Index)> Parked { get; } = [];

        /// <summary>Parked addresses that a guest may have used before.</summary>
        public HashSet<string> OnceUsed { get; } = [];

        private string? NextBack => Order.Skip(_last + 1).Concat(Order.Take(_last + 1)).FirstOrDefault(a => Back.Exists(back => back.Address == a && back.IsRested));

        public bool IsUnused(string address) => !Granted.Contains(address) && !Parked.ContainsKey(address);

        // Takes the next address after the one that was reused last, and wraps around at the end.
        public string? TakeBack()
        {
            string? next = NextBack;
            if (next is not null)
            {
                TakeBack(next);
            }

            return next;
        }

        public void TakeBack(string address)
        {
            _last = address == NextBack ? Order.IndexOf(address) : _last;
            Back.RemoveAll(back => back.Address == address);
            Granted.Remove(address);
            OnceUsed.Add(address);
        }
    }

    private sealed record Returned(string Address, ulong Index)
    {
        public ulong? Since { get; set; }

        public bool IsRested { get; set; }
    }
}
