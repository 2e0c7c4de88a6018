using System.Collections.Immutable;
using System.Net;

namespace Kcore.Daemon.Cluster.Discovery;

/// <summary>An action that <see cref="MdnsEngine"/> requests.</summary>
internal abstract record MdnsEffect
{
    private MdnsEffect()
    {
    }

    /// <param name="InterfaceIndex">The interface to send on.</param>
    /// <param name="Message">The message.</param>
    /// <param name="To">The receiver. Null sends to all hosts on the link.</param>
    public sealed record Send(int InterfaceIndex, DnsMessage Message, IPEndPoint? To) : MdnsEffect;

    public sealed record Sighting(DiscoveredPeer Peer) : MdnsEffect;
}

/// <summary>
/// Implements the decisions of a multicast DNS responder and browser for one service type (RFC 6762): when to announce, query and answer. Pure: time
/// and random numbers are inputs, and the results are effects.
/// <para>
/// Every node receives every answer, and any member leads to its cluster. The members of a <see cref="LargeCluster"/> therefore act like one responder:
/// a few of them answer a query (as in §7.4), and one of them queries for all (§7.3). Many nodes that look for a cluster do the same.
/// </para>
/// </summary>
internal sealed class MdnsEngine(Random random)
{
    /// <summary>
    /// Maximum interval between two queries. It starts at one second and doubles (§5.2). The hour that the RFC allows would find late nodes too
    /// slowly.
    /// </summary>
    public static readonly TimeSpan QueryIntervalMax = TimeSpan.FromSeconds(60);

    /// <summary>Minimum time between two multicasts of a node's records on one link (§6).</summary>
    public static readonly TimeSpan MulticastSpacing = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan QueryIntervalFirst = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LegacySpacing = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LegacyTimeToLive = TimeSpan.FromSeconds(10);
    private const int Announcements = 2;

    // Maximum number of known answers in a query. Each takes 47 bytes, so the query fits into one Ethernet frame.
    private const int KnownAnswersMax = 28;

    /// <summary>A member of a large cluster does not answer a query that this many other members have answered.</summary>
    private const int EnoughAnswers = 2;

    // The members of a large cluster spread their answers, so that they hear the first ones before their own is due. A node that looks for a cluster
    // waits for a second.
    private static readonly TimeSpan SpreadPerMember = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan LongestSpread = TimeSpan.FromMilliseconds(600);

    private readonly SortedDictionary<int, Link> _links = [];
    private Announcement? _own;
    private int _members = 1;

    /// <summary>When <see cref="HandleDeadline"/> must be called next. <see cref="TimeSpan.MaxValue"/> if nothing is scheduled.</summary>
    public TimeSpan NextDeadline => _links.Values.Select(link => link.NextDeadline).DefaultIfEmpty(TimeSpan.MaxValue).Min();

    /// <summary>Replaces the announcement of this node and sends it twice on every link.</summary>
    public void Announce(Announcement own, TimeSpan now)
    {
        // The first network changes the announcements of all members at once. In a large cluster, the next answers tell that.
        bool isShared = LargeCluster.Is(_members) && !own.HasNeverAllocated && _own == own with { HasNeverAllocated = true };
        _own = own;
        foreach (Link link in _links.Values.Where(_ => !isShared))
        {
            link.StartAnnouncing(now);
        }
    }

    /// <summary>Sets the number of members that this node is in contact with. If it loses a large cluster, it queries as after a start.</summary>
    public void SetMembers(int members, TimeSpan now)
    {
        bool isNews = LargeCluster.Is(members) != LargeCluster.Is(_members);
        _members = members;
        foreach (Link link in _links.Values.Where(_ => isNews))
        {
            (link.NextQuery, link.QueryInterval) = LargeCluster.Is(members)
                ? (SharedQuery(now), QueryIntervalMax)
                : (now + Jitter(20, 120), QueryIntervalFirst);
        }
    }

