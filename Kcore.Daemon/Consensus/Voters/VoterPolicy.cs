using System.Collections.Immutable;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>
/// Decides which nodes vote. Pure: the input is the leader's view, and the output is at most one change. Calling it again after that change returns
/// no further change. A failed node never reduces the number of voters. With a smaller majority, both sides of a partition could allocate the same
/// address. Only nodes that left or were removed reduce the number. A node in maintenance loses its vote only if another node takes it.
/// <see cref="SiteVotes"/> decides among the nodes that are healthy and not in maintenance.
/// </summary>
internal static class VoterPolicy
{
    public static VoterDecision? Decide(VoterSituation situation, VoterRules rules)
    {
        if (situation.Configuration.IsJoint || !situation.Configuration.IsVoter(situation.Self))
        {
            return null;
        }

        Dictionary<MemberId, VoterNode> nodes = situation.Nodes.ToDictionary(n => n.Member);
        ImmutableArray<MemberId> now = situation.Configuration.Voters;

        // Two cases cannot wait for the usual time. A node that left, was removed or is in maintenance may be switched off at any
        // moment, so replace its vote quickly.
        // With a single voter, the loss of one host would stop the allocation of all new addresses.
        bool isUrgent = now.Length == 1 || now.Any(v => !nodes.TryGetValue(v, out VoterNode? node) || node.InMaintenance);
        ImmutableArray<MemberId> voters = isUrgent || situation.SinceVoterChange >= rules.ChangePause
            ? Voters(situation, nodes, isUrgent ? rules.UrgentSteadyFor : rules.SteadyFor, rules)
            : now;
        ImmutableArray<MemberId> spares = Spares(situation, nodes, voters, rules);
        var target = Configuration.Of(voters, learners: spares);
        return target.Equals(situation.Configuration)
            ? null
            : new VoterDecision(target, Explain(situation.Configuration, target));
    }

    /// <summary>
    /// Returns the voter that should lead instead of a leader in maintenance, or of one at a remote site. Null if the leader stays.
    /// If the line to a remote leader fails, the leases of protected VMs must outlast an election.
    /// </summary>
    public static Handover? Successor(VoterSituation situation, VoterRules rules)
    {
        VoterNode[] voters = [.. situation.Nodes.Where(n => situation.Configuration.IsVoter(n.Member))];
        VoterNode? leader = Array.Find(voters, n => n.Member == situation.Self);
        if (situation.Configuration.IsJoint || leader is null)
        {
            return null;
        }

        string? quorumSite = new SiteVotes(situation.Nodes).SiteWithQuorum(situation.Configuration.Voters);
        TimeSpan steadyFor = leader.InMaintenance ? rules.SuccessorSteadyFor : rules.UrgentSteadyFor;
        VoterNode? best = voters
            .Where(n => !n.InMaintenance && IsPromotable(n, steadyFor, rules))
            .OrderBy(IsRemote).ThenBy(n => n.SilentFor)
            .FirstOrDefault();
        if (best is null)
        {
            return null;
        }

        bool isDue = leader.InMaintenance || (IsRemote(leader) && !IsRemote(best));
        return isDue ? new Handover(best.Member, IsForSite: !leader.InMaintenance) : null;

        bool IsRemote(VoterNode voter) => quorumSite is null
            ? voter.IsWitness && !situation.Nodes.Any(n => !n.IsWitness && n.Site == voter.Site)
            : voter.Site != quorumSite;
    }

    private static ImmutableArray<MemberId> Voters(VoterSituation situation, Dictionary<MemberId, VoterNode> nodes, TimeSpan steadyFor, VoterRules rules)
    {
        ImmutableArray<MemberId> now = situation.Configuration.Voters;
        int wanted = VoterRules.VotersFor(situation.Nodes.Length);

        // The leader comes first, then the voters that answered recently.
        MemberId[] sound =
        [
            .. now.Where(v => v == situation.Self || (nodes.TryGetValue(v, out VoterNode? node) && node.SilentFor < rules.VoterSilenceMax))
                .Where(nodes.ContainsKey)
                .OrderByDescending(v => v == situation.Self).ThenBy(v => nodes[v].SilentFor >= rules.HealthyWithin).ThenBy(v => v),
        ];
        MemberId[] spares = [.. situation.Configuration.Learners.Where(l => nodes.TryGetValue(l, out VoterNode? node) && IsPromotable(node, steadyFor, rules))];
        int size = now.Length;
        if (wanted < now.Length)
        {
            size = wanted;
        }
        else
        {
            int reachable = Math.Min(wanted, sound.Length + spares.Length);
            int odd = reachable - (1 - (reachable % 2));
            size = Math.Max(size, odd);
        }

        MemberId[] able = [.. sound.Concat(spares).OrderBy(m => nodes[m].InMaintenance)];

        // A voter without a replacement stays, even if it is silent or has left. The number of voters prevents both sides of a partition from
        // deciding.
        ImmutableArray<MemberId> chosen = [.. able.Concat(now.Except(sound).OrderByDescending(nodes.ContainsKey).ThenBy(v => v)).Take(size)];
        chosen = Balanced(situation, nodes, chosen, able, rules);
        bool isHealthy = chosen.Count(v => v == situation.Self || (nodes.TryGetValue(v, out VoterNode? node) && node.SilentFor < rules.HealthyWithin)) > size / 2;
        return isHealthy ? chosen : now;
    }

