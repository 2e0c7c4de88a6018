using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>Finds a cluster to join, and founds one if there is none.</summary>
internal sealed partial class ClusterLoop
{
    /// <summary>How long a node with an existing key looks for other nodes before it founds a cluster.</summary>
    private static readonly TimeSpan ListenBeforeFounding = TimeSpan.FromSeconds(1);

    /// <summary>How much longer it waits for a node with a smaller id that is about to found one.</summary>
    private static readonly TimeSpan YieldToSmaller = TimeSpan.FromSeconds(3);

    /// <summary>Many hosts that start at once need longer.</summary>
    private static readonly TimeSpan YieldPerCandidate = TimeSpan.FromMilliseconds(300);

    /// <summary>How long a node with an address tries to resolve its seeds, or to reach an announced cluster, before it founds one without them.</summary>
    private static readonly TimeSpan SeedTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A node that wakes later than this listens longer, by a multiple of the excess.</summary>
    private static readonly TimeSpan Punctual = TimeSpan.FromMilliseconds(50);

    /// <summary>A responder repeats a record on one NIC at most once per second (RFC 6762, section 6).</summary>
    private static readonly TimeSpan OtherNics = TimeSpan.FromSeconds(1.5);
    private const int ListenPerLateness = 20;

    private static readonly TimeSpan SeekingPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The latest attempt to join through the known addresses. If these need no name server, the first one has begun when
    /// <see cref="RunAsync"/> returns its task.
    /// </summary>
    public Task Joining { get; private set; } = Task.CompletedTask;

    private async Task<ClusterRef> FindAsync(SightingFeed sightings, CancellationToken token)
    {
        bool isKeyNew = parts.KeyWasMade && _ended.IsEmpty;
        TimeSpan listen = _ended.IsEmpty ? ListenBeforeFounding : MeetingRule.ListenAfterDissolving;
        bool mayFound = parts.Options.Found == "auto" && !parts.Identity.WasEverMember;
        TimeSpan began = Now();
        TimeSpan foundAt = isKeyNew ? began : began + listen;
        State.Replace(new ClusterState(mayFound ? ClusterPhase.Founding : ClusterPhase.Joining, null, [], null));
        _partner = null;
        Announce(null);
        parts.Discovery?.SetMembers(1);
        ImmutableArray<(string, int)> seeds = Seeds.Parse(parts.Options.Join, parts.Options.GossipPort);
        foreach (string contact in parts.Identity.RememberedContacts())
        {
            if (IPEndPoint.TryParse(contact, out IPEndPoint? endpoint))
            {
                _rendezvous.Add(endpoint);
            }
        }

        TimeSpan resolveAt = TimeSpan.Zero;
        CandidatePlaces? places = null;
        bool areSeedsKnown = true;
        TimeSpan lateness = TimeSpan.Zero;
        TimeSpan addressSince = began;
        int ring = parts.Ring.Version;
        while (true)
        {
            if (ring != parts.Ring.Version)
            {
                ring = parts.Ring.Version;
                Announce(null);
                LookAround();
            }

            if (resolveAt <= Now())
            {
                areSeedsKnown = await _rendezvous.ResolveAsync(seeds, token);
                resolveAt = Now() + (areSeedsKnown ? SeedPace : MemberPace);
            }

            StartAgainIfAsked();
            TakeCallers();
            if (!ReferenceEquals(places, _rendezvous.Places))
            {
                // Choose the address again. If the node joined with an address that the others cannot reach, they would declare it dead immediately.
                places = _rendezvous.Places;
                await ChooseAddressAsync(sightings, token);
            }

            Task<(ClusterRef?, bool)> joining = JoinAnyAsync(token);
            Joining = joining;
            (ClusterRef? admitted, bool hasMetCluster) = await joining;
            if (admitted is { } joined)
            {
                return joined;
            }

            if (hasMetCluster)
            {
                // The existing cluster did not admit this node. Do not found another one with the same key yet: the two would compete, and the
                // existing one might even dissolve for it.
                foundAt = Now() + listen;
            }

            // Without an address or a name server, the node cannot find an existing cluster, so postpone founding. If this node created the key
            // itself, there is no other cluster to find.
            bool hasAddress = parts.Underlay.Current.HasAddress;
            addressSince = hasAddress ? addressSince : Now();
            bool isUnsure = !areSeedsKnown || MayMissCluster();
            if (!isKeyNew && (!hasAddress || (isUnsure && Now() < addressSince + SeedTimeout)))
            {
                foundAt = Now() + listen;
            }

            TimeSpan listened = isKeyNew ? foundAt : foundAt + (lateness * ListenPerLateness);
            if (mayFound && Now() >= listened && (isKeyNew || !SmallerIsAboutToFound(listened)))
            {
                return await FoundAsync(token);
            }

            // If this host is too busy to wake in time, answers are late as well.
            TimeSpan slept = Now();
            await sightings.WaitAsync(Pace, parts.Time, endsEarly: true, token);
            TimeSpan late = Now() - slept - Pace - Punctual;
            lateness = late < lateness ? lateness : late < Pace ? late : Pace;
        }
    }