    /// <summary>Replaces the set of links. On new and changed links, the node announces itself and sends queries again.</summary>
    public void SetInterfaces(ImmutableArray<MdnsInterface> interfaces, TimeSpan now)
    {
        foreach (int gone in _links.Keys.Except(interfaces.Select(i => i.Index)).ToArray())
        {
            _links.Remove(gone);
        }

        foreach (MdnsInterface present in interfaces)
        {
            if (!_links.TryGetValue(present.Index, out Link? known) || !known.Interface.Equals(present))
            {
                // Delay the first query. Otherwise it would collide with those of all hosts that were switched on at the same time (§5.2).
                var link = new Link(present) { NextQuery = now + Jitter(20, 120) };
                _links[present.Index] = link;
                if (_own is not null)
                {
                    link.StartAnnouncing(now);
                }
            }
        }
    }

    public void HandleDatagram(
        int interfaceIndex, ReadOnlySpan<byte> datagram, IPEndPoint from, TimeSpan now, List<MdnsEffect> effects)
    {
        if (!_links.TryGetValue(interfaceIndex, out Link? link) || !DnsReader.TryRead(datagram, out DnsMessage message))
        {
            return;
        }

        if (!message.IsResponse)
        {
            HandleQuery(link, message, from, now, effects);
        }
        else if (from.Port == MdnsSocket.Port)
        {
            // Responses from other ports must be ignored (§6).
            HandleResponse(link, message, from, now, effects);
        }
    }

    public void HandleDeadline(TimeSpan now, List<MdnsEffect> effects)
    {
        foreach (Link link in _links.Values)
        {
            if (_own is not null && (link.NextAnnouncement <= now || link.NextResponse <= now))
            {
                effects.Add(Tell(link, KcoreService.TimeToLive));
                link.Told(now, MulticastSpacing);
            }

            if (link.NextQuery <= now)
            {
                Ask(link, now, effects);
            }
        }
    }

    /// <summary>Withdraws the announcement on every link (§10.1).</summary>
    public void Stop(List<MdnsEffect> effects)
    {
        if (_own is not null)
        {
            effects.AddRange(_links.Values.Select(link => Tell(link, TimeSpan.Zero)));
            _own = null;
        }
    }

    private void HandleQuery(Link link, DnsMessage query, IPEndPoint from, TimeSpan now, List<MdnsEffect> effects)
    {
        if (_own is null || !query.Questions.Any(question => IsAboutUs(question, _own)))
        {
            return;
        }

        if (from.Port != MdnsSocket.Port)
        {
            AnswerLegacy(link, query, from, now, effects);
            return;
        }

        bool onlyBrowses = query.Questions.All(question => question.Type == DnsType.Ptr);
        int crowd = Math.Max(_members, link.Peers.Count);
        bool isShared = onlyBrowses && LargeCluster.Is(crowd);
        if (isShared)
        {
            (link.NextQuery, link.QueryInterval) = (SharedQuery(now), QueryIntervalMax);
        }

        // Known-answer suppression (§7.1): do not answer if the sender already has this record and at least half of its lifetime remains.
        string instance = KcoreService.InstanceName(_own.NodeUid);
        bool isKnown = query.Answers.OfType<DnsRecord.Pointer>().Any(known =>
            known.Name == KcoreService.ServiceName
            && known.Target == instance
            && known.TimeToLive >= KcoreService.TimeToLive / 2);
        if (isKnown && onlyBrowses)
        {
            return;
        }

        // Several nodes answer the same question, so delay the answer randomly (§6).
        TimeSpan at = now + Jitter(20, 120 + (isShared ? (int)LargeCluster.Pause(crowd, SpreadPerMember, LongestSpread).TotalMilliseconds : 0));
        bool isAwaited = link.NextResponse != TimeSpan.MaxValue && link.MissingAnswers is null;
        link.MissingAnswers = isShared && !isAwaited ? EnoughAnswers : null;
        TimeSpan earliest = link.LastTold is { } last ? last + MulticastSpacing : TimeSpan.MinValue;
        at = at > earliest ? at : earliest;
        link.NextResponse = at < link.NextResponse ? at : link.NextResponse;
    }

