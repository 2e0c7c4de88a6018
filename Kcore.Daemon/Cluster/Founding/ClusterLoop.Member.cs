using System.Collections.Immutable;
using System.Net;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Founding;

internal sealed partial class ClusterLoop
{
    /// <summary>How many stored addresses of a large cluster are greeted at once. Any member that answers names all others.</summary>
    private const int FirstContacts = 4;

    /// <summary>For this long after gossip has started, the stored addresses tell the size of the cluster better than the members do.</summary>
    private static readonly TimeSpan Gathering = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan Fetching = TimeSpan.FromSeconds(10);

    private readonly Random _random = new(RandomNumberGenerator.GetInt32(int.MaxValue));
    private readonly Derived<MembershipView, HashSet<IPEndPoint>> _met =
        new(view => [.. view.Members.Where(m => m.IsActive && m.Id != view.Self).Select(m => m.Endpoint)]);

    /// <summary>The conflicts, by the address of the node that has reported each one.</summary>
    private readonly Dictionary<IPEndPoint, string> _conflicts = [];

    private readonly Lock _readvertising = new();

    private (int Count, TimeSpan At, bool IsBack) _recalled;

    /// <summary>The address of this node that gossip was last given.</summary>
    private IPEndPoint? _gossiped;

    /// <summary>Takes part in the cluster until it dissolves or this node leaves it.</summary>
    /// <param name="cluster">The cluster.</param>
    /// <param name="isBack">False if the node has just looked for a cluster, so that it cannot have been removed while it was away.</param>
    /// <param name="sightings">The nodes seen on the LAN.</param>
    /// <param name="token">Ends the method.</param>
    private async Task BeMemberAsync(ClusterRef cluster, bool isBack, SightingFeed sightings, CancellationToken token)
    {
        parts.Identity.RememberName(parts.NodeName);
        using CancellationTokenSource membership = CancellationTokenSource.CreateLinkedTokenSource(token);

        // If the address changes while the log is being opened, WatchAsync notices the difference and announces the new address.
        _gossiped = OwnEndpoint;
        using GossipLoop gossip = MakeGossip(cluster, _gossiped);
        _gossip = gossip;
        Task running = gossip.RunAsync(membership.Token);
        bool dissolved = false;
        try
        {
            Recall(gossip, isBack);
            await parts.Consensus.OpenAsync(cluster, token);
            _conflicts.Clear();
            State.Replace(
                new ClusterState(ClusterPhase.Member, cluster, [], null) { MayBeOutdated = isBack, Later = State.Current.Later });
            dissolved = await WatchAsync(cluster, gossip, running, sightings, token);
        }
        finally
        {
            _gossip = null;
            await parts.Consensus.CloseAsync(discard: dissolved || parts.Twins.Yields || parts.Identity.Departure != Departure.None);
            await membership.CancelAsync();
            await running;
        }
    }

    /// <summary>Passes the stored addresses of the members to gossip.</summary>
    private void Recall(GossipLoop gossip, bool isBack)
    {
        List<string> stored = parts.Identity.RememberedContacts();
        IPEndPoint[] contacts = [.. stored.Select(text => IPEndPoint.TryParse(text, out IPEndPoint? at) ? at : null).OfType<IPEndPoint>()];
        _random.Shuffle(contacts);
        _recalled = (contacts.Length, Now(), isBack);
        parts.Discovery?.SetMembers(contacts.Length);
        foreach ((int place, IPEndPoint contact) in contacts.Index())
        {
            if (isBack)
            {
                // Contact the node on a stream too. That is how a node learns that it was removed while it was away.
                _rendezvous.Add(contact);
            }

            gossip.TryPost(new GossipInput.Contact(contact, IsSpare: LargeCluster.Is(contacts.Length) && place >= FirstContacts));
        }
    }

    /// <summary>Tells gossip if the advertised address has changed. Thread-safe.</summary>
    private void Readvertise()
    {
        using Lock.Scope one = _readvertising.EnterScope();
        IPEndPoint endpoint = OwnEndpoint;
        if (_gossip is { } gossip && !endpoint.Equals(_gossiped))
        {
            _gossiped = endpoint;
            gossip.TryPost(new GossipInput.Readvertise(endpoint));
        }
    }

    /// <summary>The addresses of the other active members.</summary>
    private HashSet<IPEndPoint> Met() => _met.Of(View.Current.Members);

    private bool IsUnheard(GossipLoop gossip) => parts.Time.GetElapsedTime(gossip.LastDatagram) >= UnheardAfter;