    /// <summary>Greets the candidates that are due, and joins the first cluster that admits this node.</summary>
    private async Task<(ClusterRef? Joined, bool HasMetCluster)> JoinAnyAsync(CancellationToken token)
    {
        using var calls = new PeerCalls(parts.Connector);
        bool hasMetCluster = false;
        foreach (Encounter met in await AskAsync(calls, _rendezvous.DueForSeeker(Now()), SeekingPause, token))
        {
            if (met.Hello.Cluster is { } other && !_ended.Contains(other.Id) && MayJoin(met.Hello))
            {
                hasMetCluster = true;
                if (await TryJoinAsync(calls, met, other, token) is { } joined)
                {
                    return (joined, true);
                }
            }
        }

        return (null, hasMetCluster);
    }

    /// <summary>Before the node joins with a new address, it waits for the answers on its other NICs, which can come later.</summary>
    private async Task ChooseAddressAsync(SightingFeed sightings, CancellationToken token)
    {
        IPAddress before = parts.Underlay.Current.Advertised.Address;
        parts.ChooseAddress(Peers());
        if (!before.Equals(parts.Underlay.Current.Advertised.Address))
        {
            await sightings.WaitAsync(OtherNics, parts.Time, endsEarly: false, token);
            parts.ChooseAddress(Peers());
        }
    }

    private bool MayJoin(HelloMessage other) => parts.Identity.TokenCluster is not { } named || other.Continues(named);

    /// <summary>Sends a hello to the other nodes. Does nothing while this node has no address at which they could answer.</summary>
    private async Task<List<Encounter>> AskAsync(PeerCalls calls, List<Candidate> due, TimeSpan longestPause, CancellationToken token)
    {
        if (due.Count == 0 || !parts.Underlay.Current.HasAddress)
        {
            return [];
        }

        TimeSpan begun = Now();
        List<Encounter> encounters = await _rendezvous.AskAsync(calls, OwnHello(), due, longestPause, begun, token);
        _rendezvous.Rest(begun, Now());
        encounters.ForEach(NoteForMesh);
        return encounters;
    }

    /// <summary>
    /// Returns whether a node with a smaller id is about to found a cluster. If several nodes look for one, the smallest founds it and the others
    /// join.
    /// </summary>
    private bool SmallerIsAboutToFound(TimeSpan foundAt)
    {
        TimeSpan timeout = YieldToSmaller + LargeCluster.Pause(_rendezvous.Candidates.Count, YieldPerCandidate, SeedTimeout);
        return Now() < foundAt + timeout && _rendezvous.Candidates.Any(c =>
            c.Seeker is { } seeker && seeker.CompareTo(parts.Identity.Id) < 0 && c.SeekerHeard > Now() - timeout);
    }

    /// <summary>
    /// Returns whether a cluster may exist that has not answered yet. A second one would have to dissolve again, and other new nodes might join it first.
    /// </summary>
    private bool MayMissCluster() => parts.Discovery is { HasAsked: false }
        || _rendezvous.Candidates.Any(c => c.Hint?.ClusterId is { } id && !_ended.Contains(id) && c.SeekerHeard > Now() - SeedTimeout);

    private async Task<ClusterRef> FoundAsync(CancellationToken token)
    {
        _partner = null;
        var cluster = new ClusterRef(MeetingRule.NewClusterId(parts.Time.GetUtcNow()), 1);
        await parts.Consensus.FoundAsync(cluster, parts.NodeName, token);
        await parts.Consensus.CloseAsync(discard: false);
        parts.Identity.JoinCluster(cluster);
        Log.Founded(_logger, cluster.Id);
        if (!_ended.IsEmpty)
        {
            Event(EventTypes.ClusterFounded, $"this node founded cluster {cluster.Id:x32}, because no other one admitted it");
        }

        return cluster;
    }
}