    /// <summary>
    /// Answers a simple resolver, such as dig, with a unicast message (§6.7). Only hosts in the same subnet get an answer, and the rate is limited.
    /// </summary>
    private void AnswerLegacy(Link link, DnsMessage query, IPEndPoint from, TimeSpan now, List<MdnsEffect> effects)
    {
        if (now < link.NextLegacyAnswer || !link.Interface.Subnets.Any(subnet => subnet.Contains(from.Address)))
        {
            return;
        }

        link.NextLegacyAnswer = now + LegacySpacing;
        DnsMessage answer = KcoreService.Describe(_own!, link.Addresses, LegacyTimeToLive) with
        {
            Id = query.Id,
            Questions = [query.Questions.First(question => IsAboutUs(question, _own!)) with { WantsUnicast = false }],
        };
        effects.Add(new MdnsEffect.Send(link.Interface.Index, answer, from));
    }

    private void HandleResponse(Link link, DnsMessage response, IPEndPoint from, TimeSpan now, List<MdnsEffect> effects)
    {
        foreach (DiscoveredPeer peer in KcoreService.ReadPeers(response, from.Address, link.Interface.Name))
        {
            if (peer.Node.NodeUid != _own?.NodeUid)
            {
                link.Remember(peer, now);
                if (IsFellow(peer) && --link.MissingAnswers <= 0)
                {
                    link.NextResponse = TimeSpan.MaxValue;
                }

                effects.Add(new MdnsEffect.Sighting(peer));
            }
            else if (!peer.IsGoodbye && !_links.Values.Any(l => l.Addresses.Contains(from.Address)))
            {
                // The uid is this node's, but the sender is another host: a node with a copied disk.
                effects.Add(new MdnsEffect.Sighting(peer));
            }
        }
    }

    /// <summary>
    /// Queries for other nodes. The query lists the known nodes, so that they do not answer. Known nodes are also reported as sightings again, so
    /// that a failed contact is retried.
    /// </summary>
    private void Ask(Link link, TimeSpan now, List<MdnsEffect> effects)
    {
        link.ForgetExpired(now);
        var known = ImmutableArray.CreateBuilder<DnsRecord>();
        if (_own is not null)
        {
            // List this node too. It receives its own multicasts and would otherwise answer itself.
            known.Add(new DnsRecord.Pointer(
                KcoreService.ServiceName, KcoreService.TimeToLive, KcoreService.InstanceName(_own.NodeUid)));
        }

        foreach ((DiscoveredPeer peer, TimeSpan seenAt) in link.Peers)
        {
            TimeSpan left = seenAt + KcoreService.TimeToLive - now;
            if (left > KcoreService.TimeToLive / 2 && known.Count < KnownAnswersMax)
            {
                known.Add(new DnsRecord.Pointer(
                    KcoreService.ServiceName, left, KcoreService.InstanceName(peer.Node.NodeUid)));
            }

            effects.Add(new MdnsEffect.Sighting(peer));
        }

        var question = new DnsQuestion(KcoreService.ServiceName, DnsType.Ptr);
        effects.Add(new MdnsEffect.Send(
            link.Interface.Index, new DnsMessage(0, IsResponse: false, [question], known.DrainToImmutable(), []), null));

        // Vary the interval randomly, so that hosts switched on at the same time do not always query at the same time.
        link.NextQuery = now + link.QueryInterval + Jitter(0, 100);
        link.QueryInterval = link.QueryInterval * 2 < QueryIntervalMax ? link.QueryInterval * 2 : QueryIntervalMax;
    }

    private bool IsFellow(DiscoveredPeer peer) =>
        peer is { IsGoodbye: false, Node: var node }
        && (node.ClusterId, node.ClusterEpoch, node.KeyFingerprint) == (_own?.ClusterId, _own?.ClusterEpoch, _own?.KeyFingerprint);

