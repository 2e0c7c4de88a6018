using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Finds and repairs differences between the state of two nodes. Digests in pings and acknowledgements reveal a difference, summaries locate it,
/// and deltas remove it. The first attempt uses datagrams and the next one a stream, because a network that drops datagrams may do so permanently.
/// </summary>
internal sealed class AntiEntropy(
    Turn turn, MemberTable members, CatalogState catalog, Outbox outbox, OutboundStreams streams, Summaries summaries, OwnOrigin own,
    Strain strain, Wave wave)
{
    /// <summary>Number of peers whose differences are handled at the same time. Other peers wait until these agree.</summary>
    private const int MaxDiffering = 32;

    /// <summary>Repairs that this node starts per second, and also in a burst. One repair often removes equal differences with other peers as well.</summary>
    private const double RepairsPerSecond = 4;

    /// <summary>Number of peers from which a new node fetches disjoint parts of the catalog.</summary>
    private const int JoinSources = 3;

    /// <summary>In a cluster with fewer members, one peer can send the whole catalog. Opening a stream costs more than that.</summary>
    private const int ManyMembers = 50;

    /// <summary>A new node that knows more members than this has received their list in datagrams, and needs no stream for it.</summary>
    private const int FewMembers = 8;

    /// <summary>Number of other peers that a node compares itself with after a repair has changed its state.</summary>
    private const int ComparisonsAfterRepair = 3;

    private const int StreamFrameBytes = 60_000;
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RetryPauseMax = TimeSpan.FromSeconds(5);
    private readonly SortedDictionary<NodeId, PeerDifference> _differing = [];
    private readonly Allowance _repairs = new(RepairsPerSecond, RepairsPerSecond, turn.Now);

    /// <summary>Limits the pings that check whether a peer still differs. While changes keep arriving, all peers do.</summary>
    private readonly Allowance _checks = new(2 * RepairsPerSecond, 2 * RepairsPerSecond, turn.Now);

    /// <summary>
    /// The stream over which a new node fetches the member list, to choose the sources of the catalog from it. Null before that, 0 when the list has arrived.
    /// </summary>
    private long? _memberPull;

    /// <summary>No recheck is due before this time. It may be earlier than the first recheck, but never later.</summary>
    public TimeSpan NextEvent { get; private set; } = TimeSpan.MaxValue;

    /// <summary>True once a peer has reported exactly the state that this node holds.</summary>
    public bool HasAgreed { get; private set; }

    /// <summary>
    /// A member has become active. One side has missed all earlier rumors, so the next difference is repaired without waiting for them.
    /// If the member itself has just sent a message, ping it at once: it may be the only link to another partition.
    /// </summary>
    public void OnAppeared(NodeId peer, bool isThere)
    {
        if (members.Slot(peer) is { } slot)
        {
            slot.IsUncompared = true;
        }

        if (isThere)
        {
            outbox.Ping(peer, turn.NextSequence());
        }
    }

    public void OnGone(NodeId peer) => _differing.Remove(peer);

    /// <summary>Handles the digests that a peer has sent.</summary>
    public void OnDigest(Exchange exchange, StateDigest digest)
    {
        NodeId peer = exchange.From;
        own.Acknowledge(peer, digest.HeldEpoch, digest.HeldVersion);
        members.IsSelfKnown |= digest.Members == members.Root;
        if (digest.Catalog == catalog.Root && digest.Members == members.Root)
        {
            OnAgreed(exchange);
            return;
        }

        if (wave.IsOn && HasAgreed)
        {
            return;
        }

        if (!members.IsActive(peer) || (_differing.Count >= MaxDiffering && !_differing.ContainsKey(peer)))
        {
            return;
        }

        PeerDifference difference = Of(peer);
        difference.Lag.OnDigests(catalog.Root, digest.Catalog, turn.Now);
        difference.AreMembersEqual = digest.Members == members.Root;
        Announce(peer, difference);
        TryRepair(peer, difference, exchange, digest);
    }

    /// <summary>Returns null if no difference with the peer is being handled.</summary>
    public CatalogLag? LagOf(NodeId peer) => _differing.GetValueOrDefault(peer)?.Lag;

    public void Run()
    {
        if (NextEvent > turn.Now)
        {
            return;
        }

        NextEvent = TimeSpan.MaxValue;
        foreach ((NodeId peer, PeerDifference difference) in _differing)
        {
            if (turn.Now >= difference.Recheck)
            {
                Look(peer, difference);
            }

            NextEvent = Turn.Sooner(NextEvent, difference.Recheck);
        }
    }

    /// <summary>
    /// Requests missing state from a peer over a new stream. Used when the peer has opened a stream itself, because its datagrams probably do not arrive.
    /// Returns false if no stream may be opened now.
    /// </summary>
    public bool RequestByStream(NodeId peer, IReadOnlyList<byte[]> requests)
    {
        if (streams.AreSlow || !streams.MaySync(peer) || !_repairs.TrySpend(strain.Price, turn.Now))
        {
            return false;
        }

        streams.OpenSync(peer, Packets.Join(requests, 0, requests.Count, requests.Sum(f => f.Length)));
        return true;
    }

    /// <summary>A peer has more than datagrams can carry. If this node declines, a later repair opens the stream.</summary>
    public void OnStreamHint(NodeId peer)
    {
        if (!streams.AreSlow)
        {
            OpenStream(peer);
        }
    }

    /// <summary>Fetches missing state from a peer over a stream, because it does not fit into a few datagrams or datagrams do not arrive.</summary>
    public void OpenStream(NodeId peer)
    {
        if (!streams.MaySync(peer))
        {
            return;
        }

        if (HasAgreed)
        {
            Fetch(peer, BucketSet.All, summaries.MemberHeads(BucketSet.All, StreamFrameBytes));
        }
        else if (_memberPull is null && members.Total <= FewMembers)
        {
            _memberPull = Fetch(peer, BucketSet.None, summaries.MemberHeads(BucketSet.All, StreamFrameBytes));
        }
        else if (!streams.IsSyncing)
        {
            // Every peer offers a new node the same catalog, so it waits for the streams that are open.
            FetchFromSeveral(peer);
        }
    }

    /// <summary>A stream that was opened for a repair has ended.</summary>
    public void OnStreamEnd(long stream, NodeId peer, bool failed)
    {
        if (stream == _memberPull)
        {
            // 0 means that the member list has arrived.
            _memberPull = failed ? null : 0;
            if (!failed)
            {
                FetchFromSeveral(peer);
            }
        }
        else if (!failed && _differing.TryGetValue(peer, out PeerDifference? difference))
        {
            Recheck(difference, turn.Now);
        }
    }

    private void Announce(NodeId peer, PeerDifference difference)
    {
        bool isLasting = difference.Lag.IsLasting;
        if (isLasting && !difference.Announced)
        {
            difference.Announced = true;
            turn.Emit(new GossipEffect.DigestDiverged(peer));
        }
        else if (!isLasting && difference.Announced && difference.Lag.IsAnswered)
        {
            difference.Announced = false;
            turn.Emit(new GossipEffect.DigestAgreed(peer));
        }
    }

    private void OnAgreed(Exchange exchange)
    {
        HasAgreed = true;
        if (members.Slot(exchange.From) is { } slot)
        {
            slot.IsUncompared = false;
        }

        if (_differing.Count == 0 || !_differing.Remove(exchange.From, out PeerDifference? agreed))
        {
            return;
        }

        if (agreed.Announced)
        {
            turn.Emit(new GossipEffect.DigestAgreed(exchange.From));
        }

        if (agreed.FirstAttempt is { } begun && turn.LastChange >= begun)
        {
            // Other peers probably missed the same changes. The ping carries this node's digests, and a peer that differs starts a comparison.
            foreach (NodeId other in PeerChoice.Some(turn.Random, members, ComparisonsAfterRepair, except: exchange.From))
            {
                outbox.Ping(other, turn.NextSequence());
            }
        }
    }

    private void TryRepair(NodeId peer, PeerDifference difference, Exchange exchange, StateDigest digest)
    {
        TimeSpan settled = Turn.Sooner(difference.Since, turn.LastChange) + turn.Options.RepairAfter;
        TimeSpan ready = difference.Urgent ? difference.NextAttempt : Turn.Later(difference.NextAttempt, settled);
        if (turn.Now < ready)
        {
            difference.IsByStream = exchange.IsStream;
            Recheck(difference, ready);
            return;
        }

        if (!_repairs.TrySpend(strain.Price, turn.Now))
        {
            difference.IsByStream = exchange.IsStream;
            Recheck(difference, turn.Now + RetryPause);
            return;
        }

        if (exchange.IsStream || IsStreamDue(difference))
        {
            OpenStream(peer);
        }
        else
        {
            // While a new node fetches the whole catalog, it compares only the members.
            summaries.AddOpening(exchange.Reply, !HasAgreed && streams.IsSyncing ? digest with { Catalog = catalog.Root } : digest);
        }

        CountAttempt(peer, difference);
    }

    /// <summary>
    /// Every second attempt uses a stream. While changes arrive, datagrams seem to work, and only every fourth one does. Many nodes that start together
    /// would otherwise open hundreds of streams.
    /// </summary>
    private bool IsStreamDue(PeerDifference difference) =>
        (difference.Attempts % 4 == 3 && !AreDatagramsEnough(difference))
        || (difference.Attempts % 4 == 1 && turn.LastChange <= difference.LastAttempt);

    /// <summary>True if the digests differ only because new changes keep arriving. A stream would not make them agree either.</summary>
    private bool AreDatagramsEnough(PeerDifference difference) =>
        HasAgreed && difference.AreMembersEqual && turn.LastChange > difference.LastAttempt && difference.Lag.AreRepairsWorking;

    /// <summary>Checks whether the peer still differs.</summary>
    private void Look(NodeId peer, PeerDifference difference)
    {
        if (!difference.IsByStream && !_checks.TrySpend(strain.Price, turn.Now))
        {
            difference.Recheck = _checks.RefilledAt;
        }
        else if (!difference.IsByStream)
        {
            // The ping carries the digests of this node, and the acknowledgement those of the peer.
            difference.Recheck = turn.Now + RetryPauseMax;
            outbox.Ping(peer, turn.NextSequence());
        }
        else if (_repairs.TrySpend(strain.Price, turn.Now))
        {
            OpenStream(peer);
            CountAttempt(peer, difference);
        }
        else
        {
            difference.Recheck = turn.Now + RetryPause;
        }
    }

    private void CountAttempt(NodeId peer, PeerDifference difference)
    {
        // The next digest shows whether datagrams arrive again.
        difference.IsByStream = false;
        difference.Urgent = false;
        if (members.Slot(peer) is { } slot)
        {
            slot.IsUncompared = false;
        }

        difference.Attempts++;
        difference.Lag.OnRepairStarted();
        difference.FirstAttempt ??= turn.Now;
        difference.LastAttempt = turn.Now;
        TimeSpan pause = RetryPause * (1 << Math.Min(5, (difference.Attempts - 1) / 2));
        difference.NextAttempt = turn.Now + Turn.Sooner(pause, RetryPauseMax);
        Recheck(difference, difference.NextAttempt);
    }

    private void Recheck(PeerDifference difference, TimeSpan when)
    {
        difference.Recheck = when;
        NextEvent = Turn.Sooner(NextEvent, when);
    }

    /// <summary>Fetches the catalog in disjoint parts from several members, so that a new node does not put the whole load on its first contact.</summary>
    private void FetchFromSeveral(NodeId peer)
    {
        int others = members.ActiveCount < ManyMembers ? 0 : JoinSources - 1;
        List<NodeId> sources = [peer, .. PeerChoice.Some(turn.Random, members, others, except: peer, aliveOnly: true)];
        IReadOnlyList<BucketSet> parts = BucketSet.All.Split(sources.Count);
        for (int i = 0; i < sources.Count; i++)
        {
            if (streams.MaySync(sources[i]))
            {
                Fetch(sources[i], parts[i], i == 0 ? summaries.MemberHeads(BucketSet.All, StreamFrameBytes) : []);
            }
        }
    }

    private long? Fetch(NodeId peer, BucketSet catalogBuckets, List<byte[]> memberHeads)
    {
        List<byte[]> frames = [.. summaries.Heads(catalogBuckets, StreamFrameBytes), .. memberHeads];
        return streams.OpenSync(peer, Packets.Join(frames, 0, frames.Count, frames.Sum(f => f.Length)));
    }

    private PeerDifference Of(NodeId peer)
    {
        if (!_differing.TryGetValue(peer, out PeerDifference? difference))
        {
            _differing[peer] = difference = new PeerDifference(turn.Now) { Urgent = members.Slot(peer) is { IsUncompared: true } };
        }

        return difference;
    }
}

/// <summary>A peer whose digests differ from those of this node.</summary>
internal sealed class PeerDifference(TimeSpan since)
{
    /// <summary>The time at which the digests were first found to differ.</summary>
    public TimeSpan Since { get; } = since;

    public CatalogLag Lag { get; } = new();

    public bool AreMembersEqual { get; set; }

    public bool Urgent { get; set; }

    /// <summary>The peer's last digest arrived over a stream, so it would probably not receive a ping.</summary>
    public bool IsByStream { get; set; }

    public int Attempts { get; set; }

    public TimeSpan? FirstAttempt { get; set; }

    public TimeSpan LastAttempt { get; set; }

    public TimeSpan NextAttempt { get; set; }

    public TimeSpan Recheck { get; set; } = TimeSpan.MaxValue;

    public bool Announced { get; set; }
}