    /// <summary>The number of members that share the search for other nodes with this one.</summary>
    private int Searchers(GossipLoop gossip) => IsUnheard(gossip) ? 1 : Math.Max(Met().Count + 1, Now() - _recalled.At < Gathering ? _recalled.Count : 0);

    /// <summary>
    /// Waits outside of all clusters until a reset. Other nodes need no message, because the log has recorded that this node is gone.
    /// </summary>
    private async Task StayOutAsync(Departure departure, SightingFeed sightings, CancellationToken token)
    {
        Log.Out(_logger, parts.Identity.Cluster?.Id, departure);
        State.Replace(new ClusterState(
            departure == Departure.Left ? ClusterPhase.Left : ClusterPhase.Removed,
            null,
            [],
            $"this node {(departure == Departure.Left ? "has left" : "was removed from")} its cluster "
                + "(kctl cluster join TOKEN joins it again, and kctl node reset begins a new one)"));
        View.Replace(NoMembers);
        Announce(null);
        while (true)
        {
            StartAgainIfAsked();
            TakeCallers();
            await sightings.WaitAsync(MemberPace, parts.Time, endsEarly: true, token);
        }
    }

    /// <summary>
    /// Announces by gossip that this node leaves, and waits until the others have probably received it. They may not have read it from the log yet.
    /// </summary>
    private async Task SayGoodbyeAsync(GossipLoop gossip, CancellationToken token)
    {
        gossip.TryPost(new GossipInput.Leave());
        await Task.Delay(Linger, parts.Time, token);
    }

    private GossipLoop MakeGossip(ClusterRef cluster, IPEndPoint endpoint)
    {
        long started = parts.Time.GetTimestamp();
        (List<OriginHead> heads, List<CatalogEntry> entries) = parts.Catalog.Load();
        var self = new LocalMember(
            parts.Identity.Id,
            parts.Identity.BootEpoch,
            parts.Identity.BootNonce,
            endpoint,
            (ushort)parts.Options.RaftPort,
            parts.NodeName);
        var scope = cluster;
        var gossip = new GossipLoop(new GossipLoopParts
        {
            Core = new GossipCore(
                (parts.Membership.Profile == "lan-safe" ? GossipOptions.LanSafe : GossipOptions.Lan) with { IsReport = parts.IsReport },
                self, new CatalogState(heads, entries), new Random(RandomNumberGenerator.GetInt32(int.MaxValue)), TimeSpan.Zero),
            Socket = new SealedSocket(
                parts.Options.GossipPort, parts.Identity.Id, parts.Identity.BootEpoch, parts.Ring, scope, parts.PeerKeys, parts.Time,
                started, _logger)
            {
                Side = parts.Side,
            },
            Connector = parts.Connector,
            Scope = scope,
            Store = parts.Catalog,
            Identity = parts.Identity,
            View = View,
            Observer = parts.Observer,
            UrgencyOf = parts.UrgencyOf,
            Random = new Random(_random.Next()),
            Time = parts.Time,
            Started = started,
            Logger = _logger,
        });
        foreach (NodeId node in parts.Forgotten(entries).Where(node => node != parts.Identity.Id))
        {
            gossip.TryPost(new GossipInput.Forget(node, uint.MaxValue));
        }

        return gossip;
    }

    /// <summary>Watches the cluster. Returns true if it has dissolved, and false if it continues without this node.</summary>
    /// <param name="cluster">The cluster.</param>
    /// <param name="gossip">Its gossip loop.</param>
    /// <param name="running">The task of that loop.</param>
    /// <param name="sightings">The nodes seen on the LAN.</param>
    /// <param name="token">Ends the method.</param>
    private async Task<bool> WatchAsync(
        ClusterRef cluster, GossipLoop gossip, Task running, SightingFeed sightings, CancellationToken token)
    {
        ImmutableArray<(string, int)> seeds = Seeds.Parse(parts.Options.Join, parts.Options.GossipPort);
        (ClusterRef, bool, int)? announced = null;
        TimeSpan resolveAt = TimeSpan.Zero;
        while (true)
        {
            if (running.IsCompleted)
            {
                await running;
                token.ThrowIfCancellationRequested();
                throw new InvalidOperationException("the gossip loop ended by itself");
            }

            if (parts.Identity.Departure == Departure.None && parts.Consensus.IsRemoved(parts.Identity.Id))
            {
                parts.Identity.Depart();
            }

            if (parts.Identity.Departure != Departure.None)
            {
                await SayGoodbyeAsync(gossip, token);
                return false;
            }

            // Ignore a dissolution in favour of this same cluster. Right after a change of clusters, the view may still contain the end of the old
            // one.
            if (parts.Consensus.DissolvedInto is { } target && target != cluster.Id)
            {
                RememberEnd(cluster, target);
                return true;
            }

            if (announced != (cluster, parts.Consensus.HasNeverAllocated, parts.Ring.Version))
            {
                announced = (cluster, parts.Consensus.HasNeverAllocated, parts.Ring.Version);
                Announce(cluster);
                LookAround();
            }

            if (Met().Count > 0)
            {
                _partner = null;
            }

            Readvertise();
            if (resolveAt <= Now())
            {
                await _rendezvous.ResolveAsync(seeds, token);
                resolveAt = Now() + SeedPace;
            }

            _undecidedSince = parts.Consensus.Decides ? null : _undecidedSince ?? Now();
            StartAgainIfAsked();
            TakeCallers();
            await IntroduceTwinsAsync(token);
            if (await MeetOthersAsync(cluster, gossip, token))
            {
                return true;
            }

            if (parts.Identity.Cluster != cluster)
            {
                // This node changed to a later epoch of the same cluster. Its own facts stay valid, so this is not a dissolution.
                return false;
            }

            int searchers = Searchers(gossip);
            parts.Discovery?.SetMembers(searchers);
            await sightings.WaitAsync(MemberPace, parts.Time, endsEarly: !LargeCluster.Is(searchers), token);
        }
    }