    /// <summary>Returns when to query next unless another node does. The times of the members differ, so that they hear the first query in time.</summary>
    private TimeSpan SharedQuery(TimeSpan now) => now + (QueryIntervalMax * (0.9 + (random.NextDouble() / 2)));

    private MdnsEffect.Send Tell(Link link, TimeSpan timeToLive)
    {
        DnsMessage message = KcoreService.Describe(_own!, link.Addresses, timeToLive);
        return new MdnsEffect.Send(link.Interface.Index, message, null);
    }

    private static bool IsAboutUs(DnsQuestion question, Announcement own) => question.Type switch
    {
        DnsType.Ptr => question.Name == KcoreService.ServiceName,
        DnsType.Srv or DnsType.Txt => question.Name == KcoreService.InstanceName(own.NodeUid),
        DnsType.A => question.Name == KcoreService.HostName(own.NodeUid),
        DnsType.Any => question.Name == KcoreService.ServiceName
            || question.Name == KcoreService.InstanceName(own.NodeUid)
            || question.Name == KcoreService.HostName(own.NodeUid),
        _ => false,
    };

    private TimeSpan Jitter(int fromMilliseconds, int toMilliseconds) =>
        TimeSpan.FromMilliseconds(random.Next(fromMilliseconds, toMilliseconds + 1));

    /// <summary>The state of one interface.</summary>
    private sealed class Link(MdnsInterface present)
    {
        // Maximum number of nodes that are remembered. Further nodes are still found, but not listed as known answers and not reported again.
        private const int PeersMax = 256;

        private readonly Dictionary<UInt128, (DiscoveredPeer Peer, TimeSpan SeenAt)> _peers = [];
        private int _announcementsLeft;

        public MdnsInterface Interface { get; } = present;

        public IEnumerable<IPAddress> Addresses => Interface.Subnets.Select(subnet => subnet.Address);

        public IReadOnlyCollection<(DiscoveredPeer Peer, TimeSpan SeenAt)> Peers => _peers.Values;

        public TimeSpan QueryInterval { get; set; } = QueryIntervalFirst;

        public TimeSpan NextQuery { get; set; }

        public TimeSpan NextResponse { get; set; } = TimeSpan.MaxValue;

        /// <summary>How many answers of other members make the response unnecessary. Null if it must be sent in any case.</summary>
        public int? MissingAnswers { get; set; }

        public TimeSpan NextAnnouncement { get; private set; } = TimeSpan.MaxValue;

        public TimeSpan NextLegacyAnswer { get; set; }

        public TimeSpan? LastTold { get; private set; }

        public TimeSpan NextDeadline =>
            new[] { NextQuery, NextResponse, NextAnnouncement }.Min();

        public void StartAnnouncing(TimeSpan now)
        {
            _announcementsLeft = Announcements;
            NextAnnouncement = now;
        }

        /// <summary>Records that a message was sent. It serves as both the announcement and the answer that were due.</summary>
        public void Told(TimeSpan now, TimeSpan spacing)
        {
            LastTold = now;
            NextResponse = TimeSpan.MaxValue;
            if (NextAnnouncement <= now)
            {
                _announcementsLeft--;
                NextAnnouncement = _announcementsLeft > 0 ? now + spacing : TimeSpan.MaxValue;
            }
        }

        public void Remember(DiscoveredPeer peer, TimeSpan now)
        {
            if (peer.IsGoodbye)
            {
                _peers.Remove(peer.Node.NodeUid);
            }
            else if (_peers.Count < PeersMax || _peers.ContainsKey(peer.Node.NodeUid))
            {
                _peers[peer.Node.NodeUid] = (peer, now);
            }
        }

        public void ForgetExpired(TimeSpan now)
        {
            foreach ((UInt128 uid, (DiscoveredPeer _, TimeSpan seenAt)) in _peers.ToArray())
            {
                if (seenAt + KcoreService.TimeToLive <= now)
                {
                    _peers.Remove(uid);
                }
            }
        }
    }
}
