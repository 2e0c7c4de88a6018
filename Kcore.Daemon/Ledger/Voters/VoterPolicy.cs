using System.Collections.Immutable;
using Kcore.Raft;

namespace Kcore.Daemon.Ledger.Voters;

/// <summary>
/// Decides which nodes vote. Pure: the input is the leader's view, and the output is at most one change. Calling it again after that change returns
/// no further change. A failed node never reduces the number of voters. With a smaller majority, both sides of a partition could allocate the same
/// address. Only nodes that left or were removed reduce the number. A node in maintenance loses its vote only if another node takes it.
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

    /// <summary>Returns the voter that should lead instead of a leader in maintenance. Null if the leader stays.</summary>
    public static MemberId? Successor(VoterSituation situation, VoterRules rules) =>
        !situation.Configuration.IsJoint && situation.Nodes.Any(n => n.Member == situation.Self && n.InMaintenance)
            ? situation.Nodes
                .Where(n => !n.InMaintenance && situation.Configuration.IsVoter(n.Member) && IsPromotable(n, rules.SuccessorSteadyFor, rules))
                .MinBy(n => n.SilentFor)?.Member
            : null;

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

        IEnumerable<MemberId> able = sound.Concat(spares).OrderBy(m => nodes[m].InMaintenance);

        // A voter without a replacement stays, even if it is silent or has left. The number of voters prevents both sides of a partition from
        // deciding.
        ImmutableArray<MemberId> chosen = [.. able.Concat(now.Except(sound).OrderByDescending(nodes.ContainsKey).ThenBy(v => v)).Take(size)];
        bool isHealthy = chosen.Count(v => v == situation.Self || (nodes.TryGetValue(v, out VoterNode? node) && node.SilentFor < rules.HealthyWithin)) > size / 2;
        return isHealthy ? chosen : now;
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
        return [.. heard.Concat(fresh).OrderBy(m => nodes[m].InMaintenance).Concat(holding.Except(heard)).Take(rules.SparesMax)];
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