    /// <summary>Makes two running copies of one node contact each other, so that they can decide which of them keeps the identity.</summary>
    private async Task IntroduceTwinsAsync(CancellationToken token)
    {
        while (parts.Twins.Suspects.TryRead(out (NodeId Node, IPEndPoint Other) suspect))
        {
            if (suspect.Node == parts.Identity.Id)
            {
                _rendezvous.AddCaller(suspect.Other);
            }
            else if (View.Current.Members.Find(suspect.Node) is { } known && !known.Endpoint.Equals(suspect.Other))
            {
                await Task.WhenAll(
                    _rendezvous.TellAsync(known.Endpoint, OwnHello() with { Twin = suspect.Other }, token),
                    _rendezvous.TellAsync(suspect.Other, OwnHello() with { Twin = known.Endpoint }, token));
            }
        }
    }

    private void RememberEnd(ClusterRef cluster, UInt128 target)
    {
        _ended = [cluster.Id, .. _ended.Take(HelloMessage.EndedMax - 1)];
        Log.Dissolved(_logger, cluster.Id, target);
        Event(EventTypes.ClusterDissolved, $"cluster {cluster.Id:x32} has dissolved, and its nodes join cluster {target:x32}");
    }

    /// <summary>
    /// Members are normally contacted by gossip, and seem alive as long as they answer at all. But they answer another copy of this node
    /// instead of this one, and give a removed node neither their catalog nor all acknowledgements. Only a greeting reveals the cause.
    /// A node that has just been admitted has another reason to disagree: it still fetches the catalog.
    /// </summary>
    private IPEndPoint[] MembersToGreet(bool isUnheard) =>
        isUnheard ? [.. Met()]
        : !_recalled.IsBack && Now() - _recalled.At < Fetching ? []
        : View.Current is { HasAgreed: false } or { HealthScore: > 0 } ? [.. Met().Skip(_random.Next(Met().Count)).Take(1)]
        : [];