    /// <summary>Gives votes to other able nodes while this lowers the imbalance between the sites. The leader keeps its vote.</summary>
    private static ImmutableArray<MemberId> Balanced(
        VoterSituation situation, Dictionary<MemberId, VoterNode> nodes, ImmutableArray<MemberId> chosen, MemberId[] able,
        VoterRules rules)
    {
        var sites = new SiteVotes(situation.Nodes);
        int imbalance = sites.Imbalance(chosen);
        if (imbalance == 0)
        {
            return chosen;
        }

        // The last voter is the least healthy one.
        foreach (MemberId from in chosen.Reverse().Where(v => v != situation.Self))
        {
            foreach (MemberId to in able.Except(chosen))
            {
                if (MayReplace(from, to) && sites.ImbalanceAfter(chosen, from, to) < imbalance)
                {
                    return Balanced(situation, nodes, chosen.Replace(from, to), able, rules);
                }
            }
        }

        return chosen;

        bool MayReplace(MemberId from, MemberId to)
        {
            // Sites that have just changed may decide who gets a free vote, but they take none away.
            bool takesVoteAway = situation.Configuration.IsVoter(from) && !situation.Configuration.IsVoter(to);
            return nodes[to] is { InMaintenance: false } node && node.SilentFor < rules.HealthyWithin
                && (!takesVoteAway || situation.SinceSiteChange >= rules.SitesSteadyFor);
        }
    }

    private static bool IsPromotable(VoterNode node, TimeSpan steadyFor, VoterRules rules) =>
        node.IsReady
        && node.SilentFor < rules.HealthyWithin
        && node.CaughtUpFor >= steadyFor;

    private static ImmutableArray<MemberId> Spares(
        VoterSituation situation, Dictionary<MemberId, VoterNode> nodes, ImmutableArray<MemberId> voters, VoterRules rules)
    {
        // These members already have the log: the current learners, and voters that lose their vote.
        IEnumerable<MemberId> holding = situation.Configuration.Learners.Concat(situation.Configuration.Voters)
            .Where(m => !voters.Contains(m) && nodes.ContainsKey(m));
        MemberId[] heard = [.. holding.Where(m => nodes[m].SilentFor < rules.SpareSilenceMax)];
        IEnumerable<MemberId> fresh = situation.Nodes
            .Where(n => n.IsReady && !voters.Contains(n.Member) && !situation.Configuration.Members.Contains(n.Member))
            .OrderBy(n => n.Tries).ThenBy(n => n.Member)
            .Select(n => n.Member);
        MemberId[] able = [.. heard.Concat(fresh).OrderBy(m => nodes[m].InMaintenance)];

        // One spare is of the site that can best take over any vote. The other place ignores sites, because that node may never catch up.
        var sites = new SiteVotes(situation.Nodes);
        IEnumerable<MemberId> forSites = able
            .Where(m => !nodes[m].InMaintenance && situation.SinceSiteChange >= rules.SitesSteadyFor)
            .DistinctBy(m => nodes[m].Site, StringComparer.Ordinal)
            .OrderBy(m => voters.Sum(v => sites.ImbalanceAfter(voters, v, m)))
            .Take(1);
        return [.. forSites.Union(able).Concat(holding.Except(heard)).Take(rules.SparesMax)];
    }

    private static string Explain(Configuration from, Configuration to)
    {
        List<string> parts = [];
        Add("votes", to.Voters.Except(from.Voters));
        Add("no longer votes", from.Voters.Except(to.Voters));
        Add("receives the Raft log", to.Learners.Except(from.Learners).Except(from.Voters));
        Add("no longer receives the Raft log", from.Members.Except(to.Members).Except(from.Voters));
        return string.Join("; ", parts);

        void Add(string what, IEnumerable<MemberId> members)
        {
            if (members.Any())
            {
                parts.Add($"{string.Join(", ", members)} {what}");
            }
        }
    }
}
