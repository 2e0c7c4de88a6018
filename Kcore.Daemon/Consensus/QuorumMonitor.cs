using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Consensus.Recovery;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus;

/// <summary>A voter as this node sees it.</summary>
internal sealed record VoterView(NodeId Node, string Name, string Status)
{
    public bool IsSeen => Status == "alive";
}

/// <summary>Whether addresses can be allocated, as far as this node knows.</summary>
/// <param name="Since">When the quorum was lost. Null if there is a quorum, or if no request has failed yet.</param>
internal sealed record QuorumView(bool HasQuorum, NodeId? Leader, ImmutableArray<VoterView> Voters, DateTimeOffset? Since)
{
    /// <summary>True if this node sees a majority of the voters. A leader may then exist even if this node does not know it.</summary>
    public bool IsMajoritySeen => Voters.Count(v => v.IsSeen) > Voters.Length / 2;
}

/// <summary>
/// Determines whether there is a quorum, from the log, the cluster members and the results of this node's own requests. Also creates the error for a missing
/// quorum.
/// </summary>
internal sealed class QuorumMonitor(ClusterConsensus consensus, CatalogHub catalog, LeaderRoute route, TimeProvider time) : IQuorum
{
    /// <summary>The voters elect a new leader within this time. After it the quorum is probably missing.</summary>
    public static readonly TimeSpan ElectionMax = TimeSpan.FromSeconds(3);

    private readonly Lock _memory = new();
    private DateTimeOffset? _failingSince;
    private volatile KnownVoters? _voters;

    public QuorumView Current
    {
        get
        {
            ImmutableArray<VoterView> voters = Voters();
            if (consensus.Status is { Fault: ConsensusFault.None, IsMember: true } status)
            {
                NodeId? leader = route.Leader;
                return new QuorumView(leader is not null, leader, voters, leader is null ? status.LeaderlessSince : null);
            }

            lock (_memory)
            {
                var view = new QuorumView(false, route.Leader, voters, _failingSince);
                return view with { HasQuorum = view.IsMajoritySeen };
            }
        }
    }

    /// <summary>True if there is a quorum, or if it was lost so recently that the voters may still be electing a leader.</summary>
    public bool MayAnswerSoon => Current is var view && (view.HasQuorum || time.GetUtcNow() - view.Since < ElectionMax);

    /// <summary>The way out if most voters do not return. Null while a majority is alive.</summary>
    public RecoveryAdvice? Recovery => RecoveryAdvice.Of(
        catalog.Current.Current, route.Voters, consensus.Status is { IsMember: true } status ? [.. status.Learners.Select(l => new NodeId(l.NodeUid))] : []);

    /// <summary>Records that the log answered a request.</summary>
    public void Answered()
    {
        lock (_memory)
        {
            _failingSince = null;
        }
    }

    /// <summary>Records that the log did not answer a request.</summary>
    public void Failed()
    {
        lock (_memory)
        {
            _failingSince ??= time.GetUtcNow();
        }
    }

    /// <summary>The error for a request that needs a quorum.</summary>
    /// <param name="what">The operation that is not possible.</param>
    /// <param name="last">The error of the last attempt; may be empty.</param>
    /// <param name="give">A command that cancels the request. Null if the request has ended with this error, and does not complete later.</param>
    public RefusedException NoQuorum(string what, string last, string? give = null)
    {
        QuorumView view = Current;
        string[] missing = [.. view.Voters.Where(v => !v.IsSeen).Select(v => v.Name)];
        ImmutableArray<string> help =
        [
            missing.Length > 0 ? $"{(give is null ? "try again" : "it completes by itself")} when {string.Join(" or ", missing)} is back" : "all voters are seen: check TCP port 7947 between them, and their disks",
            .. Recovery is { } recovery ? [recovery.Text] : Array.Empty<string>(),
            .. give is null ? Array.Empty<string>() : [$"to give up: {give}"],
        ];
        return new(ErrorCode.Unavailable, $"no quorum: {what}", [.. Evidence(view, last), .. help], Remedy.ShowVoters)
        {
            LacksQuorum = true,
        };
    }

    private static IEnumerable<string> Evidence(QuorumView view, string last)
    {
        foreach (VoterView voter in view.Voters)
        {
            yield return $"voter {voter.Name}: {(voter.IsSeen ? "seen" : "missing")} ({voter.Status})";
        }

        if (view.Since is { } since)
        {
            yield return $"since: {since.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture)}";
        }

        if (last.Length > 0)
        {
            yield return $"last attempt: {last}";
        }
    }

    /// <summary>Cached, because the status of each protected VM asks for the quorum.</summary>
    private ImmutableArray<VoterView> Voters()
    {
        (CatalogSnapshot now, LogStatus? status, KnownVoters? known) = (catalog.Current.Current, consensus.Status, _voters);
        if (known is null || !ReferenceEquals(known.Catalog, now) || !ReferenceEquals(known.Status, status))
        {
            IEnumerable<VoterView> voters = route.Voters.Select(v => new VoterView(v, now.NameOf(v), now.StatusOf(v)));
            _voters = known = new KnownVoters(now, status, [.. voters.OrderBy(v => v.Name, StringComparer.Ordinal)]);
        }

        return known.Voters;
    }

    private sealed record KnownVoters(CatalogSnapshot Catalog, LogStatus? Status, ImmutableArray<VoterView> Voters);
}