    /// <summary>Contacts other nodes. Returns true if one of them reports that this cluster has dissolved.</summary>
    private async Task<bool> MeetOthersAsync(ClusterRef cluster, GossipLoop gossip, CancellationToken token)
    {
        // Give gossip a moment to find the members, which saves a handshake with each of them.
        if (_recalled.Count > 0 && Now() - _recalled.At < MemberPace)
        {
            return false;
        }

        bool isUnheard = IsUnheard(gossip);
        IPEndPoint[] asked = MembersToGreet(isUnheard);
        Array.ForEach(asked, _rendezvous.Add);
        HashSet<IPEndPoint> met = asked is [] ? Met() : [.. Met().Except(asked)];

        // A cluster that may still dissolve for another one looks for others more often.
        TimeSpan pause = parts.Consensus.HasNeverAllocated ? VirginPause : MemberPause;
        using var calls = new PeerCalls(parts.Connector);
        List<Encounter> encounters = await AskAsync(calls, _rendezvous.DueForMember(Searchers(gossip), met, Now()), pause, token);
        if (isUnheard)
        {
            OutlastTwin(encounters);
        }

        // The nodes with this cluster's log may have moved to another cluster before all members learned of the dissolution. Without a quorum it
        // cannot be committed again, so rely on a node that saw it. Only a cluster that never allocated anything can have dissolved.
        if (parts.Consensus.HasNeverAllocated && encounters.Find(e => e.Hello is { Cluster: not null, Ended.IsDefault: false } hello && hello.Ended.Contains(cluster.Id)) is { } witness)
        {
            RememberEnd(cluster, witness.Hello.Cluster!.Value.Id);
            return true;
        }

        if (encounters.Exists(e => e.Hello is { Removed: true, Cluster: { } theirs } && theirs.Id == cluster.Id))
        {
            parts.Identity.Depart();
            return false;
        }

        foreach (Encounter encounter in encounters)
        {
            _conflicts.Remove(encounter.Endpoint);
            if (encounter.Hello.Cluster is not { } other)
            {
                continue;
            }

            if (other == cluster)
            {
                gossip.TryPost(new GossipInput.Contact(encounter.Endpoint));
                continue;
            }

            if (other.Id == cluster.Id)
            {
                if (await TryFollowAsync(calls, cluster, other, encounter, token))
                {
                    Log.Followed(_logger, cluster.Epoch, other.Epoch);
                    return false;
                }

                continue;
            }

            bool knowsUse = parts.Consensus.KnowsUse;
            switch (MeetingRule.Decide(OwnHello().Standing, encounter.Hello.Standing, MayJoin(encounter.Hello)))
            {
                case MeetingOutcome.Yield when knowsUse:
                    await parts.Consensus.DissolveAsync(other.Id, token);
                    if (parts.Consensus.DissolvedInto is not null)
                    {
                        _rendezvous.AddUrgent(encounter.Endpoint);
                        Wake();
                    }

                    break;
                case MeetingOutcome.Stay:
                    parts.Identity.TokenCluster = null;
                    break;
                case MeetingOutcome.Conflict:
                    _conflicts[encounter.Endpoint] = $"cluster {other.Id:x32} (node {encounter.Hello.Name} at {encounter.Endpoint}) "
                        + "has the same key and is in use too";
                    break;
                default:
                    break;
            }
        }

        PublishMeetings(cluster);
        return false;
    }

    /// <summary>Meets another epoch of this cluster. Returns true if this node has changed to it.</summary>
    private async Task<bool> TryFollowAsync(
        PeerCalls calls, ClusterRef cluster, ClusterRef other, Encounter encounter, CancellationToken token)
    {
        HelloMessage hello = encounter.Hello;
        if (!hello.GivenUp.IsDefaultOrEmpty)
        {
            // These VMs must end even if the later epoch cannot admit this node now.
            State.Replace(State.Current with { Later = new LaterEpoch(other.Epoch, hello.GivenUp) });
        }

        bool isReplaced = parts.Consensus.VotesAlone || !hello.GivenUp.IsDefaultOrEmpty;
        MeetingOutcome outcome = MeetingRule.DecideEpochs(cluster.Epoch, parts.Consensus.Decides, other.Epoch, hello.Decides, isReplaced);
        if (outcome == MeetingOutcome.Conflict)
        {
            _conflicts[encounter.Endpoint] = $"this cluster was recovered in epoch {Math.Max(cluster.Epoch, other.Epoch)} while most "
                + $"voters of epoch {Math.Min(cluster.Epoch, other.Epoch)} still decide (node {hello.Name} at {encounter.Endpoint})";
        }

        return outcome == MeetingOutcome.Follow && (isReplaced || Now() - _undecidedSince >= UndecidedBeforeFollowing)
            && await TryJoinAsync(calls, encounter, other, token) is not null;
    }

    /// <summary>Publishes the result of a round of greetings. A conflict ends when its node has become a member.</summary>
    private void PublishMeetings(ClusterRef cluster)
    {
        Array.ForEach([.. _conflicts.Keys.Where(Met().Contains)], member => _conflicts.Remove(member));
        ClusterState before = State.Current;
        ImmutableArray<string> conflicts = [.. _conflicts.Values.Order(StringComparer.Ordinal)];
        foreach (string conflict in conflicts.Except(before.Conflicts, StringComparer.Ordinal))
        {
            Log.Conflict(_logger, cluster.Id, conflict);
        }

        // A node without an address has greeted nobody.
        bool mayBeOutdated = before.MayBeOutdated && !parts.Underlay.Current.HasAddress;
        if (mayBeOutdated != before.MayBeOutdated || !conflicts.SequenceEqual(before.Conflicts, StringComparer.Ordinal))
        {
            State.Replace(before with { Conflicts = conflicts, MayBeOutdated = mayBeOutdated });
        }
    }
}
