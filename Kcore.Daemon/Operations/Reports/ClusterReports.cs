using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>
/// Reports leader, voters and learners, and how many voters the cluster can lose. Any node answers. It asks the leader first; if the leader does not answer in
/// time, it reports what it knows itself. The report names its source.
/// </summary>
internal sealed class ClusterReports(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, ClusterConsensus consensus, LeaderRoute route, QuorumMonitor quorum, NodeFindings findings)
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromMilliseconds(700);

    /// <summary>The report calls a member silent if its last healthy sign is older than this.</summary>
    private static readonly TimeSpan SilentAfter = TimeSpan.FromSeconds(3);

    private const ulong BehindBy = 64;

    public async Task<ClusterReport> ReportAsync(CancellationToken token)
    {
        LogSummary? told = await AskAsync(token);
        long? heldBack = await HeldBackAsync(token);
        CatalogSnapshot now = catalog.Current.Current;
        QuorumView view = quorum.Current;
        LogStatus? own = consensus.Status;
        ImmutableArray<ClusterMember> voters = told is null
            ? [.. view.Voters.Select(v => new ClusterMember(v.Name, v.Node.ToString(), null, v.Status, null, null, null, null, null))]
            : Members(told, votes: true, now);
        ImmutableArray<ClusterMember> learners = told is not null ? Members(told, votes: false, now)
            : own is null ? []
            : [.. own.Learners.Select(l => Member(l, null, 0, now))];
        bool isQuorate = told is not null || view.HasQuorum;
        IEnumerable<NodeId> sound = told is null
            ? view.Voters.Where(v => v.IsSeen).Select(v => v.Node)
            : told.Members.Where(m => m.Votes && Member(m.Member, m, told.Last, now).State == "ok")
                .Select(m => new NodeId(m.Member.NodeUid));
        ImmutableArray<string> observers =
        [
            .. now.Members.Where(m => m.Status != MemberStatus.Left)
                .Where(m => !voters.Concat(learners).Any(v => v.NodeId == m.Id.ToString()))
                .Select(m => m.Name).Order(StringComparer.Ordinal),
        ];
        ImmutableArray<Finding> problems = [.. findings.Current.Where(f => f.Check == "log" || (f.Check == "quorum" && !isQuorate))];
        return new ClusterReport
        {
            Node = self.Name,
            ClusterId = cluster.State.Current.Cluster?.Id.ToString("x32"),
            Epoch = cluster.State.Current.Cluster?.Epoch ?? 0,
            Leader = told is not null ? NameOf(told.Leader, now) : view.Leader is { } leader ? now.NameOf(leader) : null,
            Term = told?.Term ?? own?.Term ?? 0,
            Commit = told?.Commit ?? own?.CommitIndex ?? 0,
            Applied = told?.Applied ?? own?.AppliedIndex ?? 0,
            Last = told?.Last ?? own?.LastIndex ?? 0,
            Source = told is null ? "local" : "leader",
            Quorum = isQuorate,
            Margin = isQuorate ? new VoterPaths(sound, voters.Length, now).Margin : 0,
            Since = isQuorate ? null : view.Since,
            Changing = told?.IsJoint ?? own?.IsJoint ?? false,
            Voters = voters,
            Learners = learners,
            Observers = observers,
            StateComparedAt = consensus.Open?.State.Comparison?.Index,
            HeldBack = heldBack,
            DefaultEncryption = now.View.DefaultEncryption,
            TransitRange = now.View.TransitRange?.ToString(),
            PathMtu = PathMtu.Of(now.View),
            OlderNodes = OlderNodes.Of(now) is { IsEmpty: false } older ? older : null,
            Degraded = [.. Degraded(told, isQuorate, voters, problems)],
            Next = problems.FirstOrDefault(f => f.Next is not null)?.Next?.Command,
        };
    }

    public async Task<ChangeReceipt> TransferLeaderAsync(TransferLeaderRequest request, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        NodeId? target = null;
        if (request.Node?.Trim() is { Length: > 0 } wanted)
        {
            target = now.FindNode(wanted)
                ?? throw Errors.NotFound($"node '{wanted}' does not exist", Remedy.ListNodes);
            if (!route.Voters.Contains(target.Value))
            {
                throw Errors.Precondition(
                    $"node '{now.NameOf(target.Value)}' does not vote, so it cannot lead",
                    Remedy.ShowVoters, $"voters: {string.Join(", ", route.Voters.Select(now.NameOf))}");
            }
        }

        NodeId leader = await HandOverAsync(target, token);
        return new ChangeReceipt("transferred", "Leader", now.NameOf(leader), self.Name);
    }

    private async Task<NodeId> HandOverAsync(NodeId? target, CancellationToken token)
    {
        if (consensus.Open is { } open && consensus.Leads)
        {
            try
            {
                return await ConsensusStreams.HandOverAsync(open, target, token);
            }
            catch (ProposeException e)
            {
                throw NotTransferred(e.Message);
            }
        }

        var body = new byte[target is null ? 0 : NodeId.ByteCount];
        target?.WriteBytes(body);
        (ConsensusReply? reply, string failure) = await route.AskAsync(StreamKind.Transfer, body, token);
        return reply is { Result.Length: NodeId.ByteCount } ? NodeId.FromBytes(reply.Result.Span) : throw NotTransferred(failure);
    }

    private static RefusedException NotTransferred(string why) =>
        Errors.Unavailable($"the leader's seat was not handed over: {why}", Remedy.ShowVoters);

    private Task<LogSummary?> AskAsync(CancellationToken token) => AskAsync<LogSummary>(
        async limit =>
        {
            if (consensus.Open is { } open && consensus.Leads)
            {
                return LogSummary.Of(await open.Loop.ReportAsync(limit));
            }

            if (quorum.Current is { HasQuorum: false, IsMajoritySeen: false })
            {
                return null;
            }

            (ConsensusReply? reply, _) = await route.AskAsync(StreamKind.LogReport, default, limit);
            return reply is not null && LogReportCodec.TryDecode(reply.Result.Span, out LogSummary? summary) ? summary : null;
        },
        token);

    /// <summary>Returns the answer of the log. Null if it does not come in time.</summary>
    private static async Task<T?> AskAsync<T>(Func<CancellationToken, Task<T?>> ask, CancellationToken token)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(token);
        limit.CancelAfter(LeaderTimeout);
        try
        {
            return await ask(limit.Token);
        }
        catch (Exception e) when (e is ProposeException || (e is OperationCanceledException && !token.IsCancellationRequested))
        {
            return default;
        }
    }

    private static ImmutableArray<ClusterMember> Members(LogSummary told, bool votes, CatalogSnapshot now) =>
    [
        .. told.Members.Where(m => m.Votes == votes).Select(m => Member(m.Member, m, told.Last, now)).OrderBy(m => m.Name, StringComparer.Ordinal),
    ];

    private static ClusterMember Member(MemberId member, LogMember? told, ulong last, CatalogSnapshot now)
    {
        var node = new NodeId(member.NodeUid);
        ulong lag = told is null ? 0 : last - Math.Min(last, told.Match);
        return new ClusterMember(
            now.NameOf(node),
            node.ToString(),
            member.StoreId.ToString("x32"),
            now.StatusOf(node),
            told?.Match,
            told is null ? null : lag,
            (long?)told?.Heard.TotalMilliseconds,
            (long?)told?.Healthy.TotalMilliseconds,
            told is null ? null
                : told.IsInstalling ? "installing"
                : told.Healthy >= SilentAfter ? "silent"
                : lag > BehindBy ? "behind"
                : "ok");
    }

    private static string? NameOf(MemberId member, CatalogSnapshot now) => member.IsNone ? null : now.NameOf(new NodeId(member.NodeUid));

    private async Task<long?> HeldBackAsync(CancellationToken token) => consensus.Open is { } open
        ? await AskAsync<long?>(limit => open.Loop.ReadAsync<long?>(() => open.State.RecoveredIndex == 0 ? null : open.State.HeldBack, limit), token)
        : null;

    private IEnumerable<string> Degraded(LogSummary? told, bool isQuorate, ImmutableArray<ClusterMember> voters, ImmutableArray<Finding> problems)
    {
        if (cluster.State.Current.Phase != ClusterPhase.Member)
        {
            yield return "this node is in no cluster yet";
            yield break;
        }

        foreach (Finding finding in problems)
        {
            yield return finding.Text;
        }

        foreach (ClusterMember voter in voters.Where(v => told is null ? v.Health is not "alive" and not "suspect" : v.State != "ok"))
        {
            yield return $"voter {voter.Name} is {voter.State ?? voter.Health}";
        }

        if (isQuorate && told is null)
        {
            yield return "the leader does not answer this node";
        }
    }
}
