using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>
/// The rule for the votes of sites: if the line of one site fails, the side with more nodes keeps the quorum. A site with more than half
/// of the nodes therefore needs the majority of the votes, and a site with less than half must not have it. Pure.
/// </summary>
internal sealed class SiteVotes
{
    private readonly Dictionary<MemberId, string> _sites;
    private readonly Dictionary<string, int> _sizes;

    /// <summary>The site with more than half of the nodes, if there is one.</summary>
    private readonly string[] _large;

    public SiteVotes(IReadOnlyCollection<VoterNode> nodes)
    {
        _sites = nodes.ToDictionary(n => n.Member, n => n.Site);
        _sizes = nodes.CountBy(n => n.Site, StringComparer.Ordinal).ToDictionary(StringComparer.Ordinal);
        _large = [.. _sizes.Where(site => 2 * site.Value > nodes.Count).Select(site => site.Key)];
    }

    /// <summary>Returns 0 if the voters follow the rule. Each vote at a wrong site raises the value.</summary>
    public int Imbalance(IReadOnlyCollection<MemberId> voters) => Shares(voters).Sum(share => share.Imbalance);

    /// <summary>Returns the imbalance if one voter gives its vote to another node.</summary>
    public int ImbalanceAfter(IEnumerable<MemberId> voters, MemberId from, MemberId to) =>
        Imbalance([.. voters.Select(v => v == from ? to : v)]);

    /// <returns>Null if no site has the majority of the votes.</returns>
    public string? SiteWithQuorum(IReadOnlyCollection<MemberId> voters) => Shares(voters).FirstOrDefault(s => s.HasQuorum)?.Site;

    /// <summary>Describes the worst line to lose. Null if the voters follow the rule.</summary>
    public string? Risk(IReadOnlyCollection<MemberId> voters)
    {
        Share? worst = Shares(voters).Where(s => s.Imbalance > 0).MaxBy(s => s.Nodes);
        if (worst is null)
        {
            return null;
        }

        string losers = worst.HasQuorum ? "the other sites lose" : "it loses";
        return $"the site {worst.Site} has {worst.Nodes} of {_sites.Count} nodes, but {worst.Votes} of {voters.Count} votes: "
            + $"if its line fails, {losers} the quorum";
    }

    private IEnumerable<Share> Shares(IReadOnlyCollection<MemberId> voters)
    {
        int majority = (voters.Count / 2) + 1;

        // A small site without a vote never breaks the rule, and each rented server is such a site.
        IEnumerable<string> sites = voters.Select(v => _sites.GetValueOrDefault(v)).OfType<string>().Union(_large, StringComparer.Ordinal);
        foreach (string site in sites)
        {
            int size = _sizes[site];
            int votes = voters.Count(v => _sites.GetValueOrDefault(v) == site);
            int imbalance = (2 * size).CompareTo(_sites.Count) switch
            {
                > 0 => majority - votes,
                < 0 => votes - (majority - 1),
                _ => 0,
            };
            yield return new Share(site, size, votes, HasQuorum: votes >= majority, Math.Max(0, imbalance));
        }
    }

    private sealed record Share(string Site, int Nodes, int Votes, bool HasQuorum, int Imbalance);
}
