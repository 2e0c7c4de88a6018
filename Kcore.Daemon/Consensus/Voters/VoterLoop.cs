using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Raft;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>
/// Keeps the set of voters as <see cref="VoterPolicy"/> requires, on the leader only. It checks the current state once a second and makes at most one change at
/// a time. A new leader can therefore continue at any point.
/// </summary>
internal sealed partial class VoterLoop(ClusterConsensus consensus, CatalogHub catalog, VoterRules rules, TimeProvider time, ILogger logger)
    : Reconciler<OpenConsensus>("the voters of the log", time, logger)
{
    private readonly CatchUpClock _clock = new(rules);
    private readonly SiteClock _siteClock = new();
    private readonly Dictionary<MemberId, int> _tries = [];
    private ulong _ledTerm;
    private ImmutableArray<MemberId> _voters = [];
    private TimeSpan? _votersChanged;
    private TimeSpan? _handedOverForSite;
    private TimeSpan? _siteRiskSince;
    private volatile Finding? _siteRisk;

    public override IEnumerable<Finding> Findings => consensus.Leads && _siteRisk is { } risk ? [.. base.Findings, risk] : base.Findings;

    protected override TimeSpan Settling => TimeSpan.FromSeconds(1);

    /// <summary>Only the thread of the log knows how far each member is. So every step reads that and decides.</summary>
    protected override IEnumerable<OpenConsensus> Plan(Watch read) => consensus.LeadsNow(read) && consensus.Open is { } open ? [open] : [];

    protected override async Task<StepFailure?> DoAsync(OpenConsensus open, CancellationToken token)
    {
        try
        {
            await LookAsync(open, token);
            return null;
        }
        catch (ProposeException e)
        {
            // The log was closed or is overloaded.
            return new StepFailure(e.Message, NeedsPause: false);
        }
    }

    private async Task LookAsync(OpenConsensus open, CancellationToken token)
    {
        LogReport report = await open.Loop.ReportAsync(token);
        if (report.Status.Role != RaftRole.Leader)
        {
            return;
        }

        // Read both values in one step, so that they belong to the same state. A command that raises the level is refused if an older node was admitted before
        // it.
        (ImmutableArray<(MemberId Member, string Name)> admitted, int level) = await open.Loop.ReadAsync(() => (open.State.Nodes, open.State.RequiredLevel), token);
        TimeSpan now = Now;
        Remember(report, now);
        CatalogSnapshot seen = catalog.Current.Current;
        var sites = new Sites(seen);
        ImmutableArray<VoterNode> nodes = [.. Nodes(report, admitted, level, seen, sites, now)];
        var situation = new VoterSituation(
            report.Status.Self, report.Configuration, nodes, _votersChanged is { } changed ? now - changed : TimeSpan.MaxValue)
        {
            SinceSiteChange = _siteClock.Observe(nodes, sites.MayBeStale, now),
        };
        NoteSiteRisk(situation, now);
        if (VoterPolicy.Decide(situation, rules) is not { } decision)
        {
            if (VoterPolicy.Successor(situation, rules) is { } handover)
            {
                await HandOverAsync(open, handover, now, token);
            }

            return;
        }

        ProposeOutcome outcome = await open.Loop.ReconfigureAsync(decision.Target, token);
        if (outcome == ProposeOutcome.Appended)
        {
            Log.Changing(Logger, decision.Reason);
            foreach (MemberId spare in decision.Target.Learners.Except(report.Configuration.Members))
            {
                _tries[spare] = _tries.GetValueOrDefault(spare) + 1;
            }
        }
    }

    private async Task HandOverAsync(OpenConsensus open, Handover handover, TimeSpan now, CancellationToken token)
    {
        if (handover.IsForSite)
        {
            // Each attempt delays proposals, and the successor may be unable to lead, for example with a full disk.
            if (now - _handedOverForSite < rules.ChangePause)
            {
                return;
            }

            _handedOverForSite = now;
        }

        Log.HandingOver(Logger, handover.To, handover.IsForSite ? "at a remote site" : "in maintenance mode");
        await open.Loop.HandOverAsync(handover.To, QuorumMonitor.ElectionMax, token);
    }

    private void NoteSiteRisk(VoterSituation situation, TimeSpan now)
    {
        bool areSteady = situation.SinceSiteChange >= rules.SitesSteadyFor;
        string? risk = areSteady ? new SiteVotes(situation.Nodes).Risk(situation.Configuration.Voters) : null;
        _siteRiskSince = risk is null ? null : _siteRiskSince ?? now;
        _siteRisk = now - _siteRiskSince >= rules.SiteRiskFor ? FindingKinds.QuorumAtSmallerSite.For(risk!) : null;
    }

    // Observations from an earlier leadership are outdated. If there are several voters, assume that another leader has just changed them.
    private void Remember(LogReport report, TimeSpan now)
    {
        if (report.Status.Term != _ledTerm)
        {
            _ledTerm = report.Status.Term;
            _clock.Reset();
            _siteClock.Reset();
            _tries.Clear();
            _voters = report.Configuration.Voters;
            _votersChanged = _voters.Length > 1 ? now : null;
        }

        if (!report.Configuration.IsJoint && !report.Configuration.Voters.SequenceEqual(_voters))
        {
            _votersChanged = now;
            _voters = report.Configuration.Voters;
        }
    }

    private IEnumerable<VoterNode> Nodes(
        LogReport report, ImmutableArray<(MemberId Member, string Name)> admitted, int level, CatalogSnapshot seen, Sites sites,
        TimeSpan now)
    {
        Dictionary<MemberId, PeerReport> peers = report.Peers.ToDictionary(p => p.Member);
        foreach ((MemberId member, _) in admitted)
        {
            var node = new NodeId(member.NodeUid);
            MemberStatus? status = seen.Gossip.Members.Find(node)?.Status;
            if (status == MemberStatus.Left)
            {
                continue;
            }

            // A node that is leaving counts as if it had left.
            NodeFact? fact = seen.View.Nodes.GetValueOrDefault(node);
            if (fact is { Drained: true, InMaintenance: false })
            {
                continue;
            }

            TimeSpan silent = peers.TryGetValue(member, out PeerReport peer) ? peer.Healthy : TimeSpan.Zero;
            TimeSpan caughtUp = peers.ContainsKey(member) ? _clock.Observe(member, peer.Match, report.Status.LastIndex, silent, now) : TimeSpan.Zero;
            yield return new VoterNode(member, IsReady(member, status, fact, level), silent, caughtUp, _tries.GetValueOrDefault(member))
            {
                InMaintenance = fact is { InMaintenance: true },
                IsWitness = fact is { IsWitness: true },
                Site = sites.AreInEffect ? sites.NameOf(node) ?? "" : "",
            };
        }
    }

    /// <summary>
    /// Whether the node can receive the log: it is alive, has this store open, and can read the whole log. A node of an older version would stop at the first
    /// entry that it does not know.
    /// </summary>
    internal static bool IsReady(MemberId member, MemberStatus? status, NodeFact? fact, int level) =>
        status == MemberStatus.Alive && fact is not null && fact.Store == member.StoreId && fact.Level >= level;

    private static partial class Log
    {
        [LoggerMessage(1240, LogLevel.Information, "Changing the members that hold the Raft log: {Reason}")]
        public static partial void Changing(ILogger logger, string reason);

        [LoggerMessage(1241, LogLevel.Information, "Transferring the leadership to {Successor}, because this node is {Reason}")]
        public static partial void HandingOver(ILogger logger, MemberId successor, string reason);
    }
}
