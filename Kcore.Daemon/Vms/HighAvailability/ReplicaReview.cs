using System.Collections.Immutable;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Counts the small faults of the node with a VM's replica, and says when they are worth a new replica elsewhere. It counts instead of
/// waiting for an unbroken fault, so that a loose cable or a stalling drive is left too. Pure: the caller passes the time.
/// </summary>
internal sealed record ReplicaReview
{
    /// <summary>Checks are 5 s apart, but the stop of another VM causes an early one.</summary>
    private static readonly TimeSpan SampleGap = TimeSpan.FromSeconds(4);

    /// <summary>Each attempt with a node that is still unfit degrades the VM, and may send all its data.</summary>
    private static readonly TimeSpan AvoidedFor = TimeSpan.FromDays(1);

    private NodeId? Peer { get; init; }

    private TimeSpan? SampledAt { get; init; }

    private Tally NetworkFaults { get; init; } = new(Limit: 7, TimeSpan.FromMinutes(2));

    /// <summary>Other programs often take the free memory of a host for a moment, so this takes longer.</summary>
    private Tally Obstacles { get; init; } = new(Limit: 48, TimeSpan.FromMinutes(6));

    private Tally Losses { get; init; } = new(Limit: 3, TimeSpan.FromMinutes(10));

    /// <summary>The last check found this fault, and enough checks before it found one of its kind.</summary>
    private string? LastingFault { get; init; }

    /// <summary>
    /// When the replica has left each node after failed dry runs, losses or a refusal. The catalog does not show these faults, so the
    /// replica would otherwise go back and forth between two such nodes.
    /// </summary>
    private ImmutableDictionary<NodeId, TimeSpan> LeftAt { get; init; } = ImmutableDictionary<NodeId, TimeSpan>.Empty;

    /// <summary>Whether a node has had a fault so recently that it is no improvement.</summary>
    public bool Avoids(NodeId node, TimeSpan now) => LeftAt.TryGetValue(node, out TimeSpan at) && now - at < AvoidedFor;

    public ReplicaReview AfterRefusals(IEnumerable<NodeId> nodes, TimeSpan now) =>
        this with { LeftAt = LeftAt.SetItems(nodes.Select(node => KeyValuePair.Create(node, now))) };

    /// <param name="networkFault">As from <see cref="HighAvailability.NetworkFaults.Of"/>.</param>
    /// <param name="obstacle">Why the last dry run has failed.</param>
    public ReplicaReview AfterCheck(NodeId peer, string? networkFault, string? obstacle, TimeSpan now)
    {
        ReplicaReview review = For(peer, now);
        if (now - review.SampledAt < SampleGap)
        {
            return review;
        }

        Tally networks = networkFault is null ? review.NetworkFaults : review.NetworkFaults.Add(now);
        Tally obstacles = obstacle is null ? review.Obstacles : review.Obstacles.Add(now);
        string? lasting = (networks.IsReached(now) ? networkFault : null) ?? (obstacles.IsReached(now) ? obstacle : null);
        return review with { SampledAt = now, NetworkFaults = networks, Obstacles = obstacles, LastingFault = lasting };
    }

    /// <summary>The guest has gone on without the replica, because its node did not answer or has lost it.</summary>
    public ReplicaReview AfterLoss(NodeId peer, TimeSpan now)
    {
        ReplicaReview review = For(peer, now);
        return review with { Losses = review.Losses.Add(now) };
    }

    /// <summary>Returns why the VM could not work on the node. This is worth a replica that counts.</summary>
    public string? LastingFaultOf(NodeId peer) => peer == Peer ? LastingFault : null;

    /// <summary>Returns why the next replica should be elsewhere. This is not worth a replica that counts.</summary>
    public string? UnreliabilityOf(NodeId peer, string name, TimeSpan now) => peer == Peer && Losses.IsReached(now)
        ? $"it has lost its replica on node {name} {Losses.Limit} times in {Losses.Window.TotalMinutes:0} minutes"
        : null;

    private ReplicaReview For(NodeId peer, TimeSpan now)
    {
        if (peer == Peer)
        {
            return this;
        }

        bool hasFailed = Peer is not null && (Obstacles.IsReached(now) || Losses.IsReached(now));
        return new ReplicaReview { Peer = peer, LeftAt = (hasFailed ? LeftAt.SetItem(Peer!.Value, now) : LeftAt).Remove(peer) };
    }

    /// <summary>Says whether something has happened <paramref name="Limit"/> times within the last <paramref name="Window"/>.</summary>
    private sealed record Tally(int Limit, TimeSpan Window)
    {
        private ImmutableArray<TimeSpan> Times { get; init; } = [];

        public Tally Add(TimeSpan now) => this with { Times = [.. Times.TakeLast(Limit - 1), now] };

        public bool IsReached(TimeSpan now) => Times.Length == Limit && now - Times[0] <= Window;
    }
}
